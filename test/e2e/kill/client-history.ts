import { checkHistory } from "../../../src/lab/checker/check.ts";
import type {
  Operation,
  PollOperation,
  SendOperation,
} from "../../../src/lab/checker/operation.ts";
import { describeCase } from "../../../src/lab/checker/report.ts";
import { type AckedRun, nowMs } from "./ack-log.ts";
import type { Found } from "./audit.ts";

/** Of one partition, which one producer has written. */
export interface PartitionStory {
  /** As `topic-0`. */
  readonly key: string;
  readonly runs: readonly AckedRun[];
  /** The whole log, when all was over. */
  readonly found: readonly Found[];
}

/** All that the history checker (docs/simulation.md) has against these producers, and whoever reads the logs after them. */
export function wrongHistory(stories: readonly PartitionStory[]): string[] {
  const operations = stories.flatMap(({ key, runs, found }): Operation[] => [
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
    ...{ kind: "send", process: `producer of ${key}`, outcome: "ok", endedMs },
    // When it was sent is not known, but in which order; nobody has sent a million a second since the machine is up.
    startedMs: first / 1_000,
    steps: Array.from({ length: last - first + 1 }, (_, n) => ({
      ...{ kind: "send", key, value: String(first + n), offset: offset + n },
    })),
  };
}

function readOf(key: string, found: readonly Found[]): PollOperation {
  const atMs = nowMs();
  const records = found.map(({ offset, value }) => ({ offset, value: String(value) }));
  return {
    ...{ kind: "poll", process: `reader of ${key}`, outcome: "ok" },
    ...{ startedMs: atMs, endedMs: atMs },
    steps: [{ kind: "poll", key, records }],
  };
}
