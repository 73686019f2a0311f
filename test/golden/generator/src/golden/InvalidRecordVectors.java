package golden;

import static golden.BatchJson.ATTRIBUTES_POSITION;
import static golden.BatchJson.CRC_POSITION;
import static golden.BatchJson.LEADER_EPOCH_POSITION;
import static golden.BatchJson.LENGTH_POSITION;
import static golden.BatchJson.MAGIC_POSITION;
import static golden.BatchJson.RECORDS_POSITION;
import static golden.BatchJson.RECORD_COUNT_POSITION;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.utils.internals.Crc32C;

/** Writes corrupt record batches, each with the error that Kafka's reader throws for it. */
final class InvalidRecordVectors {
  /** The low byte of the attributes, which holds the compression type. */
  private static final int CODEC_POSITION = ATTRIBUTES_POSITION + 1;
  /** In the first record, after its length, attributes, timestamp delta and offset delta. */
  private static final int KEY_LENGTH_POSITION = RECORDS_POSITION + 4;

  private final VectorFile file;
  private final long timestamp;
  /** The uncompressed batch that most cases corrupt. */
  private final byte[] valid;

  private InvalidRecordVectors(VectorFile file, long timestamp) {
    this.file = file;
    this.timestamp = timestamp;
    valid =
        batchOf(
            Compression.NONE,
            Batches.record(timestamp, "key", "value", Batches.header("h", "x")),
            Batches.record(timestamp, "key2", "value2"));
  }

  static void write(Path directory, Random random) throws IOException {
    try (var file = new VectorFile(directory, "records-invalid")) {
      var vectors = new InvalidRecordVectors(file, Batches.drawTimestamp(random));
      vectors.add("valid", "the batch before any corruption", vectors.valid);
      vectors.addBitFlips();
      vectors.addFramingErrors();
      vectors.addHeaderErrors();
      vectors.addRecordErrors();
      vectors.addCompressionErrors();
    }
  }

  private void addBitFlips() throws IOException {
    add("crc/last-byte", "a bit flip in the last byte", flipped(valid, valid.length - 1, 0x01));
    add("crc/field", "a bit flip in the CRC", flipped(valid, CRC_POSITION, 0x40));
    add("crc/attributes", "a bit flip in the attributes", flipped(valid, CODEC_POSITION, 0x08));
    String notCovered = "a bit flip in a field that the CRC does not cover";
    add("not-covered/base-offset", notCovered, flipped(valid, 3, 0x01));
    add("not-covered/leader-epoch", notCovered, flipped(valid, LEADER_EPOCH_POSITION + 3, 0x01));
  }

  private void addFramingErrors() throws IOException {
    for (int magic : List.of(3, -1, 127)) {
      add("magic/" + magic, "an unknown magic byte", withByte(MAGIC_POSITION, magic));
    }
    for (int length : List.of(0, 13, -1, 48)) {
      add("length/" + length, "a batch length that is too small", withInt(LENGTH_POSITION, length));
    }
    add(
        "length/max",
        "a batch length of 2^31 - 1, which overflows in Kafka's reader",
        withInt(LENGTH_POSITION, Integer.MAX_VALUE));
    add(
        "length/beyond",
        "a batch length beyond the buffer, which looks like an incomplete batch",
        withInt(LENGTH_POSITION, 1 << 30));
    for (int length : List.of(0, 5, 11, 12, 17, 60, valid.length - 1)) {
      add("truncated/" + length, "only the first bytes of a batch", Arrays.copyOf(valid, length));
    }
  }

  private void addHeaderErrors() throws IOException {
    for (int count : List.of(0, 1, 3, -1, Integer.MAX_VALUE)) {
      byte[] batch = withInt(RECORD_COUNT_POSITION, count);
      addWithValidCrc("count/" + count, "a wrong record count", batch);
    }
    for (int codec : List.of(5, 6, 7)) {
      byte[] batch = withByte(CODEC_POSITION, codec);
      addWithValidCrc("codec/" + codec, "an unknown compression type", batch);
    }
    for (int codec : List.of(1, 2, 3, 4)) {
      byte[] batch = withByte(CODEC_POSITION, codec);
      addWithValidCrc("codec-mismatch/" + codec, "a wrong compression type", batch);
    }
  }

  /** The lengths in a record are zigzag varints: 0x7f is -64, 0x7e is 63, and 0x03 is -2. */
  private void addRecordErrors() throws IOException {
    addWithValidCrc("record/length", "a record length of -64", withByte(RECORDS_POSITION, 0x7f));
    addWithValidCrc(
        "record/length-long", "a record length of 63", withByte(RECORDS_POSITION, 0x7e));
    byte[] longVarint = valid.clone();
    Arrays.fill(longVarint, RECORDS_POSITION, RECORDS_POSITION + 5, (byte) 0xff);
    addWithValidCrc("record/varint", "a varint of more than five bytes", longVarint);
    addWithValidCrc(
        "record/key-length", "a key longer than its record", withByte(KEY_LENGTH_POSITION, 0x7e));
    addWithValidCrc(
        "record/key-length-neg",
        "a key length of -2, which reads as a null key",
        withByte(KEY_LENGTH_POSITION, 0x03));
  }

  private void addCompressionErrors() throws IOException {
    String about = "corrupt compressed bytes";
    byte[] gzip = compressedBatch("gzip");
    addWithValidCrc("gzip/corrupt", about, flipped(gzip, gzip.length - 12, 0x55));
    byte[] zstd = compressedBatch("zstd");
    addWithValidCrc("zstd/corrupt", about, flipped(zstd, zstd.length - 3, 0x55));
    byte[] lz4 = compressedBatch("lz4");
    addWithValidCrc("lz4/corrupt", "a corrupt header", flipped(lz4, RECORDS_POSITION + 2, 0x55));
    byte[] snappy = compressedBatch("snappy");
    addWithValidCrc("snappy/corrupt", about, flipped(snappy, snappy.length - 3, 0x55));
  }

  private byte[] compressedBatch(String codec) {
    SimpleRecord record = Batches.record(timestamp, "key", "value".repeat(20));
    return batchOf(Compression.of(codec).build(), record);
  }

  private static byte[] batchOf(Compression codec, SimpleRecord... records) {
    return Batches.bytesOf(MemoryRecords.withRecords(10L, codec, 1, records));
  }

  private static byte[] flipped(byte[] batch, int position, int bits) {
    byte[] copy = batch.clone();
    copy[position] ^= (byte) bits;
    return copy;
  }

  private byte[] withByte(int position, int value) {
    return ByteBuffer.wrap(valid.clone()).put(position, (byte) value).array();
  }

  private byte[] withInt(int position, int value) {
    return ByteBuffer.wrap(valid.clone()).putInt(position, value).array();
  }

  /** Computes the CRC again, so that the reader gets as far as the corruption. */
  private void addWithValidCrc(String name, String about, byte[] batch) throws IOException {
    long crc = Crc32C.compute(batch, ATTRIBUTES_POSITION, batch.length - ATTRIBUTES_POSITION);
    ByteBuffer.wrap(batch).putInt(CRC_POSITION, (int) crc);
    add(name, about + ", with a valid CRC", batch);
  }

  private void add(String name, String about, byte[] bytes) throws IOException {
    ObjectNode vector = Json.object().put("case", name).put("about", about);
    int batchesRead = 0;
    try {
      for (RecordBatch batch : MemoryRecords.readableRecords(ByteBuffer.wrap(bytes)).batches()) {
        batch.ensureValid();
        batchesRead++;
        for (Record record : batch) record.ensureValid();
      }
      vector.putNull("javaError");
    } catch (RuntimeException error) {
      // An identity hash code in the message would differ between runs.
      vector.put("javaMessage", String.valueOf(error.getMessage()).replaceAll("@[0-9a-f]+", ""));
      vector.put("javaError", error.getClass().getSimpleName());
    }
    file.add(vector.put("batchesRead", batchesRead).put("hex", Bytes.hex(bytes)));
  }
}
