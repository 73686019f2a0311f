import type { ReadableFollower } from "../../replica/partition/readable-partition.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { isReachableBy } from "../metadata/image-queries.ts";

/** Claimed by a tool that asks what just this replica has. */
export const DEBUGGING_REPLICA_ID = -2;

/** Which of a partition's followers a consumer is to read from instead of its leader; null: none (KIP-392). */
export type FollowerChoice = (followers: readonly ReadableFollower[]) => number | null;

/** A consumer, as it says who and where it is. */
export interface ConsumerPlace {
  /** client.rack; empty: it has not said. */
  readonly rackId: string;
  readonly listenerName: string;
}

/**
 * The choice of Kafka's RackAwareReplicaSelector: a follower in the consumer's rack that it can reach, the one
 * that is furthest. undefined: there is nothing to choose, as the leader is in that rack itself.
 */
export function rackAwareChoice(
  { brokers }: MetadataImage,
  leaderId: number,
  { rackId, listenerName }: ConsumerPlace,
): FollowerChoice | undefined {
  if (rackId === "" || brokers.get(leaderId)?.rack === rackId) return undefined;
  return (followers) => {
    let chosen: ReadableFollower | null = null;
    for (const follower of followers) {
      const broker = brokers.get(follower.brokerId);
      if (broker?.rack !== rackId || !isReachableBy(broker, listenerName)) continue;
      if (chosen === null || isFurther(follower, chosen)) chosen = follower;
    }
    return chosen?.brokerId ?? null;
  };
}

/** Of two that are as far the later id, as in Kafka: all leaders send a rack's consumers to the same one. */
function isFurther(follower: ReadableFollower, than: ReadableFollower): boolean {
  const difference = follower.receivedOffset - than.receivedOffset;
  return difference > 0 || (difference === 0 && follower.brokerId > than.brokerId);
}
