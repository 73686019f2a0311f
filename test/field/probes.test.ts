// Checks the list of src/faults/events.ts on real clients. Each application in `probes` logs its callbacks and errors,
// and one default run must make it log each event during one of the steps that the list names.
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { EVENTS } from "../../src/faults/events.ts";
import type { RunReport } from "../../src/index.ts";
import { holdfast } from "../support/cli.ts";
import { startPostgres } from "./support/servers.ts";
import { installCopy } from "./support/workspace.ts";

const TIMEOUT_MS = 30 * 60_000;

/** The steps of each event that has any, by its id. */
const STEPS = new Map(
  Object.values(EVENTS).flatMap(({ events }) =>
    events.flatMap((event) => ("steps" in event ? [[event.id, event.steps] as const] : [])),
  ),
);

/** The lines by which each probe shows an event. A pattern sees all lines of one step, without their times. */
const PROBES: Record<string, Record<string, RegExp>> = {
  // A consumer that calls PostgreSQL and an HTTP service
  kafkajs: {
    "brokers-down": /^CRASH .*ECONNREFUSED/m,
    "start-without-brokers": /^start\n[^]*^connect .*ECONNREFUSED/m,
    revoked: /^REBALANCING/m,
    reassigned: /^GROUP_JOIN .*"orders":\[\d(,\d)?\][^]*^GROUP_JOIN .*"orders":\[\d,\d,\d\]/m,
    "new-partition": /^GROUP_JOIN .*"orders":\[[\d,]*3/m,
    "rebalance-in-handler": /^heartbeat .*REBALANCE_IN_PROGRESS/m,
    "evicted-at-heartbeat": /^logger Response Heartbeat.*not aware of this member/m,
    "evicted-at-commit": /^commit .*UNKNOWN_MEMBER_ID/m,
    "commit-in-rebalance": /^commit .*REBALANCE_IN_PROGRESS/m,
    "commit-failed": /^commit .*COORDINATOR_NOT_AVAILABLE/m,
    "invalid-record": /^value SyntaxError/m,
    tombstone: /^value null/m,
    shutdown: /^SIGTERM[^]*^STOP/m,
    "sql-deadlock": /^pg INSERT error 40P01/m,
    "sql-shutdown": /^pg INSERT error 57P01/m,
    "sql-idle-closed": /^pg pool error 57P01/m,
    "sql-no-connection": /^pg connect error 57P03/m,
    "sql-commit-unknown": /^pg COMMIT .*ECONNRESET/m,
    "sql-read-only": /^pg INSERT error 25006/m,
    "sql-timeout": /^pg \w+ .*Query read timeout/m,
    "http-unavailable": /^http .*status 503/m,
    "http-unauthorized": /^http .*status 401/m,
    "http-rate-limit": /^http .*status 429/m,
    "http-reset": /^http .*ECONNRESET/m,
    "http-timeout": /^http TimeoutError/m,
  },
  // A consumer with synchronous commits, and a plain producer
  librdkafka: {
    "broker-lost": /^\w+ error_cb _TRANSPORT/m,
    "brokers-down": /^\w+ error_cb _ALL_BROKERS_DOWN/m,
    revoked: /^on_revoke orders/m,
    reassigned: /^on_assign( orders-\d){1,2}$[^]*^on_assign( orders-\d){3}$/m,
    "new-partition": /^on_assign .*orders-3/m,
    // No commit has been rejected since the step's start or the last assignment.
    "evicted-at-heartbeat": /(^|on_assign.*\n)((?!commit UNKNOWN_MEMBER_ID).*\n)*on_lost/,
    "evicted-at-commit": /^commit UNKNOWN_MEMBER_ID/m,
    "commit-in-rebalance": /^commit .*REBALANCE_IN_PROGRESS/m,
    "invalid-record": /^value JSONDecodeError/m,
    tombstone: /^value None/m,
    shutdown: /^SIGTERM[^]*^on_revoke/m,
    "write-denied": /^on_delivery TOPIC_AUTHORIZATION_FAILED/m,
    "write-too-large": /^on_delivery MSG_SIZE_TOO_LARGE/m,
    "write-expired": /^on_delivery _MSG_TIMED_OUT/m,
  },
  // A consumer and a producer with transactions
  java: {
    revoked: /^onPartitionsRevoked \[orders/m,
    reassigned:
      /^onPartitionsAssigned \[orders-\d(, orders-\d)?\][^]*^onPartitionsAssigned \[orders-\d(, orders-\d){2}\]/m,
    "new-partition": /^onPartitionsAssigned .*orders-3/m,
    "evicted-at-heartbeat": /^onPartitionsLost/m,
    "evicted-at-commit": /^sendOffsetsToTransaction CommitFailedException/m,
    "invalid-record": /^poll RecordDeserializationException/m,
    tombstone: /^value null/m,
    shutdown: /^exit WakeupException/m,
    "write-denied": /^onCompletion TopicAuthorizationException/m,
    "write-expired": /^onCompletion TimeoutException/m,
    "abort-for-write": /^sendOffsetsToTransaction KafkaException .*error state.*\naborted/m,
    "producer-fenced": /^commitTransaction InvalidTxnStateException/m,
    "abort-for-offsets": /^sendOffsetsToTransaction CommitFailedException[^]*^aborted/m,
  },
};

test("the probes cover exactly the events that have a step", () => {
  const covered = Object.values(PROBES).flatMap((patterns) => Object.keys(patterns));
  expect(new Set(covered)).toEqual(new Set(STEPS.keys()));
});

test.concurrent.for(Object.entries(PROBES))(
  "a default run brings each event to the %s probe",
  { timeout: TIMEOUT_MS },
  async ([name, patterns], { onTestFinished }) => {
    const folder = resolve("test-results/probes", name);
    const hasDatabase = name === "kafkajs";
    await installCopy(`test/field/probes/${name}`, folder, hasDatabase ? ["postgres"] : []);
    const env = hasDatabase ? await startPostgres(onTestFinished) : {};

    const { code, stdout, stderr } = await holdfast("run", { folder, env });
    expect(code, `${stderr}\n${stdout}`).toBe(0);

    const steps = linesByStep(folder);
    const missing = Object.entries(patterns).filter(
      ([id, pattern]) =>
        !steps.some((step) => STEPS.get(id)?.includes(step.name) && pattern.test(step.lines)),
    );
    expect(missing, `events that ${folder}/events.log lacks during their steps`).toEqual([]);
  },
);

/** Returns each step of the run in `folder`, with the lines that the probe has logged from its start until the next step's. */
function linesByStep(folder: string): { name: string; lines: string }[] {
  const read = (path: string) => readFileSync(join(folder, path), "utf8");
  const { steps } = JSON.parse(read("holdfast-report/report.json")) as RunReport;
  const log = [...read("events.log").matchAll(/^(\d+) (.*\n)/gm)];
  return steps.map(({ name, startMs }, index) => {
    const endMs = steps[index + 1]?.startMs ?? Infinity;
    const during = log.filter(([, ms]) => Number(ms) >= Math.floor(startMs) && Number(ms) < endMs);
    return { name, lines: during.map(([, , line]) => line).join("") };
  });
}
