// Advice must not lead into a known bug of a client. Each such bug needs a row here, so a new one forces a look at the advice.
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Fix, Framework, Library } from "../../../../src/audit/checks/results/cause.ts";
import { describeFix } from "../../../../src/audit/report/advice/advice.ts";
import { CLIENT_BUGS } from "../../../../src/audit/report/advice/client-bug-table.ts";

/** A client, the changes that expose it to a bug, and the words with which each of their fixes avoids it. */
type Exposure = [Library | `${Library}/${Framework}`, Fix["changes"], RegExp];

const SKIPPED_PARTITION: Exposure[] = [
  ["kafkajs", ["retries", "delivery-timeout", "idempotence", "transactions"], /one partition only/],
];
const TRANSACTION_HANG: Exposure[] = [
  ["librdkafka", ["transactions", "offsets-in-transaction"], /metadata\.recovery\.strategy=none/],
];
const IGNORED_COMMITS: Exposure[] = [["aiokafka", ["upgrade"], /auto_offset_reset=earliest/]];
const PARSING: Fix["changes"] = ["set-aside-invalid", "retry-schema-lookup"];

/** By the last part of each bug's `source`. A row is empty if no change makes that bug more likely or more harmful. */
const REPORTED: Record<string, Exposure[]> = {
  "5586": [],
  "5511": TRANSACTION_HANG,
  "983": [],
  "faststream-list-offsets-at-old-leader": [],
  "faststream-heartbeat-error-repeats": [],
  "faust-offset-fetch-error": IGNORED_COMMITS,
  "1332": [["kafka-go", ["read-committed"], /not enough/]],
  "nestjs-overlapping-aborted-transactions": [],
  "1798": SKIPPED_PARTITION,
  "177": [["aiokafka/faust", ["transactions"], /Do not rely on exactly_once/]],
  "502": [],
  "faust-commit-past-failed-send": [["aiokafka", ["idempotence"], /replace the producer/]],
  "quix-lost-partitions-committed": [],
  "spring-kafka-commit-timeout": [],
  "otel-collector-paused-after-rebalance": [],
  "otel-collector-next-batch-dropped": [],
};

/** By the folders of test/field/bugs. */
const REPRODUCED: Record<string, Exposure[]> = {
  "aiokafka-commit-after-failed-send": [
    ["aiokafka", ["transactions"], /Await the future of every/],
  ],
  "aiokafka-empty-control-batch": [["aiokafka", ["read-committed"], /compacted topic/]],
  "aiokafka-getmany-drops-records": [["aiokafka", PARSING, /not in a deserializer/]],
  "aiokafka-offset-fetch-error": IGNORED_COMMITS,
  "bytewax-sink-ignores-errors": [],
  "kafka-python-poll-spins": [["kafka-python", PARSING, /not in a deserializer/]],
  "kafkajs-overlapping-aborted-transactions": [],
  "kombu-commit-past-running-task": [
    ["librdkafka/celery", ["commit-after-processing", "no-auto-commit", "retry-or-stop"], /"solo"/],
  ],
  "quix-backpressure-drops-buffer": [],
  "quix-lost-partitions-committed": [],
  "spring-kafka-commit-timeout": [],
};

/** By the headings of docs/testing/client-traps.md. */
const TRAPS: Record<string, Exposure[]> = {
  "The default retries end too soon": [],
  "Batches to several partitions": SKIPPED_PARTITION,
  "Concurrent sends with idempotence": [
    [
      "kafkajs",
      ["idempotence", "transactions"],
      /With idempotence .* Give each record a key or a partition/,
    ],
    [
      "kafkajs",
      ["idempotence", "transactions", "one-partition-per-send", "retries", "delivery-timeout"],
      /wait for each send to a partition/,
    ],
  ],
  "A client stays with the old leader": [],
  "A call goes to a killed broker": [],
  "Kill a consumer's coordinator": [],
  "A consumer stops for good": [],
  "A librdkafka transaction hangs": TRANSACTION_HANG,
  "An idempotent librdkafka producer loses its first batch": [
    ["librdkafka", ["idempotence", "transactions"], /first record to each partition/],
  ],
  "Use @platformatic/kafka": [
    ["platformatic", ["acks-all"], /each call of send/],
    ["platformatic", ["retries", "delivery-timeout"], /Raising retries does not help/],
    ["platformatic", ["idempotence", "transactions"], /one at a time/],
  ],
  "Unsafe defaults": [],
  // The bugs of these two that advice can expose have their rows in the tables above.
  "Reported stalls of clients": [],
  "Other known bugs": [],
};

/** The corpus's case `franz-go-sequence-reused`. */
const REUSED_SEQUENCE: Exposure = ["franz-go", ["idempotence"], /1\.22\.4/];

test("each known bug of a client has been compared with the advice", () => {
  const page = readFileSync("docs/testing/client-traps.md", "utf8");
  const folders = readdirSync("test/field/bugs").filter((name) => !name.includes("."));
  const sorted = (table: object) => Object.keys(table).sort();
  expect(sorted(REPORTED)).toEqual(
    CLIENT_BUGS.map(({ source }) => source.split(/[/#]/).at(-1)!).sort(),
  );
  expect(sorted(REPRODUCED)).toEqual(folders.sort());
  expect(sorted(TRAPS)).toEqual(page.match(/(?<=^## ).*/gm)!.sort());
});

const EXPOSURES = new Set([
  ...[REPORTED, REPRODUCED, TRAPS].flatMap((table) => Object.values(table).flat()),
  REUSED_SEQUENCE,
]);

test.for(
  [...EXPOSURES].flatMap(([client, changes, words]) =>
    changes.map((change) => [change, client, words] as const),
  ),
)("the advice %s for %s avoids a known bug with %s", ([change, client, words]) => {
  const [library, framework] = client.split("/") as [Library, Framework?];
  expect(describeFix({ changes: [change], library, framework }).text).toMatch(words);
});

test("a library without such a bug gets no precaution", () => {
  expect(describeFix({ changes: ["idempotence"], library: "java" }).text).toBe(
    "Set enable.idempotence=true on the producer.",
  );
});
