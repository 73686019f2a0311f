import { ignore } from "../../../base/ignore.ts";

/** A readers-writer lock for trials: many run beside each other, or one runs alone. The latter goes first. */
export class TrialLock {
  /** The work that has the lock, and the exclusive work that waits for it. These promises never reject. */
  readonly #pending = new Set<Promise<void>>();
  /** The last of the exclusive work, until it has ended. */
  #exclusive: Promise<void> | null = null;
  #waitingCount = 0;

  /** Whether exclusive work is waiting, so that the trials in progress should end soon. */
  get isWanted(): boolean {
    return this.#waitingCount > 0;
  }

  run<Result>(isAlone: boolean, work: () => Promise<Result>): Promise<Result> {
    return isAlone ? this.#runAlone(work) : this.#runBeside(work);
  }

  async #runBeside<Result>(work: () => Promise<Result>): Promise<Result> {
    while (this.#exclusive !== null) await this.#exclusive;
    const result = work();
    void this.#track(result);
    return result;
  }

  #runAlone<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#waitingCount += 1;
    const result = Promise.all(this.#pending).then(() => {
      this.#waitingCount -= 1;
      return work();
    });
    this.#exclusive = this.#track(result);
    return result;
  }

  #track(work: Promise<unknown>): Promise<void> {
    const ended = work.then(ignore, ignore).finally(() => {
      this.#pending.delete(ended);
      if (this.#exclusive === ended) this.#exclusive = null;
    });
    this.#pending.add(ended);
    return ended;
  }
}
