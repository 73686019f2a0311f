import timers from "node:timers";

/** A handle to a scheduled callback. Cancelling twice, or after the callback ran, has no effect. */
export interface Timer {
  cancel(): void;
}

/**
 * The only source of time, injected so that the simulator can control it
 * (docs/internals/architecture.md).
 */
export interface Clock {
  /**
   * Monotonic time in milliseconds from an arbitrary origin, possibly fractional. Use it for all
   * timeouts.
   */
  nowMs(): number;
  /**
   * Wall-clock time in whole milliseconds since the Unix epoch. It may jump, so use it only for
   * record timestamps and logging.
   */
  wallMs(): number;
  /**
   * Runs `callback` once, at least `delayMs` from now. A negative delay, as left by a deadline that
   * has just passed, counts as 0.
   */
  after(delayMs: number, callback: () => void): Timer;
  /**
   * Runs `callback` after the event loop has delivered pending disk and network events, like
   * `setImmediate`.
   */
  afterPoll(callback: () => void): void;
}

/**
 * A timer that fires more than this many milliseconds late indicates that the event loop stalled.
 */
export const STALL_MS = 100;

/**
 * A variant of `clock.after` for timeouts that declare a peer dead or slow (sessions, elections,
 * replica lag).
 *
 * After a stall, Node runs expired timers before it reads the messages that arrived in the
 * meantime, so a healthy peer would appear silent. A late timer therefore lets the event loop poll
 * for I/O first. The callback must re-check its state, and may find that the timeout no longer
 * applies.
 */
export function schedulePeerTimeout(clock: Clock, delayMs: number, callback: () => void): Timer {
  const dueMs = clock.nowMs() + delayMs;
  let isCancelled = false;
  const timer = clock.after(delayMs, () => {
    if (clock.nowMs() - dueMs <= STALL_MS) {
      callback();
      return;
    }
    clock.afterPoll(() => {
      if (!isCancelled) callback();
    });
  });
  return {
    cancel: () => {
      isCancelled = true;
      timer.cancel();
    },
  };
}

/** Returns a promise that resolves after `delayMs` on the given clock. */
export function delay(clock: Pick<Clock, "after">, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}

/** Resolves after the event loop has delivered pending disk and network events. */
export function nextPoll(clock: Pick<Clock, "afterPoll">): Promise<void> {
  return new Promise((resolve) => clock.afterPoll(resolve));
}

/** Node's own `setImmediate`. The simulator's guard replaces the global one. */
const systemSetImmediate = timers.setImmediate;

/**
 * Resolves after one real event loop tick, by which time all pending promise callbacks have run.
 * Only for code that drives a simulation or a test, never for code that runs inside a simulation.
 */
export function eventLoopTick(): Promise<void> {
  return new Promise((resolve) => systemSetImmediate(resolve));
}

/**
 * Number of ticks scheduled together, so that Node does not poll for I/O between every two steps.
 */
const TICKS_PER_BATCH = 200;

/**
 * Runs an iterator to completion for a simulation driver: the first step immediately, and each
 * later step in its own real event loop tick. Between steps, all pending promise callbacks run and
 * unhandled rejections are reported. Resolves with the iterator's return value.
 */
export function runOneStepPerTick<T>(steps: Iterator<void, T>): Promise<T> {
  return new Promise((resolve, reject) => {
    let scheduledCount = 0;
    let isDone = false;
    const take = (): void => {
      const step = steps.next();
      if (step.done === true) {
        isDone = true;
        resolve(step.value);
      } else if (scheduledCount === 0) {
        for (; scheduledCount < TICKS_PER_BATCH; scheduledCount += 1) systemSetImmediate(onTick);
      }
    };
    const onTick = (): void => {
      scheduledCount -= 1;
      if (isDone) return;
      try {
        take();
      } catch (error) {
        isDone = true;
        reject(error instanceof Error ? error : new Error(String(error)));
      }
    };
    take();
  });
}

/** Max delay that Node's timers accept. A longer one would fire immediately. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/**
 * The production Clock, backed by the operating system. Pending timers keep the process alive, so
 * their owners must cancel them at shutdown.
 */
export class SystemClock implements Clock {
  nowMs(): number {
    return performance.now();
  }

  wallMs(): number {
    return Date.now();
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = setTimeout(callback, Math.min(Math.max(0, delayMs), MAX_DELAY_MS));
    return { cancel: () => clearTimeout(timer) };
  }

  afterPoll(callback: () => void): void {
    setImmediate(callback);
  }
}
