import { closeSync, fstatSync, openSync, writeSync } from "node:fs";
import type { Logger } from "../../base/logger.ts";
import { SUPERVISOR_CLIENT_ID } from "../call.ts";
import { FrameEncoder } from "./frames.ts";
import type { LedgerHost, LedgerOptions, LedgerSizes, StoredEvent } from "./host.ts";
import type { MetadataChange } from "./metadata-changes.ts";

/**
 * Returns the time of the machine's monotonic clock, in ms. All processes share its origin, so unlike
 * the wall clock it orders their events to the microsecond and never jumps.
 */
export function machineTimeMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1e3 + nanoseconds / 1e6;
}

export interface LedgerWriterDependencies {
  readonly logger: Logger;
  /** Called once, when the first entry is lost. `reason` is the end of a sentence. */
  readonly onFailure: (reason: string) => void;
  /** Replaces the machine's clock, in a simulation. */
  readonly nowMs?: (() => number) | undefined;
}

/**
 * The ledger of one process: a file of events and a file of metadata changes. They are written with
 * write(2) and never fsynced, because they need to survive the process and not the machine.
 */
export class LedgerWriter implements LedgerHost {
  readonly exemptClientId = SUPERVISOR_CLIENT_ID;
  readonly processId: number;
  readonly #dependencies: LedgerWriterDependencies;
  readonly #clockOffsetMs: number;
  readonly #events: FrameAppender;
  readonly #metadata: FrameAppender;
  #hasFailed = false;

  constructor(dependencies: LedgerWriterDependencies, options: LedgerOptions) {
    this.#dependencies = dependencies;
    this.processId = options.processId;
    this.#clockOffsetMs = options.clockOffsetMs;
    const onError = (error: unknown): void => this.fail(error);
    this.#events = new FrameAppender(options.eventsPath, options.maxEventBytes, onError);
    this.#metadata = new FrameAppender(options.metadataPath, Infinity, onError);
  }

  get sizes(): LedgerSizes {
    return { eventBytes: this.#events.sizeBytes, metadataBytes: this.#metadata.sizeBytes };
  }

  nowMs(): number {
    return this.#dependencies.nowMs?.() ?? machineTimeMs() + this.#clockOffsetMs;
  }

  writeEvent(event: StoredEvent, payload: readonly Buffer[] = []): void {
    this.#events.append(event, payload);
  }

  writeMetadata(change: MetadataChange): void {
    this.#metadata.append(change, []);
  }

  /** Closes the files, for a host that outlives its ledger. Later entries are discarded. */
  close(): void {
    this.#events.close();
    this.#metadata.close();
  }

  fail(error: unknown): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    const { logger, onFailure } = this.#dependencies;
    logger.warn(
      { error },
      "Failed to write the ledger; an audit of this cluster will be incomplete",
    );
    onFailure(error instanceof Error ? error.message : String(error));
  }
}

/** Appends to an existing file. It takes no frame after a failure, which may have torn one. */
export class FrameAppender {
  /** The size of the complete frames, or 0 before the first write. */
  sizeBytes = 0;
  readonly #path: string;
  readonly #maxBytes: number;
  readonly #onError: (error: unknown) => void;
  readonly #encoder = new FrameEncoder();
  #descriptor: number | null = null;
  #isWritable = true;

  constructor(path: string, maxBytes: number, onError: (error: unknown) => void) {
    this.#path = path;
    this.#maxBytes = maxBytes;
    this.#onError = onError;
  }

  append(value: object, payload: readonly Buffer[]): void {
    if (!this.#isWritable) return;
    try {
      this.#write(this.#encoder.encode(value, payload));
    } catch (error) {
      this.#isWritable = false;
      this.#onError(error);
    }
  }

  close(): void {
    this.#isWritable = false;
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
  }

  #write(frame: Buffer): void {
    if (this.#descriptor === null) {
      this.#descriptor = openSync(this.#path, "r+");
      this.sizeBytes = fstatSync(this.#descriptor).size;
    }
    if (this.sizeBytes + frame.length > this.#maxBytes) {
      throw new Error("it reached its size limit, which the option ledger.maxBytes raises");
    }
    // With explicit positions, a file that another program truncates gets a hole that the reader notices.
    for (let done = 0; done < frame.length;) {
      done += writeSync(this.#descriptor, frame, done, frame.length - done, this.sizeBytes + done);
    }
    this.sizeBytes += frame.length;
  }
}
