/**
 * A JUnit extension that starts a Kafka-compatible cluster, injects faults, and tells whether the
 * application under test has lost data. Start with {@link dev.holdfast.junit.HoldfastCluster}.
 */
package dev.holdfast.junit;
