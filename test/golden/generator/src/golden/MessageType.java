package golden;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.ByteBuffer;
import java.util.Set;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.MessageUtil;

/**
 * A message's schema, and the two classes that Kafka generates from it. They are called by
 * reflection, because the JSON converters share no interface.
 */
record MessageType(Schema schema, Class<?> dataClass, Class<?> jsonConverter) {
  private static final Set<String> TYPES_WITH_DATA_SUFFIX = Set.of("request", "response", "header");

  /** Loads a message of kafka-clients, such as "FetchRequest". */
  static MessageType load(String name) throws Exception {
    return load("org.apache.kafka.common.message", "common/message", name);
  }

  static MessageType load(String javaPackage, String schemaFolder, String name) throws Exception {
    Schema schema = Schema.load(schemaFolder + "/" + name + ".json");
    String suffix = TYPES_WITH_DATA_SUFFIX.contains(schema.type()) ? "Data" : "";
    String className = javaPackage + "." + schema.name() + suffix;
    return new MessageType(
        schema, Class.forName(className), Class.forName(className + "JsonConverter"));
  }

  static byte[] encode(ApiMessage message, int version) {
    return Bytes.of(MessageUtil.toByteBufferAccessor(message, (short) version).buffer());
  }

  /** Returns a message whose fields all have their defaults. */
  ApiMessage create() throws ReflectiveOperationException {
    return (ApiMessage) dataClass.getConstructor().newInstance();
  }

  ApiMessage decode(byte[] bytes, int version) throws ReflectiveOperationException {
    ApiMessage message = create();
    ByteBuffer buffer = ByteBuffer.wrap(bytes);
    message.read(new ByteBufferAccessor(buffer), (short) version);
    if (buffer.hasRemaining()) {
      throw new IllegalStateException("Kafka left " + buffer.remaining() + " bytes unread");
    }
    return message;
  }

  ApiMessage fromJson(JsonNode json, int version) throws ReflectiveOperationException {
    var read = jsonConverter.getMethod("read", JsonNode.class, short.class);
    return (ApiMessage) read.invoke(null, json, (short) version);
  }

  JsonNode toJson(ApiMessage message, int version) throws ReflectiveOperationException {
    var write = jsonConverter.getMethod("write", dataClass, short.class);
    return (JsonNode) write.invoke(null, message, (short) version);
  }
}
