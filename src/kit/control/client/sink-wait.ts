// Waits until a sink that is written after the acknowledgement can be judged.
import { SystemClock } from "../../../base/clock.ts";
import { ClusterError } from "../../../client/errors.ts";
import { sleep } from "../../../client/wait.ts";
import type { Comparison } from "./comparison.ts";
import type { Progress } from "./consumer-watch.ts";

export interface SinkWait {
  readonly sinkName: string;
  readonly acknowledgedCount: number;
  /**
   * Reads the sink and compares. If `isFinal`, it rejects a sink whose rows all lack an id. Earlier that is no error,
   * because such rows may precede the first output.
   */
  readonly compare: (isFinal: boolean) => Promise<Comparison>;
  /** Gets the ids that each reading has lacked, and a time just before it. */
  readonly onReading: (lacking: readonly string[], startMs: number) => Promise<void>;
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
  /** The groups' offsets from just before the reading. Undefined if this round has not read them. */
  readonly progress: Progress | undefined;
  /** Whether the time is up. */
  readonly isLast: boolean;
}

/** After a coordinator's kill, kafkajs can pause for 30 seconds. */
export const SINK_TIMEOUT_MS = 90_000;
const MIN_PAUSE_MS = 100;
const NO_GROUPS: Pick<Progress, "groups" | "behind"> = { groups: [], behind: [] };

const clock = new SystemClock();

/**
 * Resolves when the sink is complete and no duplicate is still to come, or with its losses at the timeout.
 * Rejects if a group is behind then, or if the sink cannot be read although no group has anything left to write.
 */
export async function waitForSink(wait: SinkWait): Promise<Comparison> {
  const endMs = clock.nowMs() + wait.timeoutMs;
  let needsProgress = false;
  for (;;) {
    wait.closed.throwIfAborted();
    const startMs = clock.nowMs();
    const isLast = startMs >= endMs;
    // The sink is read last, so that it has the output of each record that the groups are known to have committed.
    const progress = needsProgress || isLast ? await wait.readProgress?.() : undefined;
    const round: Round = { wait, progress, isLast };
    const result = await compareIn(round);
    if (result !== null) await wait.onReading(result.lost, startMs);
    if (result !== null && isSettled(result, round)) return result;
    // While the sink fills, only the timeout can end the wait.
    needsProgress = [0, wait.acknowledgedCount].includes(result?.lost.length ?? 0);
    // A large sink gets a pause as long as its reading, so that the consumers can go on writing it.
    const pauseMs = Math.max(MIN_PAUSE_MS, clock.nowMs() - startMs);
    await sleep(Math.max(0, Math.min(pauseMs, endMs - clock.nowMs())), wait.closed);
  }
}

/** Returns null if the sink is unreadable only for now, as before its writer has created the table or the topic. */
async function compareIn({ wait, progress, isLast }: Round): Promise<Comparison | null> {
  const { groups, behind } = progress ?? NO_GROUPS;
  const isDone = groups.length > 0 && behind.length === 0;
  try {
    return await wait.compare(isDone || (isLast && !behind.some(({ commits }) => commits)));
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const isFinal = wait.readProgress === null ? error.code !== "NOT_FOUND" : isDone;
    if (!isFinal && !isLast && error.code !== "TIMEOUT") return null;
    throw new ClusterError(error.code, withLag(error.message, progress), { cause: error.cause });
  }
}

/** Returns whether a result can be reported. Throws if the time is up, and the groups have not done their work. */
function isSettled(result: Comparison, round: Round): boolean {
  if (result.lost.length === 0) return areDuplicatesKnown(result, round);
  if (!round.isLast) return false;
  const unreached = result.lost.filter((id) => round.progress?.isUnreached(id) === true);
  if (unreached.length === 0) return true;
  throw timedOut(
    round,
    `the consumers. Of the ${result.lost.length} acknowledged ids that ${round.wait.sinkName} lacks, they have not ` +
      `committed past ${unreached.length}, such as "${unreached[0]}". These are stalled, and not known to be lost.`,
  );
}

/**
 * Returns whether the duplicates in a complete sink can be reported. A group without any offset gets the whole timeout: its member
 * may have been killed before its first commit, and the successor repeats everything once that member's session has expired.
 */
function areDuplicatesKnown({ duplicated }: Comparison, round: Round): boolean {
  const { wait, progress, isLast } = round;
  if (wait.readProgress === null || !wait.checksDuplicates || duplicated.length > 0) return true;
  if (progress?.behind.some(({ commits }) => commits || !isLast) === false) return true;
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
  const { groups, behind } = progress ?? NO_GROUPS;
  const others = groups.filter((group) => behind.every((each) => each.group !== group));
  const sentences = behind.map(({ description }) => description);
  if (behind.length > 0 && others.length > 0)
    sentences.push(
      `Group ${others.join(", ")} has committed all records. If the groups that lag do not write to the sink, stop their consumers before keepSending().`,
    );
  return [message, ...sentences].join(" ");
}
