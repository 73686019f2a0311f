import { closeSync, openSync, writeFileSync } from "node:fs";
import { machineTimeMs } from "../intercept/ledger/files.ts";
import { FrameEncoder } from "../intercept/ledger/frames.ts";
import { RUN_FILE, TimelineFiles } from "./files.ts";
import type { RunEvent, RunFact } from "./run-events.ts";

/** A consumer of events, such as a check. It gets the same events during a run as from a saved timeline. */
export interface EventReader {
  read(event: RunEvent): void;
}

/** The end of a timeline to which the parts of a run append. */
export interface EventSink {
  append(fact: RunFact): void;
}

/** Appends the events of a run to its timeline, and passes each to the live readers. */
export class TimelineWriter implements EventSink {
  /** The time on the clock of the timeline, which the brokers and the supervisor share. */
  readonly nowMs: () => number;
  readonly #descriptor: number;
  readonly #encoder = new FrameEncoder();
  readonly #readers: EventReader[] = [];
  readonly #failure = new AbortController();
  #isClosed = false;

  /** Joins the timeline that a supervisor has begun in `directory`. Call `close` in the end. */
  constructor(directory: string, nowMs?: () => number) {
    const files = TimelineFiles.open(directory);
    this.nowMs = nowMs ?? (() => machineTimeMs() + files.clockOffsetMs);
    this.#descriptor = openSync(files.create(RUN_FILE), "a");
  }

  /** Aborts with the error of the first write that fails. The file ends there, so it must not be audited. */
  get failure(): AbortSignal {
    return this.#failure.signal;
  }

  /** Adds a reader of the events from now on, and returns it. */
  follow<Reader extends EventReader>(reader: Reader): Reader {
    this.#readers.push(reader);
    return reader;
  }

  /**
   * Writes the event before any reader can act on it. Events after `close` are discarded. A failed write does not
   * throw, because timers and the cleanup of a run append too.
   */
  append(fact: RunFact): void {
    if (this.#isClosed) return;
    const event = { timeMs: this.nowMs(), ...fact };
    const frame = this.#encoder.encode(event, []);
    try {
      if (!this.failure.aborted) writeFileSync(this.#descriptor, frame);
    } catch (error) {
      this.#failure.abort(error);
    }
    for (const reader of this.#readers) reader.read(event);
  }

  close(): void {
    if (!this.#isClosed) closeSync(this.#descriptor);
    this.#isClosed = true;
  }
}
