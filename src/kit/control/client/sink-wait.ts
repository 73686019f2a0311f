// Waits until a sink that is written after the acknowledgement can be compared.
import { TIMES } from "../../../audit/checks/common/times.ts";
import { SystemClock } from "../../../base/clock.ts";
import { ClusterError } from "../../../client/errors.ts";
import { sleep } from "../../../client/wait.ts";
import type { Comparison } from "./comparison.ts";
import type { Progress } from "./consumer-watch.ts";

export interface SinkWait {
  readonly sinkName: string;
  readonly acknowledged: readonly string[];
  /**
   * Reads the sink and compares. If `isFinal`, it rejects a sink whose rows all lack an id. Earlier that is no error,
   * because such rows may precede the first output.
   */
  readonly compare: (isFinal: boolean) => Promise<Comparison>;
  /** Gets the ids that each reading has lacked, and a time just before it. */
  readonly onReading: (lacking: readonly string[], startMs: number) => void;
  /** Is called every few seconds with the likely losses as `lost`. The wait ends if it resolves with true. */
  readonly onCheck: (soFar: Outcome) => Promise<boolean>;
  /** Null if the sink is the topic itself, so that no consumer writes it. */
  readonly readProgress: (() => Promise<Progress>) | null;
  /** Returns what the brokers have seen of the consumers for a time, as sentences. */
  readonly diagnose: (durationMs: number) => Promise<readonly string[]>;
  /** Whether the caller relies on an empty list of duplicates. */
  readonly checksDuplicates: boolean;
  /** The limit of the whole wait. Without one, the wait ends after `SINK_TIMEOUT_MS` without progress. */
  readonly timeoutMs: number | undefined;
  readonly closed: AbortSignal;
}

/** The comparison at the end of a wait. */
export interface Outcome extends Comparison {
  /** The ids that the sink lacks, and that may still arrive. They are not among `lost`. */
  readonly waiting?: readonly string[];
  /** Set if the time is up, and the groups have not done their work. It says what they have left, and why. */
  readonly stall?: string;
}

/** One reading of the sink. */
interface Round {
  readonly wait: SinkWait;
  /** The groups' offsets from just before the reading. Undefined if this round has not read them. */
  readonly progress: Progress | undefined;
  /** Whether the time is up. */
  readonly isLast: boolean;
}

export const SINK_TIMEOUT_MS = TIMES.minRecoveryMs;
const MIN_PAUSE_MS = 100;
const NO_GROUPS: Pick<Progress, "groups" | "behind"> = { groups: [], behind: [] };

const clock = new SystemClock();

/**
 * Resolves when the sink is complete and no duplicate is still to come, when `onCheck` ends the wait, or at the timeout.
 * Rejects if the sink cannot be read although no group has anything left to write.
 */
export async function waitForSink(wait: SinkWait): Promise<Outcome> {
  const history = new History(wait.timeoutMs);
  let needsProgress = false;
  for (;;) {
    wait.closed.throwIfAborted();
    const startMs = clock.nowMs();
    const isDue = history.isCheckDue(startMs);
    const isLast = startMs >= history.endMs;
    // The sink is read last, so that it has the output of each record that the groups are known to have committed.
    const progress = needsProgress || isDue || isLast ? await wait.readProgress?.() : undefined;
    const round: Round = { wait, progress, isLast };
    const result = await compareIn(round);
    history.add(result, progress);
    const outcome = result && (await outcomeOf(result, round, history, { startMs, isDue }));
    if (outcome !== null) return outcome;
    needsProgress = [0, wait.acknowledged.length].includes(result?.lost.length ?? 0);
    // A large sink gets a pause as long as its reading, so that the consumers can go on writing it.
    const pauseMs = Math.max(MIN_PAUSE_MS, clock.nowMs() - startMs);
    await sleep(Math.max(0, Math.min(pauseMs, history.endMs - clock.nowMs())), wait.closed);
  }
}

/** The progress of the sink and of the consumer groups during one wait. */
class History {
  readonly startMs = clock.nowMs();
  /** When the sink last lacked fewer ids than ever, or the groups had less lag. Null if that has not happened. */
  progressMs: number | null = null;
  readonly #timeoutMs: number | undefined;
  readonly #minima = new Map<"lacking" | "lag", number>();
  #checkMs = -Infinity;
  /** The ids that no group was going to deliver at the last check. Null before the first. */
  #passed: ReadonlySet<string> | null = null;

  constructor(timeoutMs: number | undefined) {
    this.#timeoutMs = timeoutMs;
  }

  get endMs(): number {
    if (this.#timeoutMs !== undefined) return this.startMs + this.#timeoutMs;
    return (this.progressMs ?? this.startMs) + SINK_TIMEOUT_MS;
  }

  hasRecentProgress(): boolean {
    return clock.nowMs() < (this.progressMs ?? -Infinity) + TIMES.likelyLossMs;
  }

  /** The first reading has no check, because it usually ends the wait. */
  isCheckDue(nowMs: number): boolean {
    return this.#minima.size > 0 && nowMs >= this.#checkMs + TIMES.likelyLossMs;
  }

  add(result: Comparison | null, progress: Progress | undefined): void {
    if (result !== null) this.#measure("lacking", result.lost.length);
    if (progress !== undefined) this.#measure("lag", progress.lag);
  }

  /** Returns those of `passed` that the last check had too, or null at the first check. */
  check(passed: readonly string[]): string[] | null {
    const earlier = this.#passed;
    this.#passed = new Set(passed);
    this.#checkMs = clock.nowMs();
    return earlier && passed.filter((id) => earlier.has(id));
  }

  #measure(name: "lacking" | "lag", count: number): void {
    const min = this.#minima.getOrInsert(name, count);
    if (count >= min) return;
    this.#minima.set(name, count);
    this.progressMs = clock.nowMs();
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

/** Returns null if the wait goes on. */
async function outcomeOf(
  result: Comparison,
  round: Round,
  history: History,
  { startMs, isDue }: { readonly startMs: number; readonly isDue: boolean },
): Promise<Outcome | null> {
  const { wait, progress } = round;
  wait.onReading(result.lost, startMs);
  if (result.lost.length === 0 && areDuplicatesKnown(result, round)) return result;
  const withLost = (ids: readonly string[]) => {
    const lost = new Set(ids);
    return { ...result, lost: ids, waiting: result.lost.filter((id) => !lost.has(id)) };
  };
  const passed = result.lost.filter((id) => progress?.isUnreached(id) !== true);
  // The last reading itself may have shown progress.
  if (round.isLast && startMs >= history.endMs) {
    const outcome = withLost(passed);
    if (passed.length > 0 && outcome.waiting.length === 0) return outcome;
    return { ...outcome, stall: await describeStall(outcome.waiting, round, history) };
  }
  const likely = isDue ? history.check(suspectsOf(passed, result, round, history)) : null;
  return likely !== null && (await wait.onCheck(withLost(likely))) ? withLost(likely) : null;
}

/** Leaves out of `passed` the ids whose consumer has yet to join, and the newest ones while the sink is still filling. */
function suspectsOf(
  passed: readonly string[],
  { lost }: Comparison,
  { wait, progress }: Round,
  history: History,
): readonly string[] {
  if (progress?.groups.length === 0) return [];
  if (!history.hasRecentProgress()) return passed;
  const lacking = new Set(lost);
  const newest = new Set(
    wait.acknowledged.slice(wait.acknowledged.findLastIndex((id) => !lacking.has(id)) + 1),
  );
  return passed.filter((id) => !newest.has(id));
}

/**
 * Returns whether the duplicates in a complete sink can be reported. A group without any offset gets the whole timeout: its member
 * may have been killed before its first commit, and the successor repeats everything once that member's session has expired.
 */
function areDuplicatesKnown({ duplicated }: Comparison, { wait, progress, isLast }: Round) {
  if (wait.readProgress === null || !wait.checksDuplicates || duplicated.length > 0) return true;
  return progress?.behind.some(({ commits }) => commits || !isLast) === false;
}

async function describeStall(
  waiting: readonly string[],
  { wait, progress }: Round,
  history: History,
): Promise<string> {
  const { sinkName, timeoutMs } = wait;
  const quietMs = clock.nowMs() - (history.progressMs ?? history.startMs);
  const isSlow = history.hasRecentProgress();
  const time =
    timeoutMs === undefined ? `${SINK_TIMEOUT_MS} ms without progress` : `${timeoutMs} ms`;
  const goal =
    waiting.length === 0
      ? `the consumers' last commits. The uncommitted records can be delivered again, so duplicates are not ruled out.`
      : `the consumers. They have not committed past ${waiting.length} acknowledged ids that ${sinkName} lacks, ` +
        `such as "${waiting[0]}".${isSlow ? "" : " These are stalled, and not known to be lost."}`;
  const causes = isSlow
    ? [
        "The consumers were still making progress: raise timeoutMs or leave it out, or lower ratePerSecond.",
      ]
    : await wait.diagnose(Math.ceil(quietMs));
  return [withLag(`Timed out after ${time} waiting for ${goal}`, progress), ...causes].join(" ");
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
