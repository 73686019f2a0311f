package golden;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.StringJoiner;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/** Writes Kafka's tables of APIs, error codes and message schemas. */
final class Tables {
  private Tables() {}

  static void write(Path directory) throws Exception {
    writeRows(directory.resolve("apis.json"), apis());
    writeRows(directory.resolve("errors.json"), errors());
    try (OutputStream output = VectorFile.openGzip(directory.resolve("schemas.json.gz"))) {
      output.write(Json.MAPPER.writeValueAsBytes(schemas()));
    }
  }

  private static ArrayNode apis() {
    ArrayNode rows = Json.array();
    for (ApiKeys api : ApiKeys.values()) {
      ObjectNode row = rows.addObject().put("key", api.id).put("api", api.name);
      if (api.hasValidVersion()) describe(api, row);
      else row.put("removed", true);
    }
    return rows;
  }

  private static void describe(ApiKeys api, ObjectNode row) {
    ApiMessageType type = api.messageType;
    short min = type.lowestSupportedVersion();
    short max = type.highestSupportedVersion(true);
    row.put("min", min).put("max", max).put("maxStable", type.highestSupportedVersion(false));
    ArrayNode listeners = row.putArray("listeners");
    for (var listener : type.listeners()) listeners.add(listener.name().toLowerCase(Locale.ROOT));
    row.put("clusterAction", api.clusterAction).put("forwardable", api.forwardable);
    ArrayNode requestHeaders = row.putArray("requestHeader");
    ArrayNode responseHeaders = row.putArray("responseHeader");
    for (short version = min; version <= max; version++) {
      requestHeaders.add(type.requestHeaderVersion(version));
      responseHeaders.add(type.responseHeaderVersion(version));
    }
  }

  private static ArrayNode errors() {
    ArrayNode rows = Json.array();
    for (Errors error : Errors.values()) {
      rows.addObject()
          .put("code", error.code())
          .put("name", error.name())
          .put("retriable", error.exception() instanceof RetriableException)
          .put("message", error.message());
    }
    return rows;
  }

  /** Returns the schema of every message that has vectors, without its descriptions. */
  private static ObjectNode schemas() throws Exception {
    List<MessageType> types = new ArrayList<>();
    for (ApiKeys api : ApiKeys.values()) {
      if (!api.hasValidVersion()) continue;
      types.add(MessageType.load(api.name + "Request"));
      types.add(MessageType.load(api.name + "Response"));
    }
    for (String name : ApiVectors.HEADERS) types.add(MessageType.load(name));
    for (String name : EmbeddedMessageVectors.CONSUMER_PROTOCOL) types.add(MessageType.load(name));
    types.addAll(EmbeddedMessageVectors.internalRecords());

    ObjectNode schemas = Json.object();
    for (MessageType type : types) schemas.set(type.schema().name(), type.schema().json());
    removeDescriptions(schemas);
    return schemas;
  }

  private static void removeDescriptions(JsonNode json) {
    if (json instanceof ObjectNode object) object.remove("about");
    json.forEach(Tables::removeDescriptions);
  }

  /** Writes a JSON array with one row per line, which keeps its diffs short. */
  private static void writeRows(Path path, ArrayNode rows) throws IOException {
    StringJoiner text = new StringJoiner(",\n", "[\n", "\n]\n");
    for (JsonNode row : rows) text.add(row.toString());
    Files.writeString(path, text.toString());
  }
}
