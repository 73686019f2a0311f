/**
 * A mutex per key. Tasks with the same key run one at a time in call order; tasks with different
 * keys run concurrently.
 */
export class KeyedMutex {
  readonly #pending = new Map<string, Promise<unknown>>();

  /**
   * Runs `task` after earlier tasks for the key and returns its result. A failed task does not
   * block later ones.
   */
  run<T>(key: string, task: () => Promise<T>): Promise<T> {
    const before = this.#pending.get(key) ?? Promise.resolve();
    const result = before.then(task, task);
    this.#pending.set(key, result);
    const clear = (): void => {
      if (this.#pending.get(key) === result) this.#pending.delete(key);
    };
    result.then(clear, clear);
    return result;
  }

  /** Whether a task for the key is running or queued. */
  has(key: string): boolean {
    return this.#pending.has(key);
  }

  /** Resolves once all currently running and queued tasks have settled. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#pending.values());
  }
}
