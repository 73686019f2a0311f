package golden;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.DefaultRecordBatch;
import org.apache.kafka.common.record.internal.EndTransactionMarker;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;

/** Describes record batches as Kafka's reader sees them. */
final class BatchJson {
  // The positions of fields in a v2 batch, in bytes.
  static final int LENGTH_POSITION = 8;
  static final int LEADER_EPOCH_POSITION = 12;
  static final int MAGIC_POSITION = 16;
  static final int CRC_POSITION = 17;
  static final int ATTRIBUTES_POSITION = 21;
  static final int LAST_OFFSET_DELTA_POSITION = 23;
  static final int RECORD_COUNT_POSITION = 57;
  static final int RECORDS_POSITION = 61;

  /** A longer key or value is described by its length and its hash. */
  private static final int MAX_INLINE_BYTES = 1024;

  private BatchJson() {}

  /** Returns the vector of a case. Throws if Kafka finds one of its batches invalid. */
  static ObjectNode vectorOf(String name, MemoryRecords records) throws NoSuchAlgorithmException {
    ObjectNode vector = Json.object().put("case", name);
    ArrayNode batches = vector.putArray("batches");
    for (RecordBatch batch : records.batches()) {
      batch.ensureValid();
      batches.add(batchJson(batch));
    }
    int truncatedTailBytes = records.sizeInBytes() - records.validBytes();
    if (truncatedTailBytes > 0) vector.put("truncatedTailBytes", truncatedTailBytes);
    return vector.put("hex", Bytes.hex(Batches.bytesOf(records)));
  }

  private static ObjectNode batchJson(RecordBatch batch) throws NoSuchAlgorithmException {
    ObjectNode json =
        Json.object()
            .put("magic", batch.magic())
            .put("baseOffset", Json.int64(batch.baseOffset()))
            .put("lastOffset", Json.int64(batch.lastOffset()))
            .put("sizeInBytes", batch.sizeInBytes())
            .put("crc", batch.checksum())
            .put("compression", batch.compressionType().name)
            .put("timestampType", batch.timestampType().name)
            .put("maxTimestamp", Json.int64(batch.maxTimestamp()));
    if (batch instanceof DefaultRecordBatch v2Batch) putV2Fields(json, v2Batch);
    ArrayNode records = json.putArray("records");
    for (Record record : batch) records.add(recordJson(batch, record));
    return json;
  }

  private static void putV2Fields(ObjectNode json, DefaultRecordBatch batch) {
    // Kafka has no public accessors for the first three.
    ByteBuffer bytes = ByteBuffer.allocate(batch.sizeInBytes());
    batch.writeTo(bytes);
    json.put("batchLength", bytes.getInt(LENGTH_POSITION))
        .put("attributes", bytes.getShort(ATTRIBUTES_POSITION))
        .put("lastOffsetDelta", bytes.getInt(LAST_OFFSET_DELTA_POSITION))
        .put("baseTimestamp", Json.int64(batch.baseTimestamp()))
        .put("partitionLeaderEpoch", batch.partitionLeaderEpoch())
        .put("producerId", Json.int64(batch.producerId()))
        .put("producerEpoch", batch.producerEpoch())
        .put("baseSequence", batch.baseSequence())
        .put("lastSequence", batch.lastSequence())
        .put("isTransactional", batch.isTransactional())
        .put("isControl", batch.isControlBatch())
        .put("recordCount", batch.countOrNull());
    batch.deleteHorizonMs().ifPresent(time -> json.put("deleteHorizonMs", Json.int64(time)));
  }

  private static ObjectNode recordJson(RecordBatch batch, Record record)
      throws NoSuchAlgorithmException {
    ObjectNode json = Json.object();
    json.put("offset", Json.int64(record.offset()));
    json.put("timestamp", Json.int64(record.timestamp()));
    if (batch.hasProducerId()) json.put("sequence", record.sequence());
    putBytes(json, "key", Bytes.of(record.key()));
    putBytes(json, "value", Bytes.of(record.value()));
    if (batch.magic() == RecordBatch.MAGIC_VALUE_V2) {
      ArrayNode headers = json.putArray("headers");
      for (Header header : record.headers()) {
        putBytes(headers.addObject().put("key", header.key()), "value", header.value());
      }
    }
    if (batch.isControlBatch()) {
      ControlRecordType type = ControlRecordType.parse(record.key());
      json.put("controlType", type.name());
      if (type == ControlRecordType.COMMIT || type == ControlRecordType.ABORT) {
        json.put("coordinatorEpoch", EndTransactionMarker.deserialize(record).coordinatorEpoch());
      }
    }
    return json;
  }

  private static void putBytes(ObjectNode json, String name, byte[] bytes)
      throws NoSuchAlgorithmException {
    if (bytes == null) {
      json.putNull(name);
    } else if (bytes.length <= MAX_INLINE_BYTES) {
      json.put(name, Bytes.base64(bytes));
    } else {
      json.put(name + "Length", bytes.length);
      json.put(name + "Sha256", Bytes.hex(MessageDigest.getInstance("SHA-256").digest(bytes)));
    }
  }
}
