import { delay, SystemClock } from "../base/clock.ts";
import { Copier, NotFinalError, UnreadableError } from "./copier.ts";
import type { AuditJob } from "./job.ts";
import { TimelineReader } from "./reader.ts";
import type { FinalLog, RecordedTopic } from "./source.ts";

// The log of a partition is final, as far as the events up to the audit's beginning go, when:
//
// - it comes from the leader of the highest leader epoch. No node has acknowledged or delivered a record
//   in a later epoch, and the replicas of earlier leaders truncate to this one.
// - that leader has committed all records that it had when the audit began. Until then, a record that
//   was acknowledged under acks=1 may still be either replicated or lost.
//
// Neither needs all nodes to run. A log that does not get there in time is left out.

const RETRY_MS = { holdfast: 50, kafka: 200 };
/** Max partitions that the problems name one by one. */
const MAX_PROBLEMS = 10;

const clock = new SystemClock();

/** The copies of the final logs. `problems` has a sentence for each that is missing. */
export interface LogCopies {
  readonly logs: readonly FinalLog[];
  readonly problems: readonly string[];
  /** Behind a proxy, the topics as they were known when the logs were copied. */
  readonly topics?: readonly RecordedTopic[] | undefined;
}

/** One attempt to copy a partition's log. */
export interface CopyAttempt {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** Rejects with NotFinalError. */
  readonly copy: () => Promise<FinalLog>;
}

/** Copies the log of each partition of a Holdfast cluster, whose ledger has every leader epoch. */
export function copyFinalLogs(job: AuditJob): Promise<LogCopies> {
  return copyUntilFinal(job, (copier) => {
    const { currentStates, lostTopicIds } = new TimelineReader(job.timeline).metadata();
    const attempts = currentStates.map((state) => ({
      ...state,
      copy: async () => (lostTopicIds.has(state.topicId) ? emptyLogOf(state) : copier.copy(state)),
    }));
    return Promise.resolve(attempts);
  });
}

/** Copies the partitions of the first round. Each call of `nextRound` looks up their leaders again. */
export async function copyUntilFinal(
  job: AuditJob,
  nextRound: (copier: Copier) => Promise<readonly CopyAttempt[]>,
): Promise<LogCopies> {
  const deadlineMs = clock.nowMs() + job.timeoutMs;
  const copier = new Copier(job);
  let attempts = await nextRound(copier);
  const wanted = new Set(
    attempts.filter(({ topic }) => job.topics?.includes(topic) ?? true).map(keyOf),
  );
  const logs: FinalLog[] = [];
  const unreadable: string[] = [];
  for (;;) {
    const notFinal: string[] = [];
    for (const attempt of attempts.filter((each) => wanted.has(keyOf(each)))) {
      try {
        logs.push(await attempt.copy());
        wanted.delete(keyOf(attempt));
      } catch (error) {
        if (!(error instanceof NotFinalError)) throw error;
        if (error instanceof UnreadableError) wanted.delete(keyOf(attempt));
        (error instanceof UnreadableError ? unreadable : notFinal).push(
          `Partition ${attempt.topic}-${attempt.partition} was not audited: ${error.message}.`,
        );
      }
    }
    await copier.disconnect();
    if (notFinal.length === 0) return { logs, problems: abridged(unreadable) };
    const waiting = attempts.filter((each) => wanted.has(keyOf(each)));
    const reason = await reasonToStop(job, waiting, deadlineMs);
    if (reason !== null) {
      const advice = [reason, ...(job.quorumProblems ?? [])].join(" ");
      return { logs, problems: [...abridged(unreadable), ...abridged(notFinal), advice] };
    }
    await delay(clock, RETRY_MS[job.target.kind]);
    attempts = await nextRound(copier);
  }
}

/** Returns the final log of a partition whose topic was lost with the disks of all nodes. */
export function emptyLogOf({ topic, topicId, partition }: Omit<CopyAttempt, "copy">): FinalLog {
  const offsets = { logStartOffset: 0, endOffset: 0 };
  return { topic, topicId, partition, ...offsets, openTransactions: [], batches: () => [] };
}

function abridged(problems: readonly string[]): readonly string[] {
  const omitted = problems.length - MAX_PROBLEMS;
  if (omitted <= 0) return problems;
  return [...problems.slice(0, MAX_PROBLEMS), `More partitions were not audited: ${omitted}.`];
}

/** Returns why the audit stops waiting for these partitions and what to do, or null if it goes on. */
async function reasonToStop(
  { timeoutMs, findObstacles }: AuditJob,
  waiting: readonly CopyAttempt[],
  deadlineMs: number,
): Promise<string | null> {
  if (clock.nowMs() >= deadlineMs)
    return `The audit waited ${timeoutMs} ms for these partitions. Start or resume the nodes, heal the network and remove the disk faults, then audit again.`;
  const ids = waiting.map(({ topic, partition }) => ({ topic, partition }));
  const obstacles = (await findObstacles?.(ids)) ?? null;
  if (obstacles === null) return null;
  return ["The audit cannot wait for these partitions.", ...obstacles.slice(0, MAX_PROBLEMS)].join(
    " ",
  );
}

function keyOf({ topicId, partition }: CopyAttempt): string {
  return `${topicId}.${partition}`;
}
