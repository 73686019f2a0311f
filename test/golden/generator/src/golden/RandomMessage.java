package golden;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.BinaryNode;
import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.DoubleNode;
import com.fasterxml.jackson.databind.node.IntNode;
import com.fasterxml.jackson.databind.node.LongNode;
import com.fasterxml.jackson.databind.node.NullNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import golden.Schema.Field;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;

/** Draws the content of a message from its schema, as JSON that Kafka's converter can read. */
final class RandomMessage {
  // A compact length is stored plus one, so its varint grows to two bytes at 127.
  private static final List<Integer> BOUNDARY_ARRAY_LENGTHS = List.of(0, 1, 2, 126, 127, 128);
  private static final List<Integer> BOUNDARY_STRING_LENGTHS = List.of(0, 1, 126, 127, 128, 249);
  private static final List<Integer> BOUNDARY_BYTES_LENGTHS = List.of(0, 1, 126, 127, 128, 300);

  private static final Map<String, List<Integer>> BOUNDARY_INTEGERS =
      Map.of(
          "int8", List.of(-128, 127, -1, 0, 1),
          "int16", List.of(-32768, 32767, -1, 0, 1, 255, 256),
          "uint16", List.of(0, 1, 32767, 32768, 65535),
          "int32", List.of(Integer.MIN_VALUE, Integer.MAX_VALUE, -1, 0, 1, 65536, 0x01020304));
  // JavaScript's numbers are exact up to 2^53 - 1.
  private static final List<Long> BOUNDARY_INT64S =
      List.of(
          Long.MIN_VALUE, Long.MAX_VALUE, -1L, 0L, 1L,
          (1L << 53) - 1, (1L << 53) + 1, 0x0102030405060708L);
  private static final List<Long> BOUNDARY_UINT32S =
      List.of(0L, 1L, 0x7fffffffL, 0x80000000L, 0xffffffffL);
  private static final List<Double> BOUNDARY_FLOAT64S =
      List.of(0.0, -0.0, 1.5, -1.0 / 3, Double.MAX_VALUE, Double.MIN_VALUE, 1e300);

  private static final List<String> ALPHANUMERIC_CHARACTERS =
      List.of("abcdefghijklmnopqrstuvwxyz0123456789".split(""));
  /** Characters of each length in UTF-8, and some that a decoder might drop or replace. */
  private static final List<String> UNICODE_CHARACTERS =
      List.of(
          "é", "ß", "λ", "Ж", "中", "文", "한", "€", "\u2028", "😀", "𝒳", "🧪",
          "a", "Z", "_", "-", ".", " ", "\"", "\\", "\0", "\t", "\ufeff", "\uffff");
  private static final Map<String, String> PREFIXES_BY_ENTITY_TYPE =
      Map.of("topicName", "topic-", "groupId", "group-", "transactionalId", "txn-");

  private final Random random;
  private final Variant variant;
  private final int version;
  private final boolean isBoundary;

  private RandomMessage(Random random, Variant variant, int version) {
    this.random = random;
    this.variant = variant;
    this.version = version;
    isBoundary = variant.hasBoundaryValues();
  }

  static ObjectNode draw(Schema schema, int version, Variant variant, Random random) {
    return new RandomMessage(random, variant, version).struct(schema.fields(), 0);
  }

  /** {@code depth} is the number of structs around this one. */
  private ObjectNode struct(List<Field> fields, int depth) {
    ObjectNode struct = Json.object();
    for (Field field : fields) {
      if (isPresent(field)) struct.set(field.name(), value(field, depth));
    }
    return struct;
  }

  private boolean isPresent(Field field) {
    if (!field.taggedVersions().contains(version)) return field.versions().contains(version);
    return variant != Variant.MIXED || random.nextInt(3) > 0;
  }

  private boolean isNull(Field field) {
    if (!field.nullableVersions().contains(version)) return false;
    return variant == Variant.NULLS || (variant == Variant.MIXED && random.nextInt(2) == 0);
  }

  private JsonNode value(Field field, int depth) {
    if (isNull(field)) return NullNode.instance;
    if (!field.isArray()) return element(field, depth, false);
    ArrayNode array = Json.array();
    int length = arrayLength(field, depth);
    for (int index = 0; index < length; index++) array.add(element(field, depth, length > 5));
    return array;
  }

  private int arrayLength(Field field, int depth) {
    if (variant == Variant.EMPTY) {
      // A top-level array sometimes keeps its structs, so that their fields are tested empty too.
      boolean keepsStructs = depth == 0 && field.isStruct() && random.nextInt(3) == 0;
      if (!keepsStructs) return 0;
    }
    if (variant == Variant.MIXED) return random.nextInt(3);
    if (isBoundary && !field.isStruct() && depth <= 2) return pick(BOUNDARY_ARRAY_LENGTHS);
    int length = 1 + random.nextInt(depth == 0 ? 3 : 2);
    // Structs with boundary values are large, so an array has at most two.
    return isBoundary && field.isStruct() ? 1 + random.nextInt(2) : length;
  }

  private JsonNode element(Field field, int depth, boolean isInLongArray) {
    if (field.isStruct()) return struct(field.fields(), depth + 1);
    return switch (field.type()) {
      case "bool" -> BooleanNode.valueOf(random.nextBoolean());
      case "int8", "int16", "uint16", "int32" -> IntNode.valueOf(integer(field.type()));
      case "uint32" -> LongNode.valueOf(uint32());
      case "int64" -> LongNode.valueOf(int64());
      case "float64" -> DoubleNode.valueOf(float64());
      case "uuid" -> TextNode.valueOf(uuid().toString());
      case "string" -> TextNode.valueOf(string(field, isInLongArray));
      case "bytes" -> BinaryNode.valueOf(bytes());
      case "records" -> BinaryNode.valueOf(records());
      default -> throw new IllegalArgumentException("Unknown field type " + field.type());
    };
  }

  private int integer(String type) {
    if (isBoundary) return pick(BOUNDARY_INTEGERS.get(type));
    return switch (type) {
      case "int8" -> random.nextInt(100);
      case "int16" -> random.nextInt(120);
      case "uint16" -> 1024 + random.nextInt(60_000);
      default -> random.nextInt(random.nextBoolean() ? 100 : 2_000_000_000);
    };
  }

  private long uint32() {
    return isBoundary ? pick(BOUNDARY_UINT32S) : random.nextInt(1 << 30);
  }

  private long int64() {
    return isBoundary ? pick(BOUNDARY_INT64S) : random.nextLong() >>> (2 + random.nextInt(50));
  }

  private double float64() {
    return isBoundary ? pick(BOUNDARY_FLOAT64S) : random.nextInt(100_000) / 8.0;
  }

  private Uuid uuid() {
    if (variant == Variant.EMPTY) return Uuid.ZERO_UUID;
    if (isBoundary && random.nextInt(3) == 0) {
      return random.nextBoolean() ? new Uuid(-1, -1) : Uuid.ONE_UUID;
    }
    return new Uuid(random.nextLong(), random.nextLong());
  }

  private String string(Field field, boolean isInLongArray) {
    if (variant == Variant.EMPTY) return "";
    if (variant == Variant.UNICODE) return text(UNICODE_CHARACTERS, 1 + random.nextInt(8));
    if (isBoundary && !isInLongArray) {
      return text(ALPHANUMERIC_CHARACTERS, pick(BOUNDARY_STRING_LENGTHS));
    }
    String prefix = PREFIXES_BY_ENTITY_TYPE.getOrDefault(field.entityType(), "");
    return prefix + text(ALPHANUMERIC_CHARACTERS, 1 + random.nextInt(8));
  }

  private String text(List<String> characters, int length) {
    StringBuilder text = new StringBuilder();
    for (int index = 0; index < length; index++) text.append(pick(characters));
    return text.toString();
  }

  private byte[] bytes() {
    if (variant == Variant.EMPTY) return new byte[0];
    return Bytes.random(random, isBoundary ? pick(BOUNDARY_BYTES_LENGTHS) : 1 + random.nextInt(24));
  }

  /** Returns a valid record batch. */
  private byte[] records() {
    if (variant == Variant.EMPTY) return new byte[0];
    SimpleRecord[] records = new SimpleRecord[1 + random.nextInt(2)];
    long timestamp = Batches.BASE_TIMESTAMP + random.nextInt(1_000_000);
    for (int index = 0; index < records.length; index++) records[index] = record(timestamp + index);
    long baseOffset = isBoundary ? 1L << 32 : random.nextInt(1000);
    if (random.nextBoolean()) {
      return Batches.bytesOf(MemoryRecords.withRecords(baseOffset, Compression.NONE, 3, records));
    }
    long producerId = 7 + random.nextInt(1000);
    short producerEpoch = (short) random.nextInt(5);
    int baseSequence = random.nextInt(100);
    return Batches.bytesOf(
        MemoryRecords.withIdempotentRecords(
            baseOffset, Compression.NONE, producerId, producerEpoch, baseSequence, 2, records));
  }

  private SimpleRecord record(long timestamp) {
    Header[] headers = random.nextBoolean() ? new Header[0] : new Header[] {header()};
    byte[] key = random.nextInt(3) == 0 ? null : Bytes.random(random, random.nextInt(6));
    byte[] value = random.nextInt(4) == 0 ? null : Bytes.random(random, random.nextInt(12));
    return new SimpleRecord(timestamp, key, value, headers);
  }

  private Header header() {
    return new RecordHeader("h" + random.nextInt(10), Bytes.random(random, random.nextInt(4)));
  }

  private <T> T pick(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }
}
