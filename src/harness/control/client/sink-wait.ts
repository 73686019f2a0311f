// Waits until a sink that is written after the acknowledgement can be judged.
import { SystemClock } from "../../../base/clock.ts";
import { ClusterError } from "../../../client/errors.ts";
import { sleep } from "../../../client/wait.ts";
import type { Comparison } from "./comparison.ts";
import type { Progress } from "./consumer-watch.ts";

export interface SinkWait {
  readonly sinkName: string;
  readonly compare: () => Promise<Comparison>;
  /** Null if the sink is the topic itself, so that no consumer writes it. */
  readonly readProgress: (() => Promise<Progress>) | null;
  /** Whether the caller relies on an empty list of duplicates. */
  readonly checksDuplicates: boolean;
  readonly timeoutMs: number;
  readonly closed: AbortSignal;
}

/** One reading of the sink. */
interface Round {
  readonly wait: SinkWait;
  /** From just before it, if that is needed. */
  readonly progress: Progress | undefined;
  /** Whether the time is up. */
  readonly isLast: boolean;
}

/** After a coordinator's kill, kafkajs can pause for 30 seconds. */
export const SINK_TIMEOUT_MS = 90_000;
/** How long a group without any offset has for its first commit: twice the default `auto.commit.interval.ms`. */
const FIRST_COMMIT_MS = 10_000;
const MIN_PAUSE_MS = 100;

const clock = new SystemClock();

/**
 * Resolves when the sink is complete and no duplicate is still to come, or with its losses at the timeout.
 * Rejects if a group is behind then, or if the sink cannot be read although no group has anything left to write.
 */
export async function waitForSink(wait: SinkWait): Promise<Comparison> {
  const endMs = clock.nowMs() + wait.timeoutMs;
  /** When the sink last lacked an id. */
  let incompleteMs = clock.nowMs();
  let needsProgress = false;
  for (;;) {
    wait.closed.throwIfAborted();
    const startMs = clock.nowMs();
    const isLast = startMs >= endMs;
    // The sink is read last, so that it has the output of each record that the groups are known to have committed.
    const progress = needsProgress || isLast ? await wait.readProgress?.() : undefined;
    const round: Round = { wait, progress, isLast };
    const result = await wait.compare().catch((error: unknown) => throwIfFinal(error, round));
    const isIncomplete = result !== null && result.lost.length > 0;
    if (isIncomplete && isLast) return checkNoStall(result, round);
    if (isIncomplete) incompleteMs = startMs;
    else if (result && isSettled(result, round, startMs - incompleteMs)) return result;
    needsProgress = !isIncomplete;
    // A large sink gets a pause as long as its reading, so that the consumers can go on writing it.
    const pauseMs = Math.max(MIN_PAUSE_MS, clock.nowMs() - startMs);
    await sleep(Math.max(0, Math.min(pauseMs, endMs - clock.nowMs())), wait.closed);
  }
}

/** A sink may be unreadable only for now, as before its writer has created the table or the topic. */
function throwIfFinal(error: unknown, { wait, progress, isLast }: Round): null {
  if (!(error instanceof ClusterError)) throw error;
  const isDone =
    progress !== undefined && progress.groups.length > 0 && progress.behind.length === 0;
  const isFinal = wait.readProgress === null ? error.code !== "NOT_FOUND" : isDone;
  if (!isFinal && !isLast) return null;
  throw new ClusterError(error.code, withLag(error.message, progress), { cause: error.cause });
}

function checkNoStall(result: Comparison, round: Round): Comparison {
  const unreached = result.lost.filter((id) => round.progress?.isUnreached(id) === true);
  if (unreached.length === 0) return result;
  throw timedOut(
    round,
    `the consumers. Of the ${result.lost.length} acknowledged ids that ${round.wait.sinkName} lacks, they have not ` +
      `committed past ${unreached.length}, such as "${unreached[0]}". These are stalled, and not known to be lost.`,
  );
}

/** Returns whether the result of a sink that has been complete for `completeMs` can be reported. */
function isSettled({ duplicated }: Comparison, round: Round, completeMs: number): boolean {
  const { wait, progress, isLast } = round;
  if (wait.readProgress === null || !wait.checksDuplicates || duplicated.length > 0) return true;
  const mayBegin = completeMs < FIRST_COMMIT_MS && !isLast;
  if (progress?.behind.some(({ commits }) => commits || mayBegin) === false) return true;
  if (!isLast) return false;
  throw timedOut(
    round,
    `the consumers' last commits. Every id is in ${wait.sinkName}, but the uncommitted records can be delivered ` +
      "again, so duplicates are not ruled out.",
  );
}

function timedOut({ wait, progress }: Round, goal: string): ClusterError {
  const message = `Timed out after ${wait.timeoutMs} ms waiting for ${goal}`;
  return new ClusterError("TIMEOUT", withLag(message, progress));
}

function withLag(message: string, progress: Progress | undefined): string {
  return [message, ...(progress?.behind ?? []).map(({ description }) => description)].join(" ");
}
