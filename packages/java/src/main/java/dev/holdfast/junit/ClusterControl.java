package dev.holdfast.junit;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.function.Executable;

/**
 * The operations of a cluster's control API. Each method returns when its effect is in force, and
 * throws a {@link HoldfastException} with the API's error code if it fails. A wait gives up after
 * 30 seconds, and a start after 60, or 300 for Apache Kafka. For further operations and options,
 * use {@link #call}.
 */
public interface ClusterControl {
  /**
   * Calls any operation. {@code GET /openapi.json} on the control URL describes them all.
   *
   * @param operation the operation's name, such as {@code skew-clock}
   * @param input strings, numbers, booleans, and lists and maps of them
   * @return the operation's output, in the same types
   */
  Map<String, Object> call(String operation, Map<String, ?> input);

  /**
   * Aims a scenario at the requests that {@code traffic} causes, and waits until the scenario has
   * restored the cluster. An exception in {@code traffic} cancels the scenario, and is rethrown.
   *
   * @param scenario the faults to inject
   * @param traffic runs once, when no request can miss the scenario any more
   * @return what the scenario did, one sentence per step
   * @throws AssertionError if the scenario met no request or could not act, so nothing was tested
   */
  default List<String> runDuring(Scenario scenario, Executable traffic) {
    return ScenarioRun.start(this, scenario).runOnce(traffic);
  }

  /**
   * Like {@link #runDuring}, but repeats {@code traffic} until the scenario has ended. Use it for
   * steady traffic that meets the fault, the failover and the recovery.
   *
   * @param scenario the faults to inject
   * @param traffic one unit of work, which should wait for its result
   * @return what the scenario did, one sentence per step
   * @throws AssertionError if the scenario met no request or could not act, so nothing was tested
   */
  default List<String> repeatDuring(Scenario scenario, Executable traffic) {
    return ScenarioRun.start(this, scenario).repeat(traffic);
  }

  /**
   * Creates a topic, and waits until its partitions have leaders.
   *
   * @param topic the topic's name
   * @param partitions the number of partitions
   * @param config topic configs, such as {@code min.insync.replicas}
   */
  default void createTopic(String topic, int partitions, Map<String, ?> config) {
    call("create-topic", Map.of("topic", topic, "partitions", partitions, "config", config));
  }

  /**
   * Creates a topic on the given brokers, and waits until its partitions have leaders.
   *
   * @param topic the topic's name
   * @param partitions the number of partitions
   * @param replicas the node ids of each partition's replicas; the first is the leader
   * @param config topic configs, such as {@code min.insync.replicas}
   */
  default void createTopic(
      String topic, int partitions, List<Integer> replicas, Map<String, ?> config) {
    call(
        "create-topic",
        Map.of("topic", topic, "partitions", partitions, "replicas", replicas, "config", config));
  }

  /**
   * Sets configs of a group, which need not exist yet, and waits until the brokers have them.
   *
   * @param group the group's id
   * @param config group configs, such as {@code share.auto.offset.reset}
   */
  default void configureGroup(String group, Map<String, ?> config) {
    call("configure-group", Map.of("group", group, "config", config));
  }

  /**
   * Reads a topic as a {@code read_committed} consumer without a group, which neither the audit nor
   * a request fault sees. It waits for each partition's leader and open transactions, so it can
   * directly follow a kill or a commit.
   *
   * @param topic the topic's name
   * @return the records, ordered by partition and then by offset
   * @throws HoldfastException if the topic is unknown, a partition stays offline, a transaction
   *     stays open, the records exceed 64 MiB as JSON, or one is not UTF-8. For binary data, {@link
   *     #call} {@code read-topic} with the {@code encoding} {@code base64}.
   */
  default List<TopicRecord> readTopic(String topic) {
    List<Map<String, Object>> records =
        Json.get(call("read-topic", Map.of("topic", topic)), "records");
    return records.stream().map(TopicRecord::of).toList();
  }

  /**
   * {@return a topic's partitions, with their leaders and in-sync replicas}
   *
   * @param topic the topic's name
   */
  default List<Partition> partitionsOf(String topic) {
    List<Map<String, Object>> partitions = Json.get(call("status", Map.of()), "partitions");
    return partitions.stream()
        .map(Partition::of)
        .filter(each -> each.topic().equals(topic))
        .toList();
  }

  /**
   * Finds a node, and waits for an election if necessary.
   *
   * @param node the node
   * @return the node's id
   */
  default int findNode(NodeSelector node) {
    return Json.get(call("find-node", Map.of("node", node.value())), "id");
  }

  /** Waits until all nodes run, and every partition has a leader and a full ISR. */
  default void waitUntilHealthy() {
    call("wait-until-healthy", Map.of());
  }

  /**
   * Waits until a partition's ISR has exactly {@code size} members.
   *
   * @param topic the topic's name
   * @param partition the partition's index
   * @param size the number of in-sync replicas
   * @return the partition's state
   */
  default Partition waitForIsr(String topic, int partition, int size) {
    Map<String, ?> input = Map.of("topic", topic, "partition", partition, "size", size);
    return Partition.of(call("wait-for-isr", input));
  }

  /**
   * Waits until a node no longer leads a partition, which may then be offline.
   *
   * @param topic the topic's name
   * @param partition the partition's index
   * @param from the id of the old leader
   * @return the partition's state
   */
  default Partition waitForLeaderChange(String topic, int partition, int from) {
    Map<String, ?> input = Map.of("topic", topic, "partition", partition, "from", from);
    return Partition.of(call("wait-for-leader-change", input));
  }

  /**
   * Crashes nodes with SIGKILL. Written data survives, fsynced or not.
   *
   * @param nodes the nodes
   */
  default void kill(NodeSelector... nodes) {
    call("kill", NodeSelector.inputOf(nodes));
  }

  /**
   * Simulates a power loss. Data that was not fsynced is lost.
   *
   * @param nodes the nodes
   */
  default void powerOff(NodeSelector... nodes) {
    call("power-off", NodeSelector.inputOf(nodes));
  }

  /**
   * Freezes nodes with SIGSTOP, like a long GC pause.
   *
   * @param nodes the nodes
   */
  default void pause(NodeSelector... nodes) {
    call("pause", NodeSelector.inputOf(nodes));
  }

  /**
   * Resumes paused nodes.
   *
   * @param nodes the nodes
   */
  default void resume(NodeSelector... nodes) {
    call("resume", NodeSelector.inputOf(nodes));
  }

  /**
   * Shuts nodes down cleanly.
   *
   * @param nodes the nodes
   */
  default void stopNodes(NodeSelector... nodes) {
    call("stop", NodeSelector.inputOf(nodes));
  }

  /**
   * Starts nodes, and waits until they serve clients.
   *
   * @param nodes the nodes
   */
  default void startNodes(NodeSelector... nodes) {
    call("start", NodeSelector.inputOf(nodes));
  }

  /**
   * Shuts nodes down cleanly, then starts them.
   *
   * @param nodes the nodes
   */
  default void restartNodes(NodeSelector... nodes) {
    call("restart", NodeSelector.inputOf(nodes));
  }

  /**
   * Blocks the traffic between one node and all others. Clients still reach it.
   *
   * @param node the node
   */
  default void isolate(NodeSelector node) {
    call("isolate", Map.of("node", node.value()));
  }

  /** Removes all network partitions and delays between nodes. */
  default void heal() {
    call("heal", Map.of());
  }

  /**
   * Moves a partition's leadership to another in-sync replica.
   *
   * @param topic the topic's name
   * @param partition the partition's index
   * @return the id of the new leader
   */
  default int moveLeader(String topic, int partition) {
    return Json.get(call("move-leader", Map.of("topic", topic, "partition", partition)), "id");
  }

  /**
   * Makes a consumer group rebalance.
   *
   * @param group the group's id
   */
  default void rebalance(String group) {
    call("rebalance", Map.of("group", group));
  }

  /**
   * Fails, drops or delays the client requests that match a rule.
   *
   * @param fault the action and the rule
   * @return the fault's id
   */
  default int injectRequestFault(RequestFault fault) {
    return Json.get(call("inject-request-fault", fault.input()), "id");
  }

  /**
   * Waits until a fault has hit.
   *
   * @param faultId the result of {@link #injectRequestFault}
   * @return how often the fault has hit
   */
  default int waitForHit(int faultId) {
    return Json.get(call("wait-for-hit", Map.of("id", faultId)), "hits");
  }

  /**
   * Removes a fault.
   *
   * @param faultId the result of {@link #injectRequestFault}
   * @return how often the fault has hit
   */
  default int removeFault(int faultId) {
    return Json.get(call("remove-fault", Map.of("id", faultId)), "hits");
  }
}
