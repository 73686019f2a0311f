/** The rules for advancing the high watermark, as pure functions of the replicas' offsets. */

/** The replica counts needed to check min.insync.replicas. */
export interface IsrSizes {
  /** The size of the ISR as committed by the controller, excluding pending changes. */
  readonly committedIsrSize: number;
  readonly minInsyncReplicas: number;
  readonly replicationFactor: number;
}

/**
 * Returns the new high watermark: the min safe end offset over the ISR and pending ISR, leader
 * included. A record is committed only once all of them have it (rules `commit-on-full-isr` and
 * `flush-on-followers`, invariant `high-watermark-covers-pending-isr`).
 *
 * The result never decreases, and does not advance while the committed ISR is below min ISR (rule
 * `strict-min-isr`).
 */
export function nextHighWatermark(
  highWatermark: number,
  minSafeEndOffset: number,
  sizes: IsrSizes,
): number {
  if (!hasEnoughInsyncReplicas(sizes)) return highWatermark;
  return Math.max(highWatermark, minSafeEndOffset);
}

/** Whether the committed ISR is large enough to accept acks=all writes (rule `strict-min-isr`). */
export function hasEnoughInsyncReplicas(sizes: IsrSizes): boolean {
  return (
    sizes.committedIsrSize >=
    effectiveMinInsyncReplicas(sizes.minInsyncReplicas, sizes.replicationFactor)
  );
}

/** Whether the ISR would still satisfy min.insync.replicas after losing one member. */
export function hasSpareReplica(sizes: IsrSizes): boolean {
  return (
    sizes.committedIsrSize >
    effectiveMinInsyncReplicas(sizes.minInsyncReplicas, sizes.replicationFactor)
  );
}

/**
 * Returns min.insync.replicas capped at the replication factor (KIP-966, rule `strict-min-isr`).
 */
export function effectiveMinInsyncReplicas(
  minInsyncReplicas: number,
  replicationFactor: number,
): number {
  return Math.min(minInsyncReplicas, replicationFactor);
}
