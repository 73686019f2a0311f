/** Which accepted ids have been seen in any sink during the run, by index. */
export class Arrivals {
  count = 0;
  /** The index of the newest id that has arrived, or -1. */
  lastIndex = -1;
  /** The index of the oldest id that has not arrived. */
  firstPendingIndex = 0;
  #flags = new Uint8Array(1024);

  add(index: number): void {
    if (this.has(index)) return;
    if (index >= this.#flags.length) {
      const grown = new Uint8Array(2 * index);
      grown.set(this.#flags);
      this.#flags = grown;
    }
    this.#flags[index] = 1;
    this.count += 1;
    this.lastIndex = Math.max(this.lastIndex, index);
    while (this.has(this.firstPendingIndex)) this.firstPendingIndex += 1;
  }

  has(index: number): boolean {
    return this.#flags[index] === 1;
  }
}
