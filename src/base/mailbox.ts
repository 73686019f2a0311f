import { ignore } from "./ignore.ts";

/** The rejection for a task that is submitted to a closed Mailbox. */
export class MailboxClosedError extends Error {
  override readonly name = "MailboxClosedError";
}

/**
 * A serial executor: runs tasks one at a time in FIFO order. It is the single writer of a partition
 * or coordinator shard (see "Asynchronous code" in docs/internals/conventions.md).
 * A task submitted to an idle mailbox starts before `run` returns.
 */
export class Mailbox {
  #tail: Promise<unknown> | null = null;
  #depth = 0;
  #isClosed = false;

  /** Number of tasks that are queued or running. */
  get depth(): number {
    return this.#depth;
  }

  /** Queues `task` and returns its result. A failed task does not block later ones. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(new MailboxClosedError("Mailbox is closed"));
    this.#depth += 1;
    const before = this.#tail;
    const result = before === null ? startNow(task) : before.then(task);
    const settled = result.then(ignore, ignore).then(() => {
      this.#depth -= 1;
      if (this.#tail === settled) this.#tail = null;
    });
    this.#tail = settled;
    return result;
  }

  /** Stops accepting tasks, and resolves once the queued ones have finished. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#tail;
  }
}

export function startNow<T>(task: () => T | Promise<T>): Promise<T> {
  return new Promise((resolve) => {
    resolve(task());
  });
}
