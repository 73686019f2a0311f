/** Max number of flushes in flight among the logs that share the slots. */
export const MAX_FLUSHES = 32;

/** A log writer that waits for a slot. */
export interface SlotWaiter {
  /** Called when a slot is free. The writer takes it with `tryTake`, if it still needs one. */
  onSlotFree(): void;
}

/**
 * Limits the concurrent flushes in which the partitions of a log directory fsync their own files,
 * which include the leader epoch checkpoint. Thousands are due after a failover or a change of the
 * flush policy. The disk's queues are FIFO, so they would hold up the journal, and the metadata log
 * until the quorum loses its leader.
 */
export class FlushSlots {
  #freeCount = MAX_FLUSHES;
  readonly #waiters = new Set<SlotWaiter>();

  /** Takes a slot, or returns false and queues the writer unless it is already waiting. */
  tryTake(waiter: SlotWaiter): boolean {
    if (this.#freeCount === 0) {
      this.#waiters.add(waiter);
      return false;
    }
    this.#freeCount -= 1;
    return true;
  }

  /** Runs `task` once a slot is free, and frees the slot when it ends. */
  async run(task: () => Promise<void>): Promise<void> {
    await new Promise<void>((resolve) => {
      const waiter = {
        onSlotFree: (): void => {
          if (this.tryTake(waiter)) resolve();
        },
      };
      waiter.onSlotFree();
    });
    try {
      await task();
    } finally {
      this.release();
    }
  }

  /** Frees a slot, and offers it to the waiting writers in FIFO order. */
  release(): void {
    this.#freeCount += 1;
    for (const waiter of this.#waiters) {
      if (this.#freeCount === 0) return;
      this.#waiters.delete(waiter);
      waiter.onSlotFree();
    }
  }
}
