import { type Clock, delay, SystemClock } from "../base/clock.ts";
import { ClusterError, messageOf } from "./errors.ts";

export const DEFAULT_TIMEOUT_MS = 30_000;
/** The pause between attempts grows with the time waited, so short waits are quick and long ones cheap. */
const MIN_POLL_MS = 4;
const MAX_POLL_MS = 50;
/** How long the first attempt of `firstSuccess` has before the others start. */
const FIRST_ATTEMPT_MS = 500;

/**
 * How long attempts must stay Blocked, with no change in progress, before the wait fails. It gives messages that were in
 * flight at a fault time to arrive, and a concurrent call, such as a node's start, time to begin.
 */
const BLOCKED_MS = 1_000;

const clock = new SystemClock();

/** The result of an attempt whose condition does not hold yet. */
export class Pending {
  /** The conditions that are not met yet, as sentences. */
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

/** The result of an attempt whose condition cannot come to hold until the caller acts, such as by starting a node. */
export class Blocked extends Pending {}

/** The cluster's state, as the waits of a Deadline need it. */
export interface WaitContext {
  /** Returns further sentences for the error of a wait: a cause that would stall any wait, and that the attempt does not know. */
  readonly diagnose: () => Promise<readonly string[]>;
  /** Whether an operation is in progress that may unblock a wait. */
  readonly isChanging: () => boolean;
  /** Whether the caller wants no further attempt. The wait then rejects as if it were Blocked. */
  readonly hasStoppedWaiting?: (() => boolean) | undefined;
}

/** The time limit of one operation, which may consist of several waits. */
export class Deadline {
  readonly #signal: AbortSignal;
  readonly #timeoutMs: number;
  readonly #context: WaitContext | undefined;
  readonly #startMs = clock.nowMs();
  #blockedSinceMs: number | null = null;

  /** `signal` aborts when the cluster closes. Without a `context`, a Blocked attempt is like any that is Pending. */
  constructor(signal: AbortSignal, timeoutMs = DEFAULT_TIMEOUT_MS, context?: WaitContext) {
    this.#signal = signal;
    this.#timeoutMs = timeoutMs;
    this.#context = context;
  }

  get remainingMs(): number {
    return Math.max(0, Math.ceil(this.#startMs + this.#timeoutMs - clock.nowMs()));
  }

  /** Notes whether the latest attempt was Blocked, and returns whether further attempts are futile. */
  staysBlocked(isBlocked: boolean): boolean {
    if (this.#context?.hasStoppedWaiting?.() === true) return true;
    const isStuck = isBlocked && this.#context?.isChanging() === false;
    this.#blockedSinceMs = isStuck ? (this.#blockedSinceMs ?? clock.nowMs()) : null;
    return this.#blockedSinceMs !== null && clock.nowMs() - this.#blockedSinceMs >= BLOCKED_MS;
  }

  /**
   * Repeats `attempt` until its result is not Pending. Rejects with the last reason: with TIMEOUT, or with INVALID_STATE
   * if it stays Blocked. Also rejects with CLOSED. `goal` continues the sentence "Timed out waiting for".
   */
  async until<T>(goal: string, attempt: () => T | Pending | Promise<T | Pending>): Promise<T> {
    const startMs = clock.nowMs();
    for (;;) {
      this.#signal.throwIfAborted();
      const result = await attempt();
      const staysBlocked = this.staysBlocked(result instanceof Blocked);
      if (!(result instanceof Pending)) return result;
      if (staysBlocked || this.remainingMs === 0) {
        const reasons = [result.reason, ...((await this.#context?.diagnose()) ?? [])].join(" ");
        if (staysBlocked)
          throw new ClusterError("INVALID_STATE", `Cannot wait for ${goal}. ${reasons}`);
        throw new ClusterError(
          "TIMEOUT",
          `Timed out after ${this.#timeoutMs} ms waiting for ${goal}. ${reasons}`,
        );
      }
      const pollMs = Math.max(MIN_POLL_MS, (clock.nowMs() - startMs) / 30);
      await delay(clock, Math.min(pollMs, MAX_POLL_MS, this.remainingMs));
    }
  }
}

/** Settles like `promise`, or resolves with undefined after `timeoutMs`. */
export function within<T>(
  timeoutMs: number,
  promise: Promise<T>,
  timers: Clock = clock,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(timeoutMs, () => resolve(undefined));
    promise.finally(() => timer.cancel()).then(resolve, reject);
  });
}

/** Resolves after `delayMs`, which may be infinite, or as soon as `signal` aborts. */
export function sleep(delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = clock.after(delayMs, end);
    signal.addEventListener("abort", end);
  });
}

/**
 * Makes the first attempt, and all others if it fails or is slow. Resolves with the first success.
 * If all fail, rejects with CLOSED and the first few reasons.
 */
export async function firstSuccess<T>(
  timers: Clock,
  attempts: readonly (() => Promise<T>)[],
): Promise<T> {
  const preferred = attempts[0]?.() ?? Promise.reject(new Error("No broker is known."));
  const isSlowOrFailed = new Promise<void>((resolve) => {
    const timer = timers.after(FIRST_ATTEMPT_MS, resolve);
    void preferred.catch(() => resolve()).finally(() => timer.cancel());
  });
  try {
    const others = attempts.slice(1).map((attempt) => isSlowOrFailed.then(attempt));
    return await Promise.any([preferred, ...others]);
  } catch (error) {
    const errors: unknown[] = error instanceof AggregateError ? error.errors : [error];
    const reasons = errors.map(messageOf);
    throw new ClusterError("CLOSED", ["Cannot reach a broker.", ...reasons.slice(0, 3)].join(" "));
  }
}
