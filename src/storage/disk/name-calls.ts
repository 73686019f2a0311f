import fs from "node:fs";
import type { Clock } from "../../base/clock.ts";
import type { Callback } from "./io-queues.ts";

type Done = (error: NodeJS.ErrnoException | null) => void;

/** The system calls that create, rename, open and close files. None of them transfers data. */
export interface NameCalls {
  open(path: string, flags: number, mode: number, done: Callback<number>): void;
  close(descriptor: number, done: Done): void;
  mkdir(path: string, done: Done): void;
  rename(from: string, to: string, done: Done): void;
}

/** Runs the calls on the thread pool, so that a disk that hangs does not block the event loop. */
export const POOLED_NAME_CALLS: NameCalls = fs;

/**
 * Runs the calls on the event loop. A round trip through the thread pool costs several times the CPU
 * of such a call, and the first write to a partition makes about twenty of them under the emulated
 * page cache. That cache already writes its own file synchronously.
 */
export function blockingNameCalls(clock: Pick<Clock, "afterPoll">): NameCalls {
  // Each call waits for pending input, so that a long series of them does not starve the network.
  const run = <T>(call: () => T, done: Callback<T>): void =>
    clock.afterPoll(() => {
      let result: T;
      try {
        result = call();
      } catch (error) {
        // As in `node:fs`, a callback that gets an error gets no result.
        (done as Done)(error as NodeJS.ErrnoException);
        return;
      }
      done(null, result);
    });
  return {
    open: (path, flags, mode, done) => run(() => fs.openSync(path, flags, mode), done),
    close: (descriptor, done) => run(() => fs.closeSync(descriptor), done),
    mkdir: (path, done) => run(() => fs.mkdirSync(path), done),
    rename: (from, to, done) => run(() => fs.renameSync(from, to), done),
  };
}
