package golden;

import static org.apache.kafka.common.record.internal.RecordBatch.NO_PARTITION_LEADER_EPOCH;
import static org.apache.kafka.common.record.internal.RecordBatch.NO_TIMESTAMP;

import java.util.Random;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.MemoryRecordsBuilder;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.utils.internals.ByteBufferOutputStream;

/** Shorthands for building record batches with Kafka's library. */
final class Batches {
  /** A time in November 2023, in milliseconds. No vector depends on the clock. */
  static final long BASE_TIMESTAMP = 1_700_000_000_000L;

  private Batches() {}

  static long drawTimestamp(Random random) {
    return BASE_TIMESTAMP + random.nextInt(1 << 20);
  }

  static SimpleRecord record(long timestamp, String key, String value, Header... headers) {
    return new SimpleRecord(timestamp, Bytes.utf8(key), Bytes.utf8(value), headers);
  }

  static Header header(String key, String value) {
    return new RecordHeader(key, Bytes.utf8(value));
  }

  static byte[] bytesOf(MemoryRecords records) {
    return Bytes.of(records.buffer());
  }

  /** The arguments of MemoryRecordsBuilder by name. The defaults are those of a plain v2 batch. */
  static final class Options {
    byte magic = RecordBatch.MAGIC_VALUE_V2;
    long baseOffset = 0;
    /** If this is set, the timestamp type is LogAppendTime. */
    long logAppendTime = NO_TIMESTAMP;

    long producerId = RecordBatch.NO_PRODUCER_ID;
    short producerEpoch = RecordBatch.NO_PRODUCER_EPOCH;
    int baseSequence = RecordBatch.NO_SEQUENCE;
    boolean isTransactional = false;
    int leaderEpoch = NO_PARTITION_LEADER_EPOCH;
    long deleteHorizonMs = NO_TIMESTAMP;

    MemoryRecordsBuilder builder(Compression compression) {
      boolean isControlBatch = false;
      int writeLimit = Integer.MAX_VALUE;
      return new MemoryRecordsBuilder(
          new ByteBufferOutputStream(1 << 16),
          magic,
          compression,
          logAppendTime == NO_TIMESTAMP ? TimestampType.CREATE_TIME : TimestampType.LOG_APPEND_TIME,
          baseOffset,
          logAppendTime,
          producerId,
          producerEpoch,
          baseSequence,
          isTransactional,
          isControlBatch,
          leaderEpoch,
          writeLimit,
          deleteHorizonMs);
    }

    MemoryRecords build(Compression compression, SimpleRecord... records) {
      MemoryRecordsBuilder builder = builder(compression);
      for (SimpleRecord record : records) builder.append(record);
      return builder.build();
    }
  }
}
