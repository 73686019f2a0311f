/**
 * A pool of at most two file descriptors for fsyncing one file, each used by one fsync at a time.
 *
 * Linux reports a writeback error only once per open file description (errseq_t). If two concurrent
 * fsyncs shared a description, one could miss the error and report success. A new description also
 * misses errors that were reported before it was opened. So overlapping fsyncs each use their own
 * description, and the second one is opened while no fsync is running.
 */
export class SyncDescriptors {
  /** All descriptors in the pool. The owner closes them when it closes the file. */
  readonly all: number[];

  readonly #idle: number[];
  readonly #waiting: ((descriptor: number) => void)[] = [];
  /**
   * Opens a second description of the file, or resolves to null if that is impossible. Called at
   * most once.
   */
  #reopen: (() => Promise<number | null>) | null;

  constructor(first: number, reopen: () => Promise<number | null>) {
    this.all = [first];
    this.#idle = [first];
    this.#reopen = reopen;
  }

  /** Borrows a descriptor, waiting in FIFO order if all are in use. */
  take(): Promise<number> {
    const descriptor = this.#idle.pop();
    if (descriptor !== undefined) return Promise.resolve(descriptor);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  giveBack(descriptor: number): void {
    // This is the only descriptor so far, so no fsync can run while the second one is being opened.
    if (this.#waiting.length > 0 && this.#reopen !== null)
      void this.#addOne(descriptor, this.#reopen);
    else this.#lend(descriptor);
  }

  async #addOne(descriptor: number, reopen: () => Promise<number | null>): Promise<void> {
    this.#reopen = null;
    const added = await reopen();
    this.#lend(descriptor);
    if (added === null) return;
    this.all.push(added);
    this.#lend(added);
  }

  #lend(descriptor: number): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#idle.push(descriptor);
    else next(descriptor);
  }
}
