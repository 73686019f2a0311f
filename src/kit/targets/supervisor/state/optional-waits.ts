// The waits of a session, which end without an error when their time is up or the session is cancelled.
import { ClusterError } from "../../../../client/errors.ts";
import { sleep } from "../../../../client/wait.ts";

/** Settles like `waiting`, or resolves with undefined as soon as `signal` aborts. */
export function unlessAborted<T>(signal: AbortSignal, waiting: Promise<T>): Promise<T | undefined> {
  const settled = new AbortController();
  const aborting = sleep(Infinity, AbortSignal.any([signal, settled.signal]));
  return Promise.race([waiting, aborting.then(() => undefined)]).finally(() => settled.abort());
}

/** Settles like `waiting`, except that a timeout resolves with undefined. */
export async function unlessTimeout<T>(waiting: Promise<T>): Promise<T | undefined> {
  try {
    return await waiting;
  } catch (error) {
    if (error instanceof ClusterError && error.code === "TIMEOUT") return undefined;
    throw error;
  }
}
