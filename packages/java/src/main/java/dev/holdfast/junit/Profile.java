package dev.holdfast.junit;

/** The defaults of a cluster's broker configs. */
public enum Profile {
  /** Brokers fsync before they acknowledge, and fail over quickly. */
  DURABLE,
  /** As in Apache Kafka: brokers do not fsync, and a failover takes as long as there. */
  KAFKA
}
