import { Mailbox, MailboxClosedError } from "../base/mailbox.ts";

/** What changes partitions, one thing at a time for each of them, in the order of the calls. */
export class PartitionChanges {
  /** One per partition that is changing. */
  readonly #changes = new Map<string, { readonly mailbox: Mailbox; pendingCount: number }>();
  #isClosed = false;

  /** Resolves or rejects as the task does; rejects with MailboxClosedError after `close`. */
  async run<T>(topic: string, partitionIndex: number, task: () => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new MailboxClosedError("the replica manager is closed");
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

  /** Whether a change of the partition is under way. */
  has(topic: string, partitionIndex: number): boolean {
    return this.#changes.has(`${topic}-${partitionIndex}`);
  }

  /** Takes no more; resolves when nothing is under way. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#changes.values()].map(({ mailbox }) => mailbox.close()));
  }
}
