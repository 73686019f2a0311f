import { DiskError } from "../../base/disk.ts";
import { WriteStalls } from "./write-stalls.ts";

/** Max number of operations in flight per log directory. Fsyncs have their own limit. */
const MAX_OPERATIONS = 8;
const MAX_SYNCS = 4;

export type Callback<T> = (error: NodeJS.ErrnoException | null, result: T) => void;

/** A FIFO queue that limits how many disk calls are in flight. */
class IoQueue {
  readonly #limit: number;
  readonly #waiting: (() => void)[] = [];
  readonly #onCompleted: () => void;
  #inFlight = 0;

  constructor(limit: number, onCompleted: () => void) {
    this.#limit = limit;
    this.#onCompleted = onCompleted;
  }

  enter(start: () => void): void {
    if (this.#inFlight >= this.#limit) {
      this.#waiting.push(start);
      return;
    }
    this.#inFlight += 1;
    start();
  }

  leave(): void {
    this.#onCompleted();
    const next = this.#waiting.shift();
    if (next === undefined) this.#inFlight -= 1;
    else next();
  }
}

/** The I/O queues of one log directory: one for fsyncs, and one for all other operations. */
export class DirectoryQueues {
  readonly operations: IoQueue;
  readonly syncs: IoQueue;
  readonly writeStalls = new WriteStalls();

  /** `onCompleted` is called whenever a call of either queue has returned, with or without an error. */
  constructor(onCompleted: () => void) {
    this.operations = new IoQueue(MAX_OPERATIONS, onCompleted);
    this.syncs = new IoQueue(MAX_SYNCS, onCompleted);
  }

  async sync(
    operation: string,
    path: string,
    start: (done: (error: NodeJS.ErrnoException | null) => void) => void,
  ): Promise<void> {
    await runQueued<undefined>(this.syncs, operation, path, (done) =>
      start((error) => done(error, undefined)),
    );
  }
}

/** Runs one system call through the queue, retrying on EINTR. Rejects with DiskError. */
export function runQueued<T>(
  queue: IoQueue,
  operation: string,
  path: string,
  start: (done: Callback<T>) => void,
): Promise<T> {
  return new Promise((settle, reject) => {
    const attempt = (): void => {
      try {
        start((error, result) => {
          if (error?.code === "EINTR") {
            attempt();
            return;
          }
          queue.leave();
          if (error) reject(toDiskError(error, operation, path));
          else settle(result);
        });
      } catch (error) {
        // Node throws synchronously for invalid arguments, such as a NUL byte in a path.
        queue.leave();
        reject(toDiskError(error, operation, path));
      }
    };
    queue.enter(attempt);
  });
}

/** Returns the error's errno name, or EIO if it has none. */
export function codeOf(error: unknown): string {
  if (error instanceof Error && "code" in error && typeof error.code === "string") {
    return error.code;
  }
  return "EIO";
}

export function toDiskError(error: unknown, operation: string, path: string): DiskError {
  return new DiskError(codeOf(error), path, operation, { cause: error });
}
