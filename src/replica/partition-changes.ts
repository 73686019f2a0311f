import { Mailbox, MailboxClosedError } from "../base/mailbox.ts";

/** Serializes state changes per partition, in call order. */
export class PartitionChanges {
  /** One queue per partition that has a change queued or running. */
  readonly #changes = new Map<string, { readonly mailbox: Mailbox; pendingCount: number }>();
  #isClosed = false;

  /**
   * Runs the task after earlier changes to the partition. Rejects with MailboxClosedError after
   * `close`.
   */
  async run<T>(topic: string, partitionIndex: number, task: () => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new MailboxClosedError("The replica manager is closed");
    const key = `${topic}-${partitionIndex}`;
    let change = this.#changes.get(key);
    if (change === undefined) {
      change = { mailbox: new Mailbox(), pendingCount: 0 };
      this.#changes.set(key, change);
    }
    change.pendingCount += 1;
    try {
      return await change.mailbox.run(task);
    } finally {
      change.pendingCount -= 1;
      if (change.pendingCount === 0) this.#changes.delete(key);
    }
  }

  /** Whether a change to the partition is queued or running. */
  has(topic: string, partitionIndex: number): boolean {
    return this.#changes.has(`${topic}-${partitionIndex}`);
  }

  /** Stops accepting changes, and resolves when the pending ones have finished. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#changes.values()].map(({ mailbox }) => mailbox.close()));
  }
}
