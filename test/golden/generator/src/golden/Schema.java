package golden;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * The definition of a message, from a JSON file in Kafka's jars.
 *
 * @param type "request", "response", "header", "data", "coordinator-key" or "coordinator-value"
 * @param json the whole file
 */
record Schema(
    String name,
    String type,
    Versions validVersions,
    Versions flexibleVersions,
    List<Field> fields,
    JsonNode json) {

  /** A range of versions, including both ends. */
  record Versions(int min, int max) {
    /** Parses "3", "3-5", "3+" or "none". An absent property means "none". */
    static Versions parse(JsonNode property) {
      String text = property.asText("none").trim();
      if (text.equals("none")) return new Versions(0, -1);
      String[] ends = text.split("[-+]");
      int max = text.endsWith("+") ? Short.MAX_VALUE : Integer.parseInt(ends[ends.length - 1]);
      return new Versions(Integer.parseInt(ends[0]), max);
    }

    boolean contains(int version) {
      return min <= version && version <= max;
    }

    int[] all() {
      return IntStream.rangeClosed(min, max).toArray();
    }
  }

  /**
   * A field of a message or struct.
   *
   * @param name the name in JSON and in Java, which starts in lower case
   * @param type the type of the value or, for an array, of its elements
   * @param entityType what the value identifies, such as "topicName", or ""
   * @param fields the fields of the struct that {@code type} names, or null for a primitive type
   */
  record Field(
      String name,
      String type,
      boolean isArray,
      String entityType,
      Versions versions,
      Versions nullableVersions,
      Versions taggedVersions,
      List<Field> fields) {

    boolean isStruct() {
      return fields != null;
    }
  }

  static Schema load(String resource) throws IOException {
    try (InputStream input = Schema.class.getClassLoader().getResourceAsStream(resource)) {
      if (input == null) throw new FileNotFoundException("Kafka's jars have no " + resource);
      JsonNode json = Json.MAPPER.readTree(input);
      Map<String, JsonNode> commonStructs = new HashMap<>();
      for (JsonNode struct : json.path("commonStructs")) {
        commonStructs.put(struct.get("name").asText(), struct);
      }
      return new Schema(
          json.get("name").asText(),
          json.get("type").asText(),
          Versions.parse(json.path("validVersions")),
          Versions.parse(json.path("flexibleVersions")),
          fieldsOf(json, commonStructs),
          json);
    }
  }

  private static List<Field> fieldsOf(JsonNode struct, Map<String, JsonNode> commonStructs) {
    List<Field> fields = new ArrayList<>();
    for (JsonNode field : struct.path("fields")) fields.add(parseField(field, commonStructs));
    return fields;
  }

  private static Field parseField(JsonNode json, Map<String, JsonNode> commonStructs) {
    String name = json.get("name").asText();
    String declaredType = json.get("type").asText().trim();
    String type = declaredType.replace("[]", "");
    JsonNode struct = json.has("fields") ? json : commonStructs.get(type);
    return new Field(
        Character.toLowerCase(name.charAt(0)) + name.substring(1),
        type,
        declaredType.startsWith("[]"),
        json.path("entityType").asText(""),
        Versions.parse(json.path(json.has("versions") ? "versions" : "taggedVersions")),
        Versions.parse(json.path("nullableVersions")),
        Versions.parse(json.path("taggedVersions")),
        struct == null ? null : fieldsOf(struct, commonStructs));
  }
}
