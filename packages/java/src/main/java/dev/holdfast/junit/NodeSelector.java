package dev.holdfast.junit;

import java.util.Arrays;
import java.util.Map;

/** A node, named by its id or by the role that it has when an operation runs. */
public final class NodeSelector {
  private final Object value;

  private NodeSelector(Object value) {
    this.value = value;
  }

  /**
   * {@return the node with an id}
   *
   * @param id the node's id, counted from 1
   */
  public static NodeSelector node(int id) {
    return new NodeSelector(id);
  }

  /** {@return all nodes} */
  public static NodeSelector allNodes() {
    return new NodeSelector("all");
  }

  /** {@return the active controller} */
  public static NodeSelector controller() {
    return new NodeSelector("controller");
  }

  /**
   * {@return the leader of a partition}
   *
   * @param topic the topic's name
   * @param partition the partition's index
   */
  public static NodeSelector leaderOf(String topic, int partition) {
    return new NodeSelector("leader:" + topic + "/" + partition);
  }

  /**
   * {@return the coordinator of a consumer group}
   *
   * @param group the group's id
   */
  public static NodeSelector coordinatorOf(String group) {
    return new NodeSelector("coordinator:" + group);
  }

  /**
   * {@return the coordinator of a transactional producer}
   *
   * @param transactionalId the producer's {@code transactional.id}
   */
  public static NodeSelector transactionCoordinatorOf(String transactionalId) {
    return new NodeSelector("transaction-coordinator:" + transactionalId);
  }

  static Map<String, Object> inputOf(NodeSelector... nodes) {
    return Map.of("nodes", Arrays.stream(nodes).map(NodeSelector::value).toList());
  }

  Object value() {
    return value;
  }

  @Override
  public String toString() {
    return value.toString();
  }
}
