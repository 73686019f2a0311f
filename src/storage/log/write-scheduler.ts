import type { Clock } from "../../base/clock.ts";

/** A log writer that has batches queued. */
export interface ScheduledWriter {
  writeQueued(): void;
}

/**
 * Runs the writers of many logs in one pass, so that a request for a thousand partitions costs one
 * callback, and their journal entries share one commit.
 */
export class WriteScheduler {
  readonly #clock: Pick<Clock, "afterPoll">;
  readonly #afterEvent: ScheduledWriter[] = [];
  readonly #afterTick: ScheduledWriter[] = [];

  constructor(clock: Pick<Clock, "afterPoll">) {
    this.#clock = clock;
  }

  /** Runs the writer once the current I/O event has been handled. */
  afterEvent(writer: ScheduledWriter): void {
    this.#afterEvent.push(writer);
    if (this.#afterEvent.length === 1) void Promise.resolve(this.#afterEvent).then(runAll);
  }

  /** Runs the writer once all I/O events of the current event loop tick have been handled. */
  afterTick(writer: ScheduledWriter): void {
    this.#afterTick.push(writer);
    if (this.#afterTick.length === 1) this.#clock.afterPoll(() => runAll(this.#afterTick));
  }
}

function runAll(writers: ScheduledWriter[]): void {
  for (const writer of writers.splice(0)) writer.writeQueued();
}
