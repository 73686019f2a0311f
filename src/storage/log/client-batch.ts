import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { batchMaxTimestamp } from "../../protocol/records/batch.ts";
import type { LogConfig } from "../segment/log-config.ts";

/**
 * Validates a client's batch against the topic's segment size and timestamp limits. Throws
 * KafkaError RECORD_LIST_TOO_LARGE or INVALID_TIMESTAMP.
 */
export function checkClientBatch(batch: Buffer, config: LogConfig, nowMs: number): void {
  const { segmentBytes, timestampType, timestampBeforeMaxMs, timestampAfterMaxMs } = config;
  if (batch.length > segmentBytes) {
    throw new KafkaError(
      "RECORD_LIST_TOO_LARGE",
      `batch of ${batch.length} bytes exceeds segment.bytes (${segmentBytes})`,
    );
  }
  const timestampMs = batchMaxTimestamp(batch);
  if (timestampType === "LogAppendTime" || timestampMs < 0) return;
  if (nowMs - timestampMs > timestampBeforeMaxMs || timestampMs - nowMs > timestampAfterMaxMs) {
    throw new KafkaError(
      "INVALID_TIMESTAMP",
      `timestamp ${timestampMs} is not within ${timestampBeforeMaxMs} ms before and ` +
        `${timestampAfterMaxMs} ms after the broker's time ${nowMs}`,
    );
  }
}
