import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { Evidence } from "../../../../../src/audit/checks/evidence/evidence.ts";
import type { CodedFinding } from "../../../../../src/audit/checks/findings/findings.ts";
import type { Stall } from "../../../../../src/audit/checks/results/liveness.ts";
import { UNKNOWN_PROCESS } from "../../../../../src/audit/checks/processes/process-traffic.ts";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import { clientBugOf } from "../../../../../src/audit/report/advice/client-bugs.ts";
import { errorsIn, groupFindings } from "../../../../../src/audit/report/summary/verdict.ts";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";
import { FIXTURE_DIRECTORY, unpack } from "../../../../timelines/fixture.ts";
import { Script } from "../../checks/support/script.ts";
import { type RequestOptions, ScriptedRun } from "../../checks/support/scripted-run.ts";

const PYTHON = "confluent-kafka-python 2.16.2-rdkafka-2.16.2";

/** Returns the number of the issue that a stall matches. By default, that is of the inputs of "application" in the group billing. */
function issueAfter(
  play: (run: ScriptedRun) => void,
  {
    software = PYTHON,
    kind = "power-off",
    stall,
  }: { software?: string; kind?: string; stall?: Partial<Stall> } = {},
): string | undefined {
  const script = new Script();
  const run = new ScriptedRun();
  const [name, version] = software.split(" ");
  script.connect("app", name, 3, version);
  play(run);
  const evidence = new Evidence({ ...script.source(), runEvents: () => run.events });
  const endMs = run.nowMs;
  const stalls = [{ process: "application", pending: "inputs", group: "billing", endMs, ...stall }];
  const finding = {
    cause: { code: "stall", stalls },
    fault: { kind },
    endMs,
  } as unknown as CodedFinding;
  return clientBugOf(evidence, finding)?.source.split("/").at(-1);
}

/** A step is "restart", or an API with its error. */
function issueOf(software: string, kind: string, steps: readonly string[]): string | undefined {
  const play = (run: ScriptedRun): void => {
    for (const [api = "", ...errors] of steps.map((step) => step.split(" "))) {
      if (api === "restart") run.restart();
      else run.send(api, { errors });
      run.tick(5);
    }
  };
  return issueAfter(play, { software, kind });
}

test.each([
  [PYTHON, "rebalance", ["OffsetFetch NOT_COORDINATOR", "Heartbeat"], "5586"],
  [PYTHON, "rebalance", ["OffsetFetch NOT_COORDINATOR", "OffsetFetch"], undefined],
  [PYTHON, "rebalance", ["OffsetFetch NOT_COORDINATOR", "restart"], undefined],
  [PYTHON, "rebalance", ["OffsetFetch NOT_COORDINATOR", "LeaveGroup"], undefined],
  ["sarama 1.45", "rebalance", ["OffsetFetch NOT_COORDINATOR"], undefined],
  [PYTHON, "power-off", ["EndTxn", "AddOffsetsToTxn", "Heartbeat"], "5511"],
  [PYTHON, "power-off", ["AddOffsetsToTxn", "TxnOffsetCommit"], undefined],
  [PYTHON, "rebalance", ["AddOffsetsToTxn"], undefined],
  [
    "confluent-kafka-javascript 3.0.0-librdkafka-2.9.0",
    "power-off",
    ["AddOffsetsToTxn"],
    undefined,
  ],
])("a stall of %s after %s with the requests %j matches %s", (software, fault, steps, issue) => {
  expect(issueOf(software, fault, steps)).toBe(issue);
});

describe("a failed OffsetFetch", () => {
  const fail = (options: RequestOptions, then?: RunFact) => (run: ScriptedRun) => {
    run.send("OffsetFetch", { group: "billing", errors: ["NOT_COORDINATOR"], ...options });
    run.tick();
    if (then !== undefined) run.append(then);
    run.tick(5);
  };

  test("explains the stall of a group, whichever member has sent it", () => {
    expect(issueAfter(fail({ process: "worker#2" }))).toBe("5586");
  });

  test.for([
    ["another group", fail({ group: "audit" })],
    ["a process of another group", fail({ process: "auditor", group: "audit" })],
    ["an unknown process", fail({ process: UNKNOWN_PROCESS })],
    ["a process that has exited", fail({}, { kind: "process-exit", process: "application" })],
  ] as const)("of %s explains no stall", ([, play]) => {
    expect(issueAfter(play)).toBeUndefined();
  });

  test("does not explain the failed write of another client", () => {
    const lastRequest = { api: "Produce", clientId: "writer", timestampMs: 0, errors: null };
    expect(
      issueAfter(fail({}), { stall: { pending: "write", group: null, lastRequest } }),
    ).toBeUndefined();
  });
});

test.for<[string, string[] | null, string | undefined]>([
  ["aiokafka-0.10.0", null, "983"],
  ["faust-0.10.22", null, "983"],
  ["aiokafka-0.11.0", null, undefined],
  ["aiokafka-0.10.0", [], undefined],
])(
  "a stall of %s that rejoins after a fetch with the errors %j matches %s",
  ([clientId, errors, issue]) => {
    const play = (run: ScriptedRun): void => {
      run.send("Fetch", { clientId, errors });
      run.send("SyncGroup", { clientId, group: "billing" });
      run.tick(5);
    };
    expect(issueAfter(play)).toBe(issue);
  },
);

test.for([
  ["Heartbeat", "GROUP_AUTHORIZATION_FAILED", "Heartbeat"],
  ["ListOffsets", "NOT_LEADER_OR_FOLLOWER", "Metadata"],
] as const)("aiokafka has no bug if it follows %s with %s by %s", ([api, error, next]) => {
  const clientId = "aiokafka-0.14.0";
  const play = (run: ScriptedRun): void => {
    run.send(api, { clientId, errors: [error] });
    run.send(next, { clientId });
    if (next === api) run.tick(5);
  };
  expect(issueAfter(play)).toBeUndefined();
});

test("one oversized record does not hide a bug that has no tested fix", async () => {
  const { source, request } = unpack(readFileSync(`${FIXTURE_DIRECTORY}/faust-exactly-once.br`));
  const groups = groupFindings(errorsIn(await auditCluster(source, request)));
  const loss = groups.find(({ kind }) => kind === "missing");
  expect(loss?.findings.map(({ causeCode }) => causeCode)).toContain("dropped-too-large");
  expect(loss?.findings[0].cause).toContain("faust");
});

test.for([
  ["kafka-go-read-committed", "kafka-go/issues/1332", ""],
  ["kafkajs-overlapping-aborts", "#nestjs-overlapping", ""],
  ["aiokafka-heartbeat-error", "#faststream-heartbeat", "resume-or-exit"],
  ["aiokafka-former-leader", "#faststream-list-offsets", ""],
  ["aiokafka-offset-fetch-error", "#faust-offset-fetch-error", ""],
  ["faust-exactly-once", "faust/issues/177", ""],
  ["faust-exactly-once", "faust/issues/502", ""],
  ["faust-exactly-once", "#faust-commit-past-failed-send", ""],
  ["commit-timeout-taken-for-an-abort", "#spring-kafka-commit-timeout", ""],
] as const)("the saved timeline %s names %s, and advises only %j", async ([name, url, change]) => {
  const { source, request } = unpack(readFileSync(`${FIXTURE_DIRECTORY}/${name}.br`));
  const { findings } = await auditCluster(source, request);
  expect(findings.find(({ cause }) => cause.includes(url))?.fix.changes.join()).toBe(change);
});

test("kafkajs is not blamed for an aborted record whose transaction overlaps with no other", () => {
  const script = new Script();
  script.send(["a"], { isTransactional: true });
  script.endTransaction("aborted");
  const finding = {
    kind: "aborted-read",
    cause: { code: "aborted-not-dropped" },
    clientId: "kafkajs",
    topic: "orders",
    partition: 0,
    offsets: [{ first: 0, last: 0 }],
  } as unknown as CodedFinding;
  expect(clientBugOf(new Evidence(script.source()), finding)).toBeUndefined();
});

test("a client that is in the middle of a transaction does not hang", () => {
  expect(issueAfter((run) => run.send("AddOffsetsToTxn"))).toBeUndefined();
});

test("a finding that matches names the bug as a possible cause, and advises its workaround", async () => {
  const path = `${FIXTURE_DIRECTORY}/reported-kafkajs-retry-skips-partition.br`;
  const { source, request } = unpack(readFileSync(path));
  const [finding] = (await auditCluster(source, request)).findings;
  expect(finding?.cause).toMatch(/match a reported bug of kafkajs .* may be the cause: \S+1798/);
  expect(finding?.fix.changes).toContain("one-partition-per-send");
});

test.for([
  [
    "outbox-gives-up",
    /leader stayed down, so the send probably failed/,
    ["check-results", "retries"],
  ],
  ["kafka-go-read-uncommitted", /isolation level read_uncommitted/, ["read-committed"]],
  ["uncommitted-tail-beside-a-loss", /already committed past them/, ["commit-after-processing"]],
] as const)("%s names no bug, because %s explains it", async ([name, cause, changes]) => {
  const { source, request } = unpack(readFileSync(`${FIXTURE_DIRECTORY}/${name}.br`));
  const report = await auditCluster(source, request);
  const [group] = groupFindings(errorsIn(report));
  expect(group).toMatchObject({ cause: expect.stringMatching(cause) as string, fix: { changes } });
  expect(report.findings.filter((each) => each.cause.includes("reported bug"))).toEqual([]);
});

const REBALANCED = { cause: { between: "rebalance", isCommitted: false } };

test.for([
  ["rebalance", "faust"],
  ["expire-member", undefined],
] as const)("Faust's duplicates after the fault %s match a bug of %s", ([kind, framework]) => {
  const script = new Script();
  const clientId = "faust-0.15.3";
  script.connect(clientId, "", 0);
  const finding = { ...REBALANCED, fault: { kind }, clientId } as unknown as CodedFinding;
  expect(clientBugOf(new Evidence(script.source()), finding)?.framework).toBe(framework);
});

const EVICTED = { kind: "duplicated", cause: {}, fault: { kind: "expire-member" } };

test.for([
  ["[INFO] [quixstreams] : Starting", EVICTED, "quix"],
  ["[INFO] [quixstreams] : Starting", { ...EVICTED, fault: null }, undefined],
  ["[INFO] [quixstreams] : Starting", { ...EVICTED, topic: null }, undefined],
  ["Started", EVICTED, undefined],
] as const)("after the line %j, the finding %j matches a bug of %s", ([text, facts, framework]) => {
  const script = new Script();
  const run = new ScriptedRun();
  const clientId = "rdkafka";
  script.send(["a"], { clientId, isTransactional: true });
  run.send("Produce", { clientId });
  run.append({ kind: "output", process: "application", stream: "stderr", text });
  const evidence = new Evidence({ ...script.source(), runEvents: () => run.events });
  const finding = { ...facts, clientId } as unknown as CodedFinding;
  expect(clientBugOf(evidence, finding)?.framework).toBe(framework);
});
