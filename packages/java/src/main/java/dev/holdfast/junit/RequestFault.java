package dev.holdfast.junit;

import java.time.Duration;
import java.util.Map;

/**
 * A fault that strikes the client requests that match a rule. Instances are immutable.
 *
 * <pre>{@code RequestFault.dropResponse("Produce").onTopic("orders").times(1)}</pre>
 *
 * @see ClusterControl#injectRequestFault
 */
public final class RequestFault {
  private final Map<String, Object> input;

  private RequestFault(Map<String, Object> input) {
    this.input = input;
  }

  /**
   * Closes the connection before the request takes effect.
   *
   * @param api the Kafka API, such as {@code Produce}
   * @return the fault
   */
  public static RequestFault dropRequest(String api) {
    return new RequestFault(Map.of("action", "drop-request", "api", api));
  }

  /**
   * Closes the connection after the request has taken effect, but before the response.
   *
   * @param api the Kafka API, such as {@code Produce}
   * @return the fault
   */
  public static RequestFault dropResponse(String api) {
    return new RequestFault(Map.of("action", "drop-response", "api", api));
  }

  /**
   * Delays the response of a request that has taken effect.
   *
   * @param api the Kafka API, such as {@code Produce}
   * @param delay the delay
   * @return the fault
   */
  public static RequestFault delayResponse(String api, Duration delay) {
    return new RequestFault(
        Map.of("action", "delay-response", "api", api, "delayMs", delay.toMillis()));
  }

  /**
   * Rejects the request before it takes effect.
   *
   * @param api the Kafka API, such as {@code Produce}
   * @param error the name of a Kafka error, such as {@code NOT_ENOUGH_REPLICAS}
   * @return the fault
   */
  public static RequestFault error(String api, String error) {
    return new RequestFault(Map.of("action", "error", "api", api, "error", error));
  }

  /**
   * Matches only the requests for one topic.
   *
   * @param topic the topic's name
   * @return a changed copy
   */
  public RequestFault onTopic(String topic) {
    return new RequestFault(Json.with(input, "topic", topic));
  }

  /**
   * Matches only the requests of one consumer group.
   *
   * @param group the group's id
   * @return a changed copy
   */
  public RequestFault onGroup(String group) {
    return new RequestFault(Json.with(input, "group", group));
  }

  /**
   * Limits how often the fault strikes.
   *
   * @param count the max number of hits; unlimited by default
   * @return a changed copy
   */
  public RequestFault times(int count) {
    return new RequestFault(Json.with(input, "times", count));
  }

  Map<String, Object> input() {
    return input;
  }

  @Override
  public String toString() {
    return input.toString();
  }
}
