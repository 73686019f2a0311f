/** The values of `holdfast.profile`. */
export const PROFILES = ["durable", "kafka"] as const;

/**
 * How a broker behaves when nodes fail. `"durable"` follows all durability rules. `"kafka"` turns
 * off those that Apache Kafka lacks and that a client can observe. DescribeConfigs reports the
 * profile as the broker config `holdfast.profile`, which Kafka itself does not have.
 */
export type Profile = (typeof PROFILES)[number];
