// The waits for an application on a healthy cluster: when each is over, and with which status.
import { findBlindSpot, findStall } from "./diagnosis.ts";
import { Progress } from "./progress.ts";
import type { LivenessDoubt, WaitStatus } from "./types.ts";
import type { Work } from "./work.ts";

/** How long a drain lets the newest inputs arrive, if the older ones have already had their time. */
const QUIET_MS = 3_000;

const RECOVERED = { state: "recovered" } as const;
const WAITING = { state: "waiting" } as const;
const OVERDUE = { state: "overdue" } as const;

/** The wait after a fault, until the application works again. With `catchesUp`, all earlier input must arrive too. */
export class RecoveryWait extends Progress {
  readonly #catchesUp: boolean;

  constructor(work: Work, beginMs: number, { catchesUp }: { readonly catchesUp: boolean }) {
    super(work, beginMs, { awaitsCommits: awaitsIrregularCommit(work) });
    this.#catchesUp = catchesUp;
  }

  /** Whether the application has done all that the wait asks of it, with the input that there is. */
  get isMet(): boolean {
    return this.#worksAgain && !(this.#catchesUp && this.isOldInputPending);
  }

  /** Rule `recover-each-partition`. Where no feed and sink show the recovery, the requests must. */
  get #worksAgain(): boolean {
    const { isFed, oldestPending, inputCount } = this.work;
    if (this.hasStuckPartition || awaitsIrregularCommit(this.work)) return false;
    if (isFed) return this.hasNewInput;
    if (oldestPending < inputCount && !this.hasNewOutput) return false;
    return this.haveConsumersResumed && this.silentWriters.length === 0;
  }

  /** Requests alone do not show a recovery: an application whose restart has ended the feed's session still fetches. */
  get #lacksInput(): boolean {
    const { isFed, hasFeed, inputTopic } = this.work;
    // The cluster accepts the input of a topic, whatever state the application is in.
    return (isFed || (hasFeed && inputTopic === null)) && !this.hasNewInput;
  }

  /** A partition may be stuck before it has anything pending, so a feed gets the time to test each. */
  get #isUntested(): boolean {
    return this.#lacksInput || (this.work.isFed && this.hasUntestedPartition);
  }

  statusAt(nowMs: number): WaitStatus {
    const { deadline, isMet } = this;
    if (isMet && !this.#isUntested) return RECOVERED;
    if (nowMs <= deadline.timeMs) return WAITING;
    if (isMet && !this.#lacksInput) return { ...RECOVERED, isIdle: true };
    return this.#diagnose(nowMs);
  }

  #diagnose(nowMs: number): WaitStatus {
    return (
      findBlindSpot(this, nowMs) ??
      (this.#worksAgain && !this.#lacksInput ? OVERDUE : findStall(this, this, nowMs)) ??
      unknown(this.#doubt(nowMs - this.deadline.lastProgressMs))
    );
  }

  #doubt(waitedMs: number): LivenessDoubt {
    const { hasSink, deliveries } = this.work;
    return this.#lacksInput
      ? { code: "input-rejected", waitedMs, error: deliveries.inputError }
      : { code: "no-progress", waitedMs, hasSink };
  }
}

/** The wait between two faults for the inputs that earlier ones have left behind. The feed goes on meanwhile. */
export class LeftBehindWait extends Progress {
  statusAt(nowMs: number): WaitStatus {
    const { leftBehind, timeoutMs } = this.work;
    if (leftBehind.awaited.length === 0) return RECOVERED;
    const endMs = Math.min(this.deadline.timeMs, leftBehind.deadlineOf(timeoutMs));
    return nowMs <= endMs ? WAITING : OVERDUE;
  }
}

/** The wait after the last fault, and the status with which it has ended. */
export interface AfterFault {
  readonly wait: RecoveryWait;
  status: WaitStatus;
}

/** The last wait for a service. The input has stopped: all of it must arrive, and the groups must commit it. */
export class DrainWait extends Progress {
  readonly #afterFault: AfterFault | null;

  constructor(work: Work, beginMs: number, afterFault: AfterFault | null) {
    super(work, beginMs, { awaitsCommits: true });
    this.#afterFault = afterFault;
  }

  statusAt(nowMs: number): WaitStatus {
    const { work, deadline } = this;
    if (!this.isOldInputPending && this.laggingGroups.length === 0) return RECOVERED;
    if (nowMs <= this.endMs) return WAITING;
    const waitedMs = nowMs - deadline.lastProgressMs;
    return (
      findBlindSpot(this, nowMs) ??
      findStall(this, this.#afterFault?.wait ?? this, nowMs) ??
      // The output is incomplete, which another check reports, or a group is only slow to commit.
      (work.hasSink || work.aggregate.isChecked
        ? this.#overdue
        : unknown({ code: "no-progress", waitedMs, hasSink: false }))
    );
  }

  get endMs(): number {
    const [{ leftBehind, timeoutMs }, { deadline }] = [this.work, this];
    const quietMs = deadline.lastProgressMs + QUIET_MS;
    if (this.#hasHadItsTime) return quietMs;
    if (!leftBehind.areOnlyOnesPending || this.laggingGroups.length > 0) return deadline.timeMs;
    return Math.min(deadline.timeMs, Math.max(quietMs, leftBehind.deadlineOf(timeoutMs)));
  }

  get #overdue(): WaitStatus {
    const isLagging = this.work.deliveries.irregular.hasLaterStage && this.laggingGroups.length > 0;
    return isLagging ? { ...OVERDUE, isLagging } : OVERDUE;
  }

  /** Whether the wait after the last fault has already spent a whole timeout on the same work. */
  get #hasHadItsTime(): boolean {
    const [{ pendingSinceMs, timeoutMs }, afterFault] = [this.work, this.#afterFault];
    if (afterFault === null || afterFault.status.state === "recovered") return false;
    if (afterFault.status.state === "stalled") return !afterFault.wait.isMet;
    // Whether the groups commit the overdue inputs tells a loss from a stall.
    return pendingSinceMs < this.beginMs - timeoutMs && this.laggingGroups.length === 0;
  }
}

/** Without a sink, only a commit shows that the application has got past an invalid or unusual input. */
function awaitsIrregularCommit({ hasSink, deliveries }: Work): boolean {
  return !hasSink && deliveries.irregular.unpassed !== undefined;
}

function unknown(doubt: LivenessDoubt): WaitStatus {
  return { state: "unknown", doubt };
}
