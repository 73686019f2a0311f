import type { TopicIdPartition } from "./partition/log-ends.ts";

/** Callbacks that wait until this broker becomes a partition's leader, or updates its leadership. */
export class LeadershipWaiters {
  readonly #byPartition = new Map<string, Set<() => void>>();

  /** Calls `wake` once, at the partition's next `wakeAll`. Returns a function that cancels the wait. */
  add(partition: TopicIdPartition, wake: () => void): () => void {
    const key = keyOf(partition);
    const waiters = this.#byPartition.get(key) ?? new Set();
    this.#byPartition.set(key, waiters.add(wake));
    return () => {
      if (waiters.delete(wake) && waiters.size === 0) this.#byPartition.delete(key);
    };
  }

  wakeAll(partition: TopicIdPartition): void {
    const key = keyOf(partition);
    const waiters = this.#byPartition.get(key);
    if (waiters === undefined) return;
    this.#byPartition.delete(key);
    const woken = [...waiters];
    waiters.clear();
    for (const wake of woken) wake();
  }
}

function keyOf({ topicId, partitionIndex }: TopicIdPartition): string {
  return `${topicId}:${partitionIndex}`;
}
