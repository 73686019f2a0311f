import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { ClientProgram } from "../../../support/client-program.ts";
import { verified } from "../../../support/compatibility/verified.ts";
import { roundsOf } from "../share.ts";
import { auditAbortedReads, auditExactlyOnce, auditTimeouts, auditTotals } from "./audit.ts";
import { Pipeline, SCAN_INTERVAL_MS, TRANSACTION_TIMEOUT_MS } from "./pipeline.ts";
import { startJava, startLibrdkafka } from "./programs.ts";
import type { Transition } from "./transaction-log.ts";

const PROCESSOR_ROUNDS = roundsOf(18);
const COMMITS_PER_PROCESSOR = roundsOf(2500);
const STREAMS_ROUNDS = roundsOf(9);
const LIMITS = { timeoutMs: TRANSACTION_TIMEOUT_MS, scanIntervalMs: SCAN_INTERVAL_MS };
const TEST_TIMEOUT_MS = 1_800_000;

/** Returns the transitions to `state` of the transactional ids that start with `prefix`. */
function transitionsTo(log: readonly Transition[], state: Transition["state"], prefix = "") {
  return log.filter((each) => each.state === state && each.transactionalId.startsWith(prefix));
}

/** Returns how long each transaction that reached its timeout was open, up to its last marker. */
function timedOutDurationsMs(log: readonly Transition[]): number[] {
  return transitionsTo(log, "CompleteAbort")
    .map(({ startMs, updateMs }) => updateMs - startMs)
    .filter((durationMs) => durationMs >= TRANSACTION_TIMEOUT_MS);
}

function printReport(
  pipeline: Pipeline,
  log: readonly Transition[],
  clients: readonly ClientProgram[],
) {
  console.log(
    `${pipeline.inputCount} inputs; ${transitionsTo(log, "CompleteCommit").length} transactions committed, ` +
      `${transitionsTo(log, "CompleteAbort").length} aborted; those that timed out were open for ` +
      `[${timedOutDurationsMs(log).join(", ")}] ms, failovers included; errors: ` +
      clients.map((client) => `${client.name} [${client.errors().join(", ")}]`).join(", "),
  );
}

/** Makes a processor leave a transaction open, with records and pending offsets. */
async function abandonTransaction(pipeline: Pipeline, processor: ClientProgram): Promise<void> {
  const start = processor.lines.length;
  processor.sendEmptyLine();
  await pipeline.until(
    () => processor.lines.slice(start).some((line) => /^(abandoned|error)/.test(line)),
    `${processor.name} abandons a transaction`,
  );
}

describe("while leaders and coordinators are killed, paused and powered off", () => {
  test(
    "Java and librdkafka processors in one group write exactly one output per input",
    async () => {
      await using pipeline = await Pipeline.start();
      const args = [pipeline.cluster.bootstrapServers, String(TRANSACTION_TIMEOUT_MS)];
      const processors = [
        pipeline.add(startJava("Processor", ...args)),
        pipeline.add(startLibrdkafka("process", ...args)),
      ];
      await pipeline.catchUp();
      for (let round = 0; round < PROCESSOR_ROUNDS; round += 1) {
        await pipeline.spreadLeaders();
        const commits = (COMMITS_PER_PROCESSOR * (round + 1)) / PROCESSOR_ROUNDS;
        await pipeline.until(
          () => processors.every((processor) => processor.count("committed") >= commits),
          `each processor has committed ${commits} transactions`,
        );
        // The fault meets one processor's abandoned transaction and the other's work in progress.
        await abandonTransaction(pipeline, processors[round % processors.length]!);
        await pipeline.failOneNode(round);
      }
      await pipeline.powerOffAllNodes();
      const outputs = await pipeline.finish();
      const log = await pipeline.readTransactionLog();
      printReport(pipeline, log, processors);

      for (const each of [outputs, await pipeline.readOutput("read_committed")]) {
        expect(auditAbortedReads(each)).toEqual([]);
        expect(auditExactlyOnce(pipeline.inputCount, each)).toEqual([]);
      }
      expect(auditTimeouts(log, LIMITS)).toEqual([]);
      expect(await pipeline.cluster.audit()).toMatchObject({ findings: [], doubts: [] });

      // The run has covered both protocols, timeouts, and records that a consumer must skip.
      const versionsOf = (prefix: string) =>
        new Set(transitionsTo(log, "PrepareCommit", prefix).map((each) => each.transactionVersion));
      expect(versionsOf("java")).toEqual(new Set([2]));
      expect(versionsOf("librdkafka")).toEqual(new Set([0]));
      expect(timedOutDurationsMs(log)).not.toEqual([]);
      const uncommitted = await pipeline.readOutput("read_uncommitted");
      expect(auditAbortedReads(uncommitted)).not.toEqual([]);
      expect(auditExactlyOnce(pipeline.inputCount, uncommitted)).not.toEqual([]);
      // The test kit's audit counts the same aborted records as that last consumer.
      const { findings } = await pipeline.cluster.audit();
      expect(findings.filter(({ kind }) => kind !== "aborted-read")).toEqual([]);
      expect(findings.reduce((sum, { count }) => sum + count, 0)).toBe(
        uncommitted.length - outputs.length,
      );
      await verified(null, "java", "failover");
      await verified(null, "librdkafka", "failover");
    },
    TEST_TIMEOUT_MS,
  );

  test(
    "a stateful Kafka Streams application with exactly_once_v2 computes exact totals",
    async () => {
      await using pipeline = await Pipeline.start();
      const { bootstrapServers, dataDir } = pipeline.cluster;
      const args = [bootstrapServers, String(TRANSACTION_TIMEOUT_MS), join(dataDir, "streams")];
      const application = pipeline.add(startJava("RunningTotals", ...args));
      await pipeline.catchUp();
      for (let round = 0; round < STREAMS_ROUNDS; round += 1) {
        await pipeline.spreadLeaders();
        await pipeline.catchUp();
        await pipeline.failOneNode(round);
      }
      await pipeline.powerOffAllNodes();
      // The new process has only the changelog, as it came through all the faults.
      await application.kill();
      const restarted = pipeline.add(startJava("RunningTotals", ...args));
      await pipeline.catchUp();
      const outputs = await pipeline.finish();
      const log = await pipeline.readTransactionLog();
      printReport(pipeline, log, [application, restarted]);

      expect(auditExactlyOnce(pipeline.inputCount, outputs)).toEqual([]);
      expect(auditTotals(outputs)).toEqual([]);
      expect(auditTimeouts(log, LIMITS)).toEqual([]);
      expect(await pipeline.cluster.audit()).toMatchObject({ findings: [], doubts: [] });
      const { partitions } = await pipeline.cluster.status();
      expect(partitions.map(({ topic }) => topic)).toEqual(
        expect.arrayContaining(["streams-totals-repartition", "streams-totals-changelog"]),
      );
      await verified(null, "streams");
    },
    TEST_TIMEOUT_MS,
  );
});

describe("the audit", () => {
  test("reports missing and duplicate outputs", () => {
    expect(auditExactlyOnce(3, ["2 committed", "0 committed", "2 committed"])).toEqual([
      "Input 1 has 0 outputs",
      "Input 2 has 2 outputs",
    ]);
  });

  test("reports a total that has lost or repeated an input", () => {
    expect(auditTotals(["1 1", "2 2", "11 12", "12 12", "21 44"])).toEqual([
      "The total after input 12 is 12, not 14",
      "The total after input 21 is 44, not 33",
    ]);
  });

  const transition = (
    transactionalId: string,
    state: Transition["state"],
    [startMs, updateMs]: readonly [number, number],
    coordinatorEpoch = 0,
  ) => ({ transactionalId, state, startMs, updateMs, coordinatorEpoch, transactionVersion: 2 });
  const commit = (startMs: number, epoch = 0) => [
    transition("busy", "Ongoing", [startMs, startMs], epoch),
    transition("busy", "CompleteCommit", [startMs, startMs + 1], epoch),
  ];
  const lateAbort = transition("idle", "PrepareAbort", [0, 500]);

  test.each([
    ["accepts an open transaction until the scan after its timeout", commit(110), 0],
    ["reports a transaction that a running coordinator leaves open", commit(111), 1],
    ["accepts a late abort by a coordinator that stalled", [lateAbort, ...commit(500)], 0],
    ["gives a new coordinator one scan", [...commit(500, 1), ...commit(510, 1)], 0],
    ["gives a new coordinator no second scan", [...commit(500, 1), ...commit(511, 1)], 1],
  ])("%s", (_name, later, problemCount) => {
    const log = [transition("idle", "Ongoing", [0, 0]), ...later];
    expect(auditTimeouts(log, { timeoutMs: 100, scanIntervalMs: 10 })).toHaveLength(problemCount);
  });
});
