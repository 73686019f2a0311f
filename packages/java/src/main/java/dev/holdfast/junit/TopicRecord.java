package dev.holdfast.junit;

import java.util.List;
import java.util.Map;

/**
 * A committed record, from {@link ClusterControl#readTopic}.
 *
 * @param partition the partition's index
 * @param offset the record's offset
 * @param key the key, or null
 * @param value the value; null for a tombstone
 * @param headers the headers in the producer's order; a key may occur more than once
 */
public record TopicRecord(
    int partition, long offset, String key, String value, List<Header> headers) {
  /**
   * A header of a record.
   *
   * @param key the key
   * @param value the value, or null
   */
  public record Header(String key, String value) {
    static Header of(Map<String, Object> json) {
      return new Header(Json.get(json, "key"), Json.get(json, "value"));
    }
  }

  static TopicRecord of(Map<String, Object> json) {
    List<Map<String, Object>> headers = Json.get(json, "headers");
    return new TopicRecord(
        Json.get(json, "partition"),
        Json.<Number>get(json, "offset").longValue(),
        Json.get(json, "key"),
        Json.get(json, "value"),
        headers.stream().map(Header::of).toList());
  }
}
