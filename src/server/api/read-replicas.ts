import type { ReadableFollower } from "../../replica/partition/readable-partition.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { isReachableBy } from "../metadata/image-queries.ts";

/**
 * Picks a consumer's preferred read replica from a partition's followers (KIP-392). Returns its
 * broker id, or null to stay on the leader.
 */
export type ReplicaSelector = (followers: readonly ReadableFollower[]) => number | null;

/** A consumer's rack and listener, from which its preferred read replica is chosen. */
export interface ConsumerLocation {
  /** The consumer's `client.rack`; empty if it is not set. */
  readonly rackId: string;
  readonly listenerName: string;
}

/**
 * Implements Kafka's RackAwareReplicaSelector: picks the most caught-up follower that is in the
 * consumer's rack and reachable on its listener. Returns undefined if the consumer has no rack or
 * the leader is already in it.
 */
export function rackAwareSelector(
  { brokers }: MetadataImage,
  leaderId: number,
  { rackId, listenerName }: ConsumerLocation,
): ReplicaSelector | undefined {
  if (rackId === "" || brokers.get(leaderId)?.rack === rackId) return undefined;
  return (followers) => {
    let chosen: ReadableFollower | null = null;
    for (const follower of followers) {
      const broker = brokers.get(follower.brokerId);
      if (broker?.rack !== rackId || !isReachableBy(broker, listenerName)) continue;
      if (chosen === null || isAhead(follower, chosen)) chosen = follower;
    }
    return chosen?.brokerId ?? null;
  };
}

/**
 * Compares followers by replicated offset. Ties go to the higher broker id, as in Kafka, so that
 * every leader picks the same broker for a rack.
 */
function isAhead(follower: ReadableFollower, than: ReadableFollower): boolean {
  const difference = follower.receivedOffset - than.receivedOffset;
  return difference > 0 || (difference === 0 && follower.brokerId > than.brokerId);
}
