package dev.holdfast.junit;

import java.util.List;
import java.util.Map;
import java.util.OptionalInt;

/**
 * The state of a partition.
 *
 * @param topic the topic's name
 * @param index the partition's index
 * @param leader the id of the leader; empty while the partition is offline
 * @param replicas the ids of all replicas
 * @param isr the ids of the in-sync replicas
 */
public record Partition(
    String topic, int index, OptionalInt leader, List<Integer> replicas, List<Integer> isr) {
  static Partition of(Map<String, Object> json) {
    Integer leader = Json.get(json, "leader");
    return new Partition(
        Json.get(json, "topic"),
        Json.get(json, "partition"),
        leader == null ? OptionalInt.empty() : OptionalInt.of(leader),
        List.copyOf(Json.<List<Integer>>get(json, "replicas")),
        List.copyOf(Json.<List<Integer>>get(json, "isr")));
  }
}
