import timers from "node:timers";
import { promisify } from "node:util";
import { delay, eventLoopTick, nextPoll, SystemClock } from "../../../base/clock.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { newId } from "../../../client/record-ids.ts";

export type Outcome = "in flight" | "acknowledged" | "failed";

/** Ends a chain of causes that has a cycle. */
const MAX_CAUSE_DEPTH = 5;

const clock = new SystemClock();

/** Calls a traffic's send function with new ids, and records the outcomes. */
export class Sender {
  readonly #sendFunction: (id: string) => unknown;
  readonly #closed: AbortSignal;
  /** The outcome of each send, in the order in which the sends began. */
  readonly outcomes: Outcome[] = [];
  /** The index of each id in `outcomes`. */
  readonly indexes = new Map<string, number>();
  readonly acknowledged: string[] = [];
  readonly failed: { readonly id: string; readonly error: unknown }[] = [];
  /** When each send has settled, by its index. */
  readonly settledMs: number[] = [];
  lastAckMs = -Infinity;
  /** Resumes `run` while it is at the max concurrency. */
  #onSettled: (() => void) | null = null;
  isStopped = false;
  /** Set if the send function cannot tell success from failure, or if fake timers have stopped the sends. */
  #misuse: ClusterError | null = null;

  constructor(send: (id: string) => unknown, closed: AbortSignal) {
    this.#sendFunction = send;
    this.#closed = closed;
  }

  /** Begins the sends. It never rejects. */
  async run(concurrency: number, intervalMs: number): Promise<void> {
    let nextSendMs = 0;
    for (;;) {
      this.#checkTimers();
      const waitMs = Math.max(0, nextSendMs - clock.nowMs());
      nextSendMs = clock.nowMs() + waitMs + intervalMs;
      // Always yield to the event loop, or a send that fails at once would starve it. A timer takes at least 1 ms.
      await (waitMs < 1 ? nextTick() : delay(clock, waitMs));
      if (this.hasEnded()) return;
      void this.#send();
      if (this.countInFlight() === concurrency)
        await new Promise<void>((resolve) => (this.#onSettled = resolve));
    }
  }

  /** Repeats `action` until the sends end. That does not keep the process alive. */
  everySecond(action: () => void): void {
    const tick = (): void => (this.hasEnded() ? timers.clearInterval(interval) : action());
    const interval = timers.setInterval(tick, 1_000).unref();
  }

  #checkTimers(): void {
    if (!areTimersFake()) return;
    this.#misuse ??= new ClusterError(
      "INVALID_STATE",
      "keepSending: the traffic needs real timers, but fake timers are on. Call vi.useRealTimers(), " +
        "jest.useRealTimers() or mock.timers.reset() before keepSending(), and keep real timers until stop() has resolved.",
    );
  }

  throwIfMisused(): void {
    this.#checkTimers();
    if (this.#misuse !== null) throw this.#misuse;
  }

  hasEnded(): boolean {
    return this.isStopped || this.#misuse !== null || this.#closed.aborted;
  }

  async #send(): Promise<void> {
    const id = newId();
    const index = this.outcomes.push("in flight") - 1;
    this.indexes.set(id, index);
    try {
      const result = this.#sendFunction(id) as Partial<PromiseLike<unknown>> | undefined;
      if (typeof result?.then === "function") {
        await (result as PromiseLike<unknown>);
        this.outcomes[index] = "acknowledged";
        this.acknowledged.push(id);
        this.lastAckMs = clock.nowMs();
      } else {
        this.#misuse = new ClusterError(
          "INVALID_ARGUMENT",
          "keepSending: the send function returned no promise. Return one that settles with the client's " +
            "result, as in (id) => producer.send({ topic, messages: [{ key: id, value: id }] }).",
        );
      }
    } catch (error) {
      this.outcomes[index] = "failed";
      this.failed.push({ id, error });
    }
    this.settledMs[index] = clock.nowMs();
    this.#onSettled?.();
  }

  countInFlight(): number {
    return this.outcomes.length - this.acknowledged.length - this.failed.length;
  }

  /** Returns the state of the sends, for the error of a wait. */
  describe(): string {
    const counts = `${this.acknowledged.length} acknowledged, ${this.failed.length} failed, ${this.countInFlight()} in flight`;
    const last = this.failed.at(-1);
    if (last === undefined) return `Sends so far: ${counts}.`;
    const error = describeError(last.error).replace(/\.$/, "");
    return `Sends so far: ${counts}. The last failed send had the id "${last.id}", and the error: ${error}.`;
  }
}

/** Returns an error's message and those of its causes. Some clients wrap the broker's error in a general one. */
function describeError(error: unknown, depth = 0): string {
  if (!(error instanceof Error) || depth === MAX_CAUSE_DEPTH) return messageOf(error);
  const cause: unknown = error instanceof AggregateError ? error.errors.at(-1) : error.cause;
  const causes = cause === undefined ? "" : describeError(cause, depth + 1);
  if (error.message === "") return causes;
  return error.message.includes(causes) ? error.message : `${error.message} Caused by: ${causes}`;
}

/** Yields to the event loop. Jest's jsdom environment removes the global `setImmediate`. */
function nextTick(): Promise<void> {
  return typeof setImmediate === "function" ? nextPoll(clock) : eventLoopTick();
}

/**
 * Whether a test runner's fake timers are on. Those of Vitest, Jest and Sinon give `setTimeout` a
 * `clock`. Those of `node:test` lack the real function's variant for `promisify()`.
 */
function areTimersFake(): boolean {
  return "clock" in setTimeout || !(promisify.custom in timers.setTimeout);
}
