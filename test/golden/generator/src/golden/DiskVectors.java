package golden;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.File;
import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Random;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.AbortedTxn;
import org.apache.kafka.storage.internals.checkpoint.LeaderEpochCheckpointFile;
import org.apache.kafka.storage.internals.checkpoint.OffsetCheckpointFile;
import org.apache.kafka.storage.internals.log.EpochEntry;
import org.apache.kafka.storage.internals.log.LogDirFailureChannel;
import org.apache.kafka.storage.internals.log.LogFileUtils;
import org.apache.kafka.storage.internals.log.OffsetIndex;
import org.apache.kafka.storage.internals.log.ProducerStateEntry;
import org.apache.kafka.storage.internals.log.ProducerStateManager;
import org.apache.kafka.storage.internals.log.TimeIndex;
import org.apache.kafka.storage.internals.log.TransactionIndex;

/** Writes the indexes, checkpoints and snapshots that Kafka keeps beside its log segments. */
final class DiskVectors {
  private static final int ROUNDS = 4;
  private static final int MAX_INDEX_BYTES = 12 * 1024;

  private final VectorFile file;
  private final Random random;
  /** The temporary directory in which Kafka's classes create their files. */
  private final File logDirectory;

  private DiskVectors(VectorFile file, Random random, File logDirectory) {
    this.file = file;
    this.random = random;
    this.logDirectory = logDirectory;
  }

  static void write(Path directory, Random random) throws Exception {
    Path logDirectory = Files.createTempDirectory("holdfast-golden-");
    try (var file = new VectorFile(directory, "disk")) {
      var vectors = new DiskVectors(file, random, logDirectory.toFile());
      for (int round = 0; round < ROUNDS; round++) vectors.addRound(round);
    }
    Files.delete(logDirectory);
  }

  /** Adds a file of each kind. Those of round 0 have no entries. */
  private void addRound(int round) throws Exception {
    long baseOffset =
        switch (round) {
          case 0 -> 0;
          case 1 -> 1234;
          default -> 5_000_000_000L + random.nextInt(1000);
        };
    int indexEntryCount = round == 0 ? 0 : 1 + random.nextInt(12);
    addOffsetIndex(baseOffset, indexEntryCount);
    addTimeIndex(baseOffset, indexEntryCount);
    // Kafka creates a transaction index only with its first entry.
    if (indexEntryCount > 0) addTransactionIndex(baseOffset, indexEntryCount);
    addLeaderEpochCheckpoint(round);
    addOffsetCheckpoint(round);
    addProducerSnapshot(baseOffset, round);
  }

  private void addOffsetIndex(long baseOffset, int count) throws IOException {
    File path = LogFileUtils.offsetIndexFile(logDirectory, baseOffset);
    ArrayNode entries = Json.array();
    try (var index = new OffsetIndex(path, baseOffset, MAX_INDEX_BYTES)) {
      long offset = baseOffset;
      int position = 0;
      while (entries.size() < count) {
        offset += 1 + random.nextInt(500);
        position += 4096 + random.nextInt(5000);
        index.append(offset, position);
        entries.addObject().put("offset", Json.int64(offset)).put("position", position);
      }
      index.trimToValidSize();
    }
    add(newIndexVector("offset-index", path, baseOffset), entries, path);
  }

  private void addTimeIndex(long baseOffset, int count) throws IOException {
    File path = LogFileUtils.timeIndexFile(logDirectory, baseOffset);
    ArrayNode entries = Json.array();
    try (var index = new TimeIndex(path, baseOffset, MAX_INDEX_BYTES)) {
      long offset = baseOffset;
      long time = Batches.BASE_TIMESTAMP;
      while (entries.size() < count) {
        offset += 1 + random.nextInt(500);
        time += 1 + random.nextInt(100_000);
        index.maybeAppend(time, offset);
        entries.addObject().put("timestamp", Json.int64(time)).put("offset", Json.int64(offset));
      }
      index.trimToValidSize();
    }
    add(newIndexVector("time-index", path, baseOffset), entries, path);
  }

  private void addTransactionIndex(long baseOffset, int count) throws IOException {
    File path = LogFileUtils.transactionIndexFile(logDirectory, baseOffset);
    ArrayNode entries = Json.array();
    try (var index = new TransactionIndex(baseOffset, path)) {
      for (long offset = baseOffset; entries.size() < count; offset += 10) {
        AbortedTxn aborted =
            new AbortedTxn()
                .setProducerId(random.nextInt(1000))
                .setFirstOffset(offset)
                .setLastOffset(offset + 5)
                .setLastStableOffset(offset + 3);
        index.append(aborted);
        entries
            .addObject()
            .put("producerId", Json.int64(aborted.producerId()))
            .put("firstOffset", Json.int64(aborted.firstOffset()))
            .put("lastOffset", Json.int64(aborted.lastOffset()))
            .put("lastStableOffset", Json.int64(aborted.lastStableOffset()));
      }
    }
    add(newIndexVector("txn-index", path, baseOffset), entries, path);
  }

  private void addLeaderEpochCheckpoint(int count) throws IOException {
    File path = new File(logDirectory, "leader-epoch-checkpoint");
    ArrayNode entries = Json.array();
    List<EpochEntry> epochs = new ArrayList<>();
    int epoch = 0;
    long startOffset = 0;
    while (entries.size() < count) {
      epochs.add(new EpochEntry(epoch, startOffset));
      entries.addObject().put("epoch", epoch).put("startOffset", Json.int64(startOffset));
      epoch += 1 + random.nextInt(3);
      startOffset += random.nextInt(100_000);
    }
    new LeaderEpochCheckpointFile(path, new LogDirFailureChannel(1)).write(epochs);
    add(newVector("leader-epoch-checkpoint", path), entries, path);
  }

  private void addOffsetCheckpoint(int count) throws IOException {
    File path = new File(logDirectory, "replication-offset-checkpoint");
    ArrayNode entries = Json.array();
    Map<TopicPartition, Long> offsets = new LinkedHashMap<>();
    for (int index = 0; index < count; index++) {
      var partition = new TopicPartition("t-" + index, random.nextInt(5));
      long offset = random.nextInt(1 << 30);
      offsets.put(partition, offset);
      entries
          .addObject()
          .put("topic", partition.topic())
          .put("partition", partition.partition())
          .put("offset", Json.int64(offset));
    }
    new OffsetCheckpointFile(path, new LogDirFailureChannel(1)).write(offsets);
    add(newVector("offset-checkpoint", path), entries, path);
  }

  private void addProducerSnapshot(long baseOffset, int count) throws Exception {
    File path = LogFileUtils.producerSnapshotFile(logDirectory, baseOffset + 100);
    ArrayNode entries = Json.array();
    Map<Long, ProducerStateEntry> producers = new LinkedHashMap<>();
    for (int index = 0; index < count; index++) {
      ProducerStateEntry producer = drawProducer(index, baseOffset, entries.addObject());
      producers.put(producer.producerId(), producer);
    }
    ProducerStateManager.writeSnapshot(path, producers, /* sync= */ false);
    add(newVector("producer-snapshot", path), entries, path);
  }

  /** Returns the state of a producer, and describes it in {@code json}. */
  private ProducerStateEntry drawProducer(int index, long baseOffset, ObjectNode json)
      throws ReflectiveOperationException {
    long producerId = 1000 + index * 7;
    long timestamp = Batches.BASE_TIMESTAMP + index;
    short epoch = (short) random.nextInt(20);
    int coordinatorEpoch = random.nextInt(9) - 1;
    var firstOffset = random.nextBoolean() ? OptionalLong.of(baseOffset + 3) : OptionalLong.empty();
    int lastSequence = random.nextInt(10_000);
    int offsetDelta = random.nextInt(20);
    long lastOffset = baseOffset + 50 + random.nextInt(40);
    json.put("producerId", Json.int64(producerId))
        .put("producerEpoch", epoch)
        .put("lastSequence", lastSequence)
        .put("lastOffset", Json.int64(lastOffset))
        .put("offsetDelta", offsetDelta)
        .put("timestamp", Json.int64(timestamp))
        .put("coordinatorEpoch", coordinatorEpoch)
        .put("currentTxnFirstOffset", Json.int64(firstOffset.orElse(-1)));

    var entry = new ProducerStateEntry(producerId, epoch, coordinatorEpoch, timestamp, firstOffset);
    // The method is not public.
    Method addBatch =
        ProducerStateEntry.class.getDeclaredMethod(
            "addBatch", short.class, int.class, long.class, int.class, long.class);
    addBatch.setAccessible(true);
    addBatch.invoke(entry, epoch, lastSequence, lastOffset, offsetDelta, timestamp);
    return entry;
  }

  private static ObjectNode newVector(String kind, File path) {
    return Json.object().put("kind", kind).put("file", path.getName());
  }

  private static ObjectNode newIndexVector(String kind, File path, long baseOffset) {
    return newVector(kind, path).put("baseOffset", Json.int64(baseOffset));
  }

  /** Completes a vector with the bytes of its file, and deletes that file. */
  private void add(ObjectNode vector, ArrayNode entries, File path) throws IOException {
    vector.set("entries", entries);
    file.add(vector.put("hex", Bytes.hex(Files.readAllBytes(path.toPath()))));
    Files.delete(path.toPath());
  }
}
