package dev.holdfast.junit;

import java.time.Duration;
import java.util.Map;

/**
 * A sequence of faults that is known to lose or duplicate records. It waits for a request of the
 * application, aims at that request's partition or group, and restores the cluster afterwards.
 * Instances are immutable.
 *
 * @see ClusterControl#runDuring
 */
public final class Scenario {
  private final Map<String, Object> input;

  private Scenario(Map<String, Object> input) {
    this.input = input;
  }

  /**
   * Selects a built-in scenario. Those that control the application or its input need {@code
   * holdfast run}, and a cluster rejects them.
   *
   * @param name a name that {@code holdfast run --faults} takes, such as {@code lost-ack}, {@code
   *     unreplicated-tail} or {@code coordinator-failover}
   * @return the scenario, aimed at any topic and group
   */
  public static Scenario named(String name) {
    return new Scenario(Map.of("name", name));
  }

  /**
   * Aims only at the requests for one topic.
   *
   * @param topic the topic's name
   * @return a changed copy
   */
  public Scenario onTopic(String topic) {
    return new Scenario(Json.with(input, "topic", topic));
  }

  /**
   * Aims only at the requests of one consumer group.
   *
   * @param group the group's id
   * @return a changed copy
   */
  public Scenario onGroup(String group) {
    return new Scenario(Json.with(input, "group", group));
  }

  /**
   * Chooses the details, such as how long the leader takes writes before it crashes.
   *
   * @param seed the seed; 1 by default
   * @return a changed copy
   */
  public Scenario withSeed(long seed) {
    return new Scenario(Json.with(input, "seed", seed));
  }

  /**
   * Sets how long the scenario waits for a request.
   *
   * @param timeout the time limit; 30 seconds by default
   * @return a changed copy
   */
  public Scenario withTimeout(Duration timeout) {
    return new Scenario(Json.with(input, "timeoutMs", timeout.toMillis()));
  }

  /**
   * Sets how long a long outage lasts.
   *
   * @param outage the duration; 35 seconds by default
   * @return a changed copy
   */
  public Scenario withOutage(Duration outage) {
    return new Scenario(Json.with(input, "outageMs", outage.toMillis()));
  }

  Map<String, Object> input() {
    return input;
  }

  @Override
  public String toString() {
    return Json.get(input, "name");
  }
}
