package golden;

import static golden.Batches.header;
import static org.apache.kafka.common.record.internal.MemoryRecords.withRecords;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.message.KRaftVersionRecord;
import org.apache.kafka.common.message.LeaderChangeMessage;
import org.apache.kafka.common.message.SnapshotFooterRecord;
import org.apache.kafka.common.message.SnapshotHeaderRecord;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.DefaultRecordBatch;
import org.apache.kafka.common.record.internal.EndTransactionMarker;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.MemoryRecordsBuilder;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.SimpleRecord;

/** Writes valid record batches of format v2. */
final class RecordVectors {
  private static final List<Compression> CODECS =
      List.of(
          Compression.NONE,
          Compression.gzip().build(),
          Compression.snappy().build(),
          Compression.lz4().build(),
          Compression.zstd().build());
  private static final int RANDOM_BATCH_COUNT = 60;

  // These three lie on both sides of the values at which a varint grows by a byte.
  private static final int[] OFFSET_DELTAS = {
    3, 4, 66, 67, 127, 128, 131, 8191, 8192, 8193, 1 << 20, 1 << 21
  };
  private static final long[] TIMESTAMP_DELTAS = {
    0, 1, -1, 63, 64, -64, -65, 8191, 8192, -8192, -8193,
    (1 << 20) - 1, 1 << 20, (1 << 27) - 1, 1 << 27, (1L << 34) - 1, 1L << 34
  };
  private static final int[] VALUE_SIZES = {0, 1, 62, 63, 64, 65, 127, 128, 8190, 8191, 8192};

  /** Offsets beyond the range of an int32, a uint32 and JavaScript's exact numbers. */
  private static final long[] BASE_OFFSETS = {
    0, 1, Integer.MAX_VALUE, 1L << 31, 1L << 32, (1L << 53) + 1, Long.MAX_VALUE - 10
  };
  /** The sequence number after 2^31 - 1 is 0. */
  private static final int[] BASE_SEQUENCES = {
    0, 1, Integer.MAX_VALUE - 2, Integer.MAX_VALUE - 1, Integer.MAX_VALUE
  };

  private final VectorFile file;
  private final Random random;
  private final long timestamp;
  /** A random word, which makes keys and values differ between seeds. */
  private final String word;

  private RecordVectors(VectorFile file, Random random) {
    this.file = file;
    this.random = random;
    timestamp = Batches.drawTimestamp(random);
    word = "u" + random.nextInt(10_000);
  }

  static void write(Path directory, Random random) throws Exception {
    try (var file = new VectorFile(directory, "records-v2")) {
      var vectors = new RecordVectors(file, random);
      for (Compression codec : CODECS) {
        vectors.addSmallBatches(codec);
        vectors.addBatchKinds(codec);
        vectors.addVarintBoundaries(codec);
        vectors.addLargeBatches(codec);
        vectors.add(codec, "no-timestamp", withRecords(codec, recordWithoutTimestamp()));
      }
      vectors.addCompressionLevels();
      vectors.addExtremeHeaderFields();
      vectors.addTransactionMarkers();
      vectors.addKRaftControlBatches();
      vectors.addCompactedBatches();
      vectors.addFetchedBatches();
      for (int index = 0; index < RANDOM_BATCH_COUNT; index++) {
        vectors.add("random/" + index, vectors.drawBatch());
      }
    }
  }

  private void addSmallBatches(Compression codec) throws Exception {
    add(codec, "single", withRecords(codec, record(0, "k" + word, "v" + word)));
    add(codec, "null-key", withRecords(codec, record(0, null, "v" + word)));
    add(codec, "tombstone", withRecords(codec, record(0, "k" + word, null)));
    add(codec, "null-both", withRecords(codec, record(0, null, null)));
    add(codec, "empty-both", withRecords(codec, record(0, "", "")));

    Header[] headers = {
      header("a", "1"), header("a", "2"), header("", ""), header("nul", null),
      header("ключ-" + word, "値")
    };
    add(codec, "headers", withRecords(codec, record(0, "k", "v", headers), record(1, "k2", "v2")));

    var options = startingAt(random.nextInt(1 << 30));
    options.leaderEpoch = random.nextInt(100);
    SimpleRecord[] records = {record(0, "a", "1"), record(5, "b", "22"), record(-7, "c", "333")};
    add(codec, "three", options.build(codec, records));
  }

  private void addBatchKinds(Compression codec) throws Exception {
    SimpleRecord first = record(0, "a", "1");

    var idempotent = drawProducer();
    idempotent.baseSequence = random.nextInt(1000);
    add(codec, "idempotent", idempotent.build(codec, first, record(1, null, "2")));

    var transactional = drawProducer();
    transactional.baseSequence = 0;
    transactional.isTransactional = true;
    add(codec, "transactional", transactional.build(codec, first, record(1, "b", "2")));

    var logAppendTime = startingAt(100 + random.nextInt(100));
    logAppendTime.logAppendTime = timestamp + 99_999;
    logAppendTime.leaderEpoch = 6;
    add(codec, "log-append-time", logAppendTime.build(codec, first, record(10, "b", null)));
  }

  private Batches.Options drawProducer() {
    var options = startingAt(random.nextInt(1000));
    options.producerId = 1000 + random.nextInt(1000);
    options.producerEpoch = (short) random.nextInt(10);
    options.leaderEpoch = 4;
    return options;
  }

  private void addVarintBoundaries(Compression codec) throws Exception {
    // As after compaction, the offsets have gaps, and no record has the base offset.
    long baseOffset = 1000;
    MemoryRecordsBuilder gaps = startingAt(baseOffset).builder(codec);
    for (int delta : OFFSET_DELTAS) {
      long offset = baseOffset + delta;
      gaps.appendWithOffset(offset, record(offset % 17, "k" + offset, "v"));
    }
    add(codec, "offset-gaps", gaps.build());

    MemoryRecordsBuilder deltas = startingAt(0).builder(codec);
    deltas.append(record(0, null, "base"));
    for (long delta : TIMESTAMP_DELTAS) deltas.append(record(delta, null, Long.toString(delta)));
    for (long delta : new long[] {-timestamp, 1L << 41, 1L << 48}) {
      deltas.append(record(delta, null, Long.toString(delta)));
    }
    add(codec, "timestamp-deltas", deltas.build());

    MemoryRecordsBuilder sizes = startingAt(5).builder(codec);
    for (int size : VALUE_SIZES) {
      sizes.append(timestamp, Bytes.random(random, Math.min(size, 200)), new byte[size]);
    }
    add(codec, "sizes", sizes.build());
  }

  private void addLargeBatches(Compression codec) throws Exception {
    MemoryRecordsBuilder many = startingAt(77).builder(codec);
    for (int index = 0; index < 150; index++) {
      Header[] headers = index % 50 == 0 ? new Header[] {header("i", "" + index)} : new Header[0];
      many.append(record(index * 3, "key-" + index % 7, "value-" + word + "-" + index, headers));
    }
    add(codec, "many", many.build());

    // These values exceed the block sizes of snappy (32 KiB) and lz4 (64 KiB).
    SimpleRecord text = record(0, "big", ("lorem ipsum " + word + " ").repeat(12_000));
    var zeros = new SimpleRecord(timestamp, Bytes.utf8("zeros"), new byte[70_000]);
    add(codec, "big-compressible", startingAt(0).build(codec, text, zeros));
    var noise = new SimpleRecord(timestamp, Bytes.utf8("noise"), Bytes.random(random, 70_001));
    add(codec, "big-incompressible", startingAt(0).build(codec, noise));
  }

  private void addCompressionLevels() throws Exception {
    for (int level : List.of(1, 9)) addLevel(Compression.gzip().level(level).build(), level);
    for (int level : List.of(1, 17)) addLevel(Compression.lz4().level(level).build(), level);
    for (int level : List.of(-5, 1, 19)) addLevel(Compression.zstd().level(level).build(), level);
  }

  private void addLevel(Compression codec, int level) throws Exception {
    add(codec, "level-" + level, withRecords(codec, record(0, "k", "abc".repeat(50))));
  }

  private void addExtremeHeaderFields() throws Exception {
    SimpleRecord first = record(0, "k", "v");
    SimpleRecord second = record(0, "k", "v2");
    for (long offset : BASE_OFFSETS) {
      add("base-offset/" + offset, withRecords(offset, Compression.NONE, 0, first, second));
    }
    for (int epoch : List.of(-1, 0, 5, Integer.MAX_VALUE)) {
      add("leader-epoch/" + epoch, withRecords(0L, Compression.NONE, epoch, first));
    }
    SimpleRecord[] records = {record(0, null, "a"), record(0, null, "b"), record(0, null, "c")};
    for (int sequence : BASE_SEQUENCES) {
      var options = startingAt(0);
      options.producerId = Long.MAX_VALUE;
      options.producerEpoch = Short.MAX_VALUE;
      options.baseSequence = sequence;
      options.leaderEpoch = 0;
      add("sequence/" + sequence, options.build(Compression.NONE, records));
    }
  }

  private void addTransactionMarkers() throws Exception {
    int leaderEpoch = 3;
    for (ControlRecordType type : List.of(ControlRecordType.COMMIT, ControlRecordType.ABORT)) {
      for (int coordinatorEpoch : List.of(0, 7 + random.nextInt(100), Integer.MAX_VALUE)) {
        long offset = 500 + random.nextInt(1000);
        long producerId = 4000 + random.nextInt(10);
        short producerEpoch = (short) random.nextInt(100);
        var marker = new EndTransactionMarker(type, coordinatorEpoch);
        add(
            "control/" + type.name().toLowerCase(Locale.ROOT) + "-" + coordinatorEpoch,
            MemoryRecords.withEndTransactionMarker(
                offset, timestamp, leaderEpoch, producerId, producerEpoch, marker));
      }
    }
  }

  private void addKRaftControlBatches() throws Exception {
    int epoch = 2;
    var leaderChange = new LeaderChangeMessage().setLeaderId(1);
    add(
        "control/leader-change",
        MemoryRecords.withLeaderChangeMessage(9, timestamp, epoch, newBuffer(), leaderChange));
    var header = new SnapshotHeaderRecord().setLastContainedLogTimestamp(timestamp);
    add(
        "control/snapshot-header",
        MemoryRecords.withSnapshotHeaderRecord(0, timestamp, epoch, newBuffer(), header));
    var footer = new SnapshotFooterRecord();
    add(
        "control/snapshot-footer",
        MemoryRecords.withSnapshotFooterRecord(4, timestamp, epoch, newBuffer(), footer));
    var version = new KRaftVersionRecord().setKRaftVersion((short) 1);
    add(
        "control/kraft-version",
        MemoryRecords.withKRaftVersionRecord(4, timestamp, epoch, newBuffer(), version));
  }

  private void addCompactedBatches() throws Exception {
    // The delete horizon takes the place of the base timestamp (KIP-534).
    var options = startingAt(40);
    options.leaderEpoch = 1;
    options.deleteHorizonMs = timestamp + 86_400_000;
    SimpleRecord[] tombstones = {record(0, "k", null), record(3, "k2", null)};
    add("delete-horizon", options.build(Compression.NONE, tombstones));

    // Compaction leaves an empty batch to keep a producer's last sequence number.
    ByteBuffer empty = newBuffer();
    DefaultRecordBatch.writeEmptyHeader(
        empty,
        RecordBatch.MAGIC_VALUE_V2,
        /* producerId= */ 33,
        /* producerEpoch= */ (short) 2,
        /* baseSequence= */ 10,
        /* baseOffset= */ 50,
        /* lastOffset= */ 57,
        /* partitionLeaderEpoch= */ 3,
        TimestampType.CREATE_TIME,
        timestamp,
        /* isTransactional= */ true,
        /* isControlRecord= */ false);
    add("empty-batch", MemoryRecords.readableRecords(empty.flip()));
  }

  /** Adds several batches in a row, whose last may be truncated, as in a Fetch response. */
  private void addFetchedBatches() throws Exception {
    for (int tailBytes : List.of(0, 1, 40, 70)) {
      var output = new ByteArrayOutputStream();
      long offset = random.nextInt(1000);
      for (Compression codec : CODECS) {
        SimpleRecord[] records = {record(0, "k", "v" + offset), record(0, "k", "w")};
        output.write(Batches.bytesOf(withRecords(offset, codec, 1, records)));
        offset += records.length;
      }
      MemoryRecords last = withRecords(offset, Compression.NONE, 1, record(0, "cut", "cut"));
      output.write(Batches.bytesOf(last), 0, tailBytes);
      ByteBuffer bytes = ByteBuffer.wrap(output.toByteArray());
      add("multi/cut-" + tailBytes, MemoryRecords.readableRecords(bytes));
    }
  }

  private MemoryRecords drawBatch() {
    Compression codec = CODECS.get(random.nextInt(CODECS.size()));
    var options = new Batches.Options();
    boolean isIdempotent = random.nextBoolean();
    options.isTransactional = isIdempotent && random.nextBoolean();
    boolean hasLogAppendTime = random.nextInt(4) == 0;
    options.baseOffset = random.nextLong() >>> (2 + random.nextInt(40));
    if (hasLogAppendTime) options.logAppendTime = timestamp + random.nextInt(1000);
    if (isIdempotent) {
      options.producerId = random.nextInt(1 << 20);
      options.producerEpoch = (short) random.nextInt(1 << 15);
      options.baseSequence = random.nextInt(Integer.MAX_VALUE);
    }
    options.leaderEpoch = random.nextInt(1 << 10);
    SimpleRecord[] records = new SimpleRecord[1 + random.nextInt(12)];
    for (int index = 0; index < records.length; index++) records[index] = drawRecord();
    return options.build(codec, records);
  }

  private SimpleRecord drawRecord() {
    Header[] headers = new Header[random.nextInt(4) == 0 ? random.nextInt(4) : 0];
    for (int index = 0; index < headers.length; index++) {
      headers[index] = new RecordHeader("h" + random.nextInt(5), drawNullableBytes(5, 20));
    }
    long time = timestamp + random.nextInt(2000) - 1000;
    return new SimpleRecord(time, drawNullableBytes(3, 40), drawNullableBytes(6, 300), headers);
  }

  private byte[] drawNullableBytes(int nullOneIn, int endLength) {
    return random.nextInt(nullOneIn) == 0 ? null : Bytes.random(random, random.nextInt(endLength));
  }

  private SimpleRecord record(long timestampDelta, String key, String value, Header... headers) {
    return Batches.record(timestamp + timestampDelta, key, value, headers);
  }

  private static SimpleRecord recordWithoutTimestamp() {
    return Batches.record(RecordBatch.NO_TIMESTAMP, null, "no timestamp");
  }

  private static Batches.Options startingAt(long baseOffset) {
    var options = new Batches.Options();
    options.baseOffset = baseOffset;
    return options;
  }

  private static ByteBuffer newBuffer() {
    return ByteBuffer.allocate(512);
  }

  private void add(Compression codec, String name, MemoryRecords records) throws Exception {
    add(codec.type().name + "/" + name, records);
  }

  private void add(String name, MemoryRecords records) throws Exception {
    file.add(BatchJson.vectorOf(name, records));
  }
}
