package golden;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.utils.internals.ByteUtils;
import org.apache.kafka.common.utils.internals.Crc32C;

/** Writes varints, varlongs, CRC-32C checksums and UUIDs. */
final class PrimitiveVectors {
  // These two lie on both sides of the values at which an encoding grows by a byte.
  private static final int[] BOUNDARY_INTS = {
    0, 1, -1, 2, 63, 64, -64, -65, 127, 128, 129, 255, 256, 8191, 8192, -8192, -8193, 16383, 16384,
    (1 << 20) - 1, 1 << 20, (1 << 21) - 1, 1 << 21, (1 << 27) - 1, 1 << 27, (1 << 28) - 1, 1 << 28,
    Integer.MAX_VALUE, Integer.MIN_VALUE
  };
  private static final long[] BOUNDARY_LONGS = {
    0, 1, -1, 63, 64, -64, -65, 8191, 8192, 1L << 31, (1L << 34) - 1, 1L << 34,
    (1L << 41) - 1, 1L << 41, 1L << 48, 1L << 55, (1L << 62) - 1, 1L << 62,
    (1L << 53) - 1, (1L << 53) + 1, Long.MAX_VALUE, Long.MIN_VALUE
  };

  private PrimitiveVectors() {}

  static void write(Path directory, Random random) throws IOException {
    try (var file = new VectorFile(directory, "primitives")) {
      for (int value : BOUNDARY_INTS) file.add(varint(value));
      for (int index = 0; index < 60; index++) {
        file.add(varint(random.nextInt() >> random.nextInt(31)));
      }

      for (long value : BOUNDARY_LONGS) file.add(varlong(value));
      for (int index = 0; index < 60; index++) {
        file.add(varlong(random.nextLong() >> random.nextInt(63)));
      }

      // The input for which catalogs of CRC algorithms give the check value.
      file.add(crc32c(Bytes.utf8("123456789")));
      for (int length = 1; length < 30; length++) file.add(crc32c(Bytes.random(random, length)));
      for (int index = 0; index < 30; index++) {
        file.add(crc32c(Bytes.random(random, random.nextInt(2000))));
      }

      for (Uuid id : List.of(Uuid.ZERO_UUID, Uuid.ONE_UUID, new Uuid(-1, -1))) file.add(uuid(id));
      for (int index = 0; index < 17; index++) {
        file.add(uuid(new Uuid(random.nextLong(), random.nextLong())));
      }
    }
  }

  private static ObjectNode varint(int value) {
    return Json.object()
        .put("type", "varint")
        .put("value", value)
        .put("zigzag", hexOf(buffer -> ByteUtils.writeVarint(value, buffer)))
        .put("unsigned", hexOf(buffer -> ByteUtils.writeUnsignedVarint(value, buffer)))
        .put("unsignedValue", Integer.toUnsignedLong(value));
  }

  private static ObjectNode varlong(long value) {
    return Json.object()
        .put("type", "varlong")
        .put("value", Json.int64(value))
        .put("zigzag", hexOf(buffer -> ByteUtils.writeVarlong(value, buffer)));
  }

  private static ObjectNode crc32c(byte[] bytes) {
    long crc = Crc32C.compute(bytes, 0, bytes.length);
    return Json.object().put("type", "crc32c").put("hex", Bytes.hex(bytes)).put("crc", crc);
  }

  private static ObjectNode uuid(Uuid id) {
    long high = id.getMostSignificantBits();
    long low = id.getLeastSignificantBits();
    String hex = hexOf(buffer -> buffer.putLong(high).putLong(low));
    return Json.object().put("type", "uuid").put("text", id.toString()).put("hex", hex);
  }

  /** Returns what {@code write} puts into an empty buffer, which is at most 16 bytes. */
  private static String hexOf(Consumer<ByteBuffer> write) {
    ByteBuffer buffer = ByteBuffer.allocate(16);
    write.accept(buffer);
    return Bytes.hex(Bytes.of(buffer.flip()));
  }
}
