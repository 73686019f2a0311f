import { checkHistory } from "../../../src/sim/checker/check.ts";
import type {
  Operation,
  PollOperation,
  SendOperation,
} from "../../../src/sim/checker/operation.ts";
import { describeCase } from "../../../src/sim/checker/report.ts";
import { type AckedRun, nowMs } from "./ack-log.ts";
import type { ConsumedRecord } from "./audit.ts";

/** The acknowledgements and final contents of a partition that has a single producer. */
export interface PartitionHistory {
  /** The partition, as in `topic-0`. */
  readonly key: string;
  readonly runs: readonly AckedRun[];
  /** The whole log at the end of the test. */
  readonly found: readonly ConsumedRecord[];
}

/**
 * Runs the history checker (docs/internals/simulator.md) on the producers' acks and the final logs,
 * and returns the anomalies.
 */
export function historyAnomalies(histories: readonly PartitionHistory[]): string[] {
  const operations = histories.flatMap(({ key, runs, found }): Operation[] => [
    ...runs.map((run) => sendOf(key, run)),
    readOf(key, found),
  ]);
  return [...checkHistory(operations).cases.values()]
    .flat()
    .filter(({ isTolerated }) => !isTolerated)
    .map(describeCase);
}

function sendOf(key: string, { first, last, offset, endedMs }: AckedRun): SendOperation {
  return {
    kind: "send",
    process: `producer of ${key}`,
    outcome: "ok",
    endedMs,
    // Only the order of sends is known, so derive the start time from the value. It precedes the
    // ack unless a million records were sent per second of machine uptime.
    startedMs: first / 1_000,
    steps: Array.from({ length: last - first + 1 }, (_, n) => ({
      kind: "send",
      key,
      value: String(first + n),
      offset: offset + n,
    })),
  };
}

function readOf(key: string, found: readonly ConsumedRecord[]): PollOperation {
  const atMs = nowMs();
  const records = found.map(({ offset, value }) => ({ offset, value: String(value) }));
  return {
    kind: "poll",
    process: `reader of ${key}`,
    outcome: "ok",
    startedMs: atMs,
    endedMs: atMs,
    steps: [{ kind: "poll", key, records }],
  };
}
