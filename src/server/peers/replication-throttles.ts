import type { Clock } from "../../base/clock.ts";
import { Throttle, type ThrottledPartition } from "../../replica/stream/throttle.ts";
import { CopyThrottle } from "../../storage/manager/copy-throttle.ts";
import type { BrokerConfig } from "../config/keys.ts";
import { type ConfigImage, type MetadataImage, topicOverrides } from "../metadata/image.ts";

/**
 * The leader-side and follower-side replication quotas, which kafka-reassign-partitions sets with
 * `--throttle` (KIP-73).
 */
export interface ReplicationThrottles {
  readonly leader: Throttle;
  readonly follower: Throttle;
}

type Side = keyof ReplicationThrottles;

/**
 * Creates the replication throttles. They read `image` and `config` on each use, so dynamic changes
 * apply immediately.
 */
export function replicationThrottles(
  clock: Pick<Clock, "nowMs">,
  image: () => MetadataImage,
  config: BrokerConfig,
): ReplicationThrottles {
  const throttle = (side: Side): Throttle =>
    new Throttle(clock, {
      bytesPerSecond: () => config[`${side}.replication.throttled.rate`].value,
      isThrottled: throttledReplicas(side, config["node.id"], image),
    });
  return { leader: throttle("leader"), follower: throttle("follower") };
}

/** Creates the throttle for moving replicas between this broker's log directories (KIP-113). */
export function logDirMoveThrottle(clock: Clock, config: BrokerConfig): CopyThrottle {
  return new CopyThrottle(
    clock,
    () => config["replica.alter.log.dirs.io.max.bytes.per.second"].value,
  );
}

/**
 * Returns a predicate for whether a topic's throttled replicas config (`*` or `partition:broker`
 * pairs) includes this node's replica.
 */
function throttledReplicas(
  side: Side,
  nodeId: number,
  image: () => MetadataImage,
): (partition: ThrottledPartition) => boolean {
  // Cache the parsed list: it may hold thousands of pairs and is checked for every message.
  const known = new WeakMap<ConfigImage, ReadonlySet<string>>();
  return ({ topicId, partitionIndex }) => {
    const topic = image().topicsById.get(topicId);
    if (topic === undefined) return false;
    const overrides = topicOverrides(image(), topic.name);
    let listed = known.get(overrides);
    if (listed === undefined) {
      const text = overrides.get(`${side}.replication.throttled.replicas`) ?? "";
      listed = new Set(text.split(",").map((item) => item.trim()));
      known.set(overrides, listed);
    }
    return listed.has("*") || listed.has(`${partitionIndex}:${nodeId}`);
  };
}
