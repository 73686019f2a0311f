import { closeSync, openSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Clock } from "../../base/clock.ts";
import { PRIVATE_FILE_MODE } from "../../base/disk.ts";
import { FrameEncoder } from "../../intercept/ledger/frames.ts";
import { readFrames } from "./frame-reader.ts";
import type { RunEvent, RunFact } from "./run-events.ts";

/** A consumer of events, such as a check. It gets the same events during a run as from a saved timeline. */
export interface EventReader {
  read(event: RunEvent): void;
}

/** The end of a timeline to which the parts of a run append. */
export interface EventSink {
  append(fact: RunFact): void;
}

/** Appends the events of a run to a file, and passes each to the live readers. */
export class TimelineWriter implements EventSink {
  readonly #clock: Pick<Clock, "wallMs">;
  readonly #descriptor: number;
  readonly #encoder = new FrameEncoder();
  readonly #readers: EventReader[] = [];
  #isClosed = false;

  /** Replaces the file at `path`. Call `close` in the end. */
  constructor(path: string, clock: Pick<Clock, "wallMs">) {
    this.#clock = clock;
    this.#descriptor = openSync(path, "w", PRIVATE_FILE_MODE);
  }

  /** Adds a reader of the events from now on, and returns it. */
  follow<Reader extends EventReader>(reader: Reader): Reader {
    this.#readers.push(reader);
    return reader;
  }

  /** Writes the event before any reader can act on it. Events after `close` are discarded. */
  append(fact: RunFact): void {
    if (this.#isClosed) return;
    const event = { timeMs: this.#clock.wallMs(), ...fact };
    writeFileSync(this.#descriptor, this.#encoder.encode(event, []));
    for (const reader of this.#readers) reader.read(event);
  }

  close(): void {
    if (!this.#isClosed) closeSync(this.#descriptor);
    this.#isClosed = true;
  }
}

/** Returns the path of a run's events in the directory of its cluster. */
export function runEventsPathOf(dataDir: string): string {
  return join(dataDir, "run-events");
}

/** Yields the events that a `TimelineWriter` has written. Throws if the file is corrupt. */
export function* readRunEvents(path: string): Generator<RunEvent> {
  const sizeBytes = statSync(path).size;
  const file = { path, sizeBytes, minBytes: sizeBytes, mayBeTorn: true };
  const problems: string[] = [];
  // Only `TimelineWriter` writes the file, and each frame has a checksum.
  for (const { value } of readFrames(file, (each) => problems.push(each))) yield value as RunEvent;
  if (problems[0] !== undefined) throw new Error(`The timeline ${path} ${problems[0]}.`);
}
