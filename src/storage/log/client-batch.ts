import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { batchMaxTimestamp } from "../../protocol/records/batch.ts";
import type { LogConfig } from "../segment/log-config.ts";

/** What the topic's settings say to a client's batch. Throws KafkaError RECORD_LIST_TOO_LARGE, INVALID_TIMESTAMP. */
export function checkClientBatch(batch: Buffer, config: LogConfig, nowMs: number): void {
  const { segmentBytes, timestampType, timestampBeforeMaxMs, timestampAfterMaxMs } = config;
  if (batch.length > segmentBytes) {
    throw new KafkaError(
      "RECORD_LIST_TOO_LARGE",
      `the batch has ${batch.length} bytes, a segment has at most ${segmentBytes}`,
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
