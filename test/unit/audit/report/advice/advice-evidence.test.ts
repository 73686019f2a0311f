// A report may advise a change only if that change has repaired a faulty application.
import { existsSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Fix } from "../../../../../src/audit/checks/results/cause.ts";
import {
  CLIENT_CHANGES,
  GENERAL_CHANGES,
} from "../../../../../src/audit/report/advice/advice-table.ts";
import { describeFix } from "../../../../../src/audit/report/advice/advice.ts";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import { type Variant, variantsOf } from "../../../../field/support/cases.ts";
import { isRight } from "../../../../field/support/grade.ts";
import { readScores } from "../../../../field/support/scores.ts";
import { readJson } from "../../../../field/support/study.ts";
import { PITFALLS } from "../../../../support/pitfalls.ts";
import {
  FIXTURE_DIRECTORY,
  isSampled,
  type Outcome,
  unpack,
} from "../../../../timelines/fixture.ts";

type Change = Fix["changes"][number];

/** For each change, a faulty variant of the corpus, or a pitfall of the examples, whose passing twin has made it. */
const SHOWN_BY: Readonly<Partial<Record<Change, string>>> = {
  "accept-after-output": "queue-java/implicit-pool",
  "acks-all": "batch-job/leader-acknowledgement-only",
  "allow-late-rows": "outbox-relay/cursor",
  "allow-offset-gaps": "offset-gap-looks-stale/buggy",
  "check-results": "billing/send-not-awaited",
  "commit-after-processing": "pipeline/commit-before-flush",
  "copy-records": "rows-share-one-array/buggy",
  "dead-letters": "queue-python/releases",
  "delivery-timeout": "pipeline/delivery-timeout-after-many-retries",
  "discard-read-only": "readonly-pool/buggy",
  "drop-nothing": "centrifugo-drops-polled-records/buggy",
  "durable-state": "join/memory",
  earliest: "offset-reset-latest",
  "finish-within-lock": "queue-java/outlasts-lock",
  "flush-on-exit": "shutdown-without-flush/buggy",
  fsync: "no-fsync",
  "handle-tombstones": "warehouse/stops-at-invalid",
  idempotence: "no-idempotence",
  "idempotent-sink": "payments/no-idempotency-key",
  "keep-across-rebalance": "input-dropped-during-recovery/buggy",
  "keep-order": "upsert/stale",
  "keep-stored": "outbox-batch-is-deleted/buggy",
  "min-isr-2": "min-isr-1",
  "no-auto-commit": "auto-commit-with-background-writer/buggy",
  "no-unclean-election": "unclean-election",
  "offsets-in-transaction": "transactions/offsets-after-transaction",
  "one-partition-per-send": "kafkajs-retry-skips-partition/buggy",
  "position-with-output": "offsets/apart",
  "read-committed": "transactions/read-uncommitted",
  "reject-invalid": "queue-franz-go/crashes-at-invalid",
  "repeat-transaction": "inbox/commit",
  "repeatable-work": "breaker/dedup",
  "resume-or-exit": "kafkajs-consumer-stops-after-crash/buggy",
  retries: "retries-off",
  "retry-in-place": "queue-python/releases",
  "retry-or-stop": "rejected-batch-is-passed/buggy",
  "retry-schema-lookup": "avro/lossy",
  "set-aside-invalid": "aiokafka-rereads-malformed-record/buggy",
  "state-with-offsets": "bytewax/lossy",
  transactions: "streams/lossy",
  upgrade: "franz-go-sequence-reused/buggy",
  "use-outbox": "outbox-relay/dual",
  "wait-for-ack": "replication-slot-advances/buggy",
};
const ROWS = Object.entries(SHOWN_BY);

/** For each workaround of a client's bug that has no faulty variant, a correct application that needed it to pass. */
const NEEDED_BY = { "no-rebootstrap": "test/field/cases/transactions/transactions.py" } as const;

/** For each remedy that the corpus lacks, the test that fails without it, and passes with it. */
const SHOWN_IN_TEST = {
  "wait-for-each-send": "examples/kill-tests/idempotence.test.js",
  "stable-group": "test/e2e/run/group-causes.test.ts",
  "group-per-subscription": "test/e2e/run/group-causes.test.ts",
  "group-earliest": "test/e2e/audit/share-groups.test.ts",
  "group-read-committed": "test/e2e/audit/share-groups.test.ts",
  "keep-records": "test/e2e/kit/traffic-causes.test.ts",
};

/** Returns the saved timeline of a variant or a pitfall, if it has one. */
function timelineOf(name: string): string | undefined {
  const flat = name.replace("/", "-");
  const folder = name.replace(/\/buggy$/, "");
  return [flat, `core-${flat}`, `pitfall-${name}`, `reported-${folder}`, folder]
    .map((each) => `${FIXTURE_DIRECTORY}/${each}.br`)
    .find((path) => existsSync(path));
}

/** Whether a recorded run has the variant's right verdict: its default run in the score, or a saved timeline with named steps. */
function isShown({ name, verdict }: Variant): boolean {
  const result = readScores().latest[name];
  if (result !== undefined && isRight(result.outcome)) return true;
  const path = timelineOf(name)?.replace(/br$/, "json");
  return path !== undefined && (readJson(path) as Outcome).verdict === verdict;
}

test("each change names the application that it has repaired", () => {
  expect(Object.keys({ ...CLIENT_CHANGES, ...GENERAL_CHANGES }).toSorted()).toEqual(
    Object.keys({ ...SHOWN_BY, ...NEEDED_BY, ...SHOWN_IN_TEST }).toSorted(),
  );
  expect(Object.values(SHOWN_IN_TEST).filter((path) => !existsSync(path))).toEqual([]);
});

test.for(Object.entries(NEEDED_BY))("%s is the config that %s sets", ([change, path]) => {
  const { configs } = describeFix({ changes: [change as Change], library: "librdkafka" });
  expect(readFileSync(path, "utf8")).toContain(`"${configs[0]?.name}": "${configs[0]?.value}"`);
});

test("each faulty variant has failed in a recorded run and a twin has passed", () => {
  const unproven = ROWS.filter(([, name]) => {
    if (PITFALLS.includes(name)) return false;
    const [faulty] = variantsOf(name);
    const twins = variantsOf(name.split("/")[0]!).filter(({ verdict }) => verdict === "passed");
    return !(faulty.verdict === "failed" && isShown(faulty) && twins.some(isShown));
  });
  expect(unproven.map(([change]) => change)).toEqual([]);
});

const SAMPLED_ROWS = ROWS.filter(([, name]) => {
  const path = timelineOf(name);
  return path !== undefined && isSampled(path);
});

test.for(SAMPLED_ROWS)("%s is advised for the saved timeline of %s", async ([change, name]) => {
  const { source, request } = unpack(readFileSync(timelineOf(name)!));
  const { findings } = await auditCluster(source, request);
  expect(findings.flatMap(({ fix }) => fix.changes)).toContain(change);
});
