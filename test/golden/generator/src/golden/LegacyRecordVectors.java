package golden;

import static golden.Batches.record;
import static org.apache.kafka.common.record.internal.MemoryRecords.withRecords;
import static org.apache.kafka.common.record.internal.RecordBatch.MAGIC_VALUE_V0;
import static org.apache.kafka.common.record.internal.RecordBatch.MAGIC_VALUE_V1;

import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.internal.SimpleRecord;

/** Writes message sets of formats v0 and v1, which a broker must reject as Kafka 4 does. */
final class LegacyRecordVectors {
  /** The old formats do not support zstd. */
  private static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4");

  private LegacyRecordVectors() {}

  static void write(Path directory, Random random) throws Exception {
    long timestamp = Batches.drawTimestamp(random);
    try (var file = new VectorFile(directory, "records-legacy")) {
      for (byte magic : List.of(MAGIC_VALUE_V0, MAGIC_VALUE_V1)) {
        for (String codec : CODECS) {
          addCases(file, magic, Compression.of(codec).build(), timestamp, random);
        }
      }
    }
  }

  /** Format v0 has no timestamps, and ignores those of the records. */
  private static void addCases(
      VectorFile file, byte magic, Compression codec, long timestamp, Random random)
      throws Exception {
    String prefix = "v" + magic + "/" + codec.type().name + "/";
    SimpleRecord single = record(timestamp, "k", "v");
    file.add(BatchJson.vectorOf(prefix + "single", withRecords(magic, 3L, codec, single)));

    long baseOffset = 100 + random.nextInt(1000);
    SimpleRecord[] three = {
      record(timestamp, null, "v"), record(timestamp + 4, "k", null), record(timestamp - 4, "", "")
    };
    file.add(BatchJson.vectorOf(prefix + "three", withRecords(magic, baseOffset, codec, three)));

    if (magic == MAGIC_VALUE_V0) return;
    var options = new Batches.Options();
    options.magic = magic;
    options.baseOffset = 9;
    options.logAppendTime = timestamp + 777;
    SimpleRecord[] two = {record(timestamp, "a", "1"), record(timestamp + 1, "b", "2")};
    file.add(BatchJson.vectorOf(prefix + "log-append-time", options.build(codec, two)));
  }
}
