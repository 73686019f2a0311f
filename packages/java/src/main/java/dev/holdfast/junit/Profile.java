package dev.holdfast.junit;

/** The defaults of a cluster's broker configs. */
public enum Profile {
  /** Brokers fsync before they acknowledge, and fail over quickly. */
  DURABLE,
  /** Apache Kafka's defaults: brokers do not fsync, and a failover waits for Kafka's timeouts. */
  KAFKA
}
