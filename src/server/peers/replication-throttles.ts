import type { Clock } from "../../base/clock.ts";
import { Throttle, type ThrottledPartition } from "../../replica/stream/throttle.ts";
import { CopyPace } from "../../storage/manager/copy-throttle.ts";
import type { BrokerConfig } from "../config/keys.ts";
import { type ConfigImage, type MetadataImage, topicOverrides } from "../metadata/image.ts";

/** How fast this node lets others catch up, and catches up itself: as kafka-reassign-partitions sets it (KIP-73). */
export interface ReplicationThrottles {
  readonly leader: Throttle;
  readonly follower: Throttle;
}

type Side = keyof ReplicationThrottles;

/** `image` and `config` are read at each use. */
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

/** How fast replicas move between log directories of this node (KIP-113). */
export function copyPaceOf(clock: Clock, config: BrokerConfig): CopyPace {
  return new CopyPace(clock, () => config["replica.alter.log.dirs.io.max.bytes.per.second"].value);
}

/** Whether the topic's list names this node's replica: `*`, or `partition:broker` pairs. */
function throttledReplicas(
  side: Side,
  nodeId: number,
  image: () => MetadataImage,
): (partition: ThrottledPartition) => boolean {
  // Thousands of pairs may be in one list, and it is asked for with every message.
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
