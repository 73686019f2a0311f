/** The values of `holdfast.profile`. */
export const PROFILES = ["native", "kafka"] as const;

/**
 * How a broker behaves when nodes fail. `"native"` follows all durability rules. `"kafka"` turns
 * off those that Apache Kafka lacks and that a client can observe. DescribeConfigs reports the
 * profile as the broker config `holdfast.profile`, which Kafka itself does not have.
 */
export type Profile = (typeof PROFILES)[number];

/**
 * The profiles of a test cluster. `"durable"` is native brokers with `min.insync.replicas=2` and an
 * fsync of every write.
 */
export const CLUSTER_PROFILES = ["durable", "kafka"] as const;

/** The profile of a test cluster whose brokers have each value of `holdfast.profile`. */
export const CLUSTER_PROFILE_OF = { native: "durable", kafka: "kafka" } as const;
