package golden;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.apache.kafka.clients.producer.internals.BuiltInPartitioner;
import org.apache.kafka.common.utils.Utils;

/** Writes the partition of a record's key, and that of a group id or transactional id. */
final class PartitionerVectors {
  private static final List<Integer> PARTITION_COUNTS = List.of(1, 2, 3, 6, 7, 12, 50, 100, 1000);
  private static final List<String> FIXED_IDS =
      List.of(
          "",
          "a",
          "polygenelubricants", // Its hash code is -2^31, which has no absolute value.
          "my-group",
          "console-consumer-12345",
          "группа",
          "消费者组",
          "😀group",
          "txn-0",
          "connect-mm2");

  private PartitionerVectors() {}

  static void write(Path directory, Random random) throws IOException {
    try (var file = new VectorFile(directory, "murmur2")) {
      for (int index = 0; index < 400; index++) file.add(keyVector(drawKey(index, random)));
    }
    try (var file = new VectorFile(directory, "coordinator-hash")) {
      for (String id : FIXED_IDS) file.add(idVector(id));
      for (int index = FIXED_IDS.size(); index < 300; index++) file.add(idVector(drawId(random)));
    }
  }

  /** The first keys have every short length, the next are text, and the rest are random bytes. */
  private static byte[] drawKey(int index, Random random) {
    if (index < 40) return Bytes.random(random, index);
    if (index < 200) return Bytes.utf8("key-" + (index % 2 == 0 ? index : random.nextInt()));
    return Bytes.random(random, random.nextInt(100));
  }

  private static ObjectNode keyVector(byte[] key) {
    int hash = Utils.murmur2(key);
    ObjectNode vector = Json.object().put("keyHex", Bytes.hex(key));
    vector.put("murmur2", hash).put("positive", Utils.toPositive(hash));
    ObjectNode partitions = vector.putObject("partition");
    for (int count : PARTITION_COUNTS) {
      partitions.put(Integer.toString(count), BuiltInPartitioner.partitionForKey(key, count));
    }
    return vector;
  }

  /** Returns 1 to 30 printable ASCII characters. */
  private static String drawId(Random random) {
    char[] id = new char[1 + random.nextInt(30)];
    for (int index = 0; index < id.length; index++) id[index] = (char) ('!' + random.nextInt(94));
    return new String(id);
  }

  private static ObjectNode idVector(String id) {
    int absolute = Utils.abs(id.hashCode());
    ObjectNode vector = Json.object().put("id", id);
    vector.put("hashCode", id.hashCode()).put("abs", absolute);
    ObjectNode partitions = vector.putObject("partition");
    for (int count : PARTITION_COUNTS) partitions.put(Integer.toString(count), absolute % count);
    return vector;
  }
}
