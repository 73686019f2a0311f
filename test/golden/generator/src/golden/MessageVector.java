package golden;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import golden.Schema.Field;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.types.RawTaggedField;

/**
 * One variant of one version of a message.
 *
 * @param properties what every message vector has: version, variant, json, unknown and hex
 */
record MessageVector(ApiMessage message, byte[] bytes, ObjectNode properties) {
  /** Returns a vector for each variant, except those whose bytes equal an earlier one's. */
  static List<MessageVector> generate(
      MessageType type, int version, Set<Variant> variants, Seed seed) {
    Map<String, MessageVector> distinct = new LinkedHashMap<>();
    for (Variant variant : variants) {
      if (variant.hasUnknownTags() && !type.schema().flexibleVersions().contains(version)) continue;
      String name = type.schema().name() + "/" + version + "/" + variant.label;
      try {
        MessageVector vector = generate(type, version, variant, seed.random(name));
        distinct.putIfAbsent(Bytes.hex(vector.bytes()), vector);
      } catch (ReflectiveOperationException | RuntimeException error) {
        throw new IllegalStateException("Failed to generate " + name, error);
      }
    }
    return List.copyOf(distinct.values());
  }

  private static MessageVector generate(
      MessageType type, int version, Variant variant, Random random)
      throws ReflectiveOperationException {
    JsonNode drawn = MissingNode.getInstance();
    ApiMessage message = type.create();
    if (variant != Variant.DEFAULT) {
      drawn = RandomMessage.draw(type.schema(), version, variant, random);
      message = type.fromJson(drawn, version);
    }
    ObjectNode properties = Json.object().put("version", version).put("variant", variant.label);
    JsonNode converted = type.toJson(message, version);
    properties.set("json", structJson(type.schema().fields(), converted, drawn));
    if (variant.hasUnknownTags()) {
      addUnknownTags(message, "", random, properties.putArray("unknown"));
    }

    byte[] bytes = MessageType.encode(message, version);
    ApiMessage decoded = type.decode(bytes, version);
    if (!decoded.equals(message)
        || !type.toJson(decoded, version).equals(converted)
        || !Arrays.equals(MessageType.encode(decoded, version), bytes)) {
      throw new IllegalStateException("Kafka does not decode the message that it has encoded");
    }
    return new MessageVector(message, bytes, properties.put("hex", Bytes.hex(bytes)));
  }

  /**
   * Returns the output of Kafka's JSON converter in the format of the vectors: each int64 is a
   * string, and record batches, which the converter leaves empty, have the bytes that were drawn.
   */
  private static ObjectNode structJson(List<Field> fields, JsonNode converted, JsonNode drawn) {
    ObjectNode struct = Json.object();
    for (Field field : fields) {
      String name = field.name();
      if (converted.has(name)) {
        struct.set(name, valueJson(field, converted.get(name), drawn.path(name)));
      }
    }
    return struct;
  }

  private static JsonNode valueJson(Field field, JsonNode converted, JsonNode drawn) {
    if (converted.isNull()) return converted;
    if (converted.isArray()) {
      ArrayNode array = Json.array();
      for (int index = 0; index < converted.size(); index++) {
        array.add(valueJson(field, converted.get(index), drawn.path(index)));
      }
      return array;
    }
    if (field.isStruct()) return structJson(field.fields(), converted, drawn);
    if (field.type().equals("int64")) return TextNode.valueOf(converted.asText());
    return field.type().equals("records") && !drawn.isMissingNode() ? drawn : converted;
  }

  /**
   * Adds unknown tagged fields to a struct, and recursively to the first struct of each of its
   * arrays. Lists them in {@code added}. The message itself has the path "".
   */
  private static void addUnknownTags(Message struct, String path, Random random, ArrayNode added)
      throws IllegalAccessException {
    // As varints, these take one, two and three bytes.
    int[] tags = {
      70 + random.nextInt(30), 130 + random.nextInt(1000), 20_000 + random.nextInt(1_000_000)
    };
    int count = path.isEmpty() ? tags.length : 1 + random.nextInt(2);
    for (int index = 0; index < count; index++) {
      // The size of the second field takes two bytes.
      byte[] data = Bytes.random(random, index == 1 ? 130 : random.nextInt(6));
      struct.unknownTaggedFields().add(new RawTaggedField(tags[index], data));
      added.addObject().put("path", path).put("tag", tags[index]).put("hex", Bytes.hex(data));
    }
    for (var member : struct.getClass().getDeclaredFields()) {
      if (Modifier.isStatic(member.getModifiers())) continue;
      member.setAccessible(true);
      if (member.get(struct) instanceof Collection<?> array
          && !array.isEmpty()
          && array.iterator().next() instanceof Message first) {
        String prefix = path.isEmpty() ? "" : path + ".";
        addUnknownTags(first, prefix + member.getName() + "[0]", random, added);
      }
    }
  }
}
