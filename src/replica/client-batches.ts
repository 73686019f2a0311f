import type { Clock } from "../base/clock.ts";
import type { CompressionType, Offload } from "../base/offload.ts";
import { isCorruptMessage, KafkaError } from "../protocol/errors/kafka-error.ts";
import { batchCompression, stampMaxTimestamp, withBody } from "../protocol/records/batch.ts";
import { batchBody } from "../protocol/records/record.ts";
import { type RecordRules, validateRecords } from "../protocol/records/validate-records.ts";
import { Limiter } from "../base/limiter.ts";
import { TickBudget } from "../base/time-slice.ts";
import type { LogConfig } from "../storage/segment/log-config.ts";

/**
 * Max decompressed size of a batch, in bytes. Compaction and timestamp lookups use the same limit.
 */
const MAX_DECOMPRESSED_BYTES = 64 * 1024 * 1024;
/**
 * Max number of batches decompressed at once. Matches the available threads and bounds memory use.
 */
const MAX_CONCURRENT_DECOMPRESSIONS = 4;
/**
 * Decompressed bytes after which a request's remaining batches are rejected. A batch of 2 kB can
 * expand to 64 MiB, so one request could otherwise keep all other producers waiting for an hour.
 */
const MAX_REQUEST_DECOMPRESSED_BYTES = 256 * 1024 * 1024;

/** The work that the batches of one Produce request have caused so far. */
export interface RequestWork {
  decompressedBytes: number;
}

/**
 * Validates produced batches against their topic's config and recompresses them if needed, like
 * Kafka's LogValidator.
 *
 * Every record is validated, so a compressed batch is always decompressed. Retention and timestamp
 * lookups rely on the max timestamp in the batch header, and some clients set it wrongly: older versions
 * of Sarama leave it at -1, and kafka-go can set it to the last record's timestamp. Consumers and
 * compaction rely on the offset deltas.
 *
 * A compressed batch therefore costs the leader about twice the CPU time that trusting its header would.
 * Followers and consumer fetches do not decompress. A correction rewrites only the header and the CRC.
 */
export class ClientBatches {
  readonly #clock: Clock;
  readonly #offload: Offload;
  readonly #budget: TickBudget;
  readonly #decompressions = new Limiter(MAX_CONCURRENT_DECOMPRESSIONS);

  constructor(dependencies: { readonly clock: Clock; readonly offload: Offload }) {
    this.#clock = dependencies.clock;
    this.#offload = dependencies.offload;
    this.#budget = new TickBudget(dependencies.clock);
  }

  /**
   * Returns the batch to append: the same buffer with its max timestamp corrected, or a new buffer
   * in the topic's codec. The batch must have passed validateClientBatch and must not be modified
   * until the result settles.
   *
   * Throws (or rejects with) KafkaError INVALID_RECORD or INVALID_TIMESTAMP, either of which may be
   * a RecordValidationError, or MESSAGE_TOO_LARGE if recompression made the batch too large.
   * Rejects with REQUEST_TIMED_OUT, which clients retry, once `work` has reached its limit.
   */
  prepare(
    batch: Buffer,
    config: LogConfig,
    work: RequestWork = { decompressedBytes: 0 },
  ): Buffer | Promise<Buffer> {
    const from = batchCompression(batch);
    const to = targetCompression(config, from);
    if (from === "none" && to === "none") {
      const { body } = batchBody(batch, 0);
      return this.#validate(batch, body, config);
    }
    return this.#decompressions.run(() => this.#validateAndRecompress(batch, config, to, work));
  }

  async #validateAndRecompress(
    batch: Buffer,
    config: LogConfig,
    to: CompressionType,
    work: RequestWork,
  ): Promise<Buffer> {
    // Yield to the event loop: queued batches run back to back, and each may take milliseconds.
    while (this.#budget.isOver) await this.#budget.next();
    const { type: from, body: compressed } = batchBody(batch, 0);
    const body = from === "none" ? compressed : await this.#decompress(from, compressed, work);
    const validated = this.#validate(batch, body, config);
    if (from === to) return validated;
    const recompressed = await this.#offload.compress(to, body, config.compressionLevel);
    const result = withBody(validated, to, recompressed);
    if (result.length > config.maxMessageBytes) {
      throw new KafkaError(
        "MESSAGE_TOO_LARGE",
        `Record batch is ${result.length} bytes after recompression to ${to}, which exceeds max.message.bytes (${config.maxMessageBytes})`,
      );
    }
    return result;
  }

  /**
   * Decompresses a batch body. The CRC has already passed, so the client sent any corrupt data, and
   * a retry would fail too. The error for it is therefore the non-retriable INVALID_RECORD (invariant
   * `rejected-never-stored`).
   */
  async #decompress(type: CompressionType, compressed: Buffer, work: RequestWork): Promise<Buffer> {
    if (work.decompressedBytes >= MAX_REQUEST_DECOMPRESSED_BYTES) {
      throw new KafkaError(
        "REQUEST_TIMED_OUT",
        `The request decompresses to more than ${MAX_REQUEST_DECOMPRESSED_BYTES} bytes; send this batch in another one`,
      );
    }
    try {
      const body = await this.#offload.decompress(type, compressed, MAX_DECOMPRESSED_BYTES);
      work.decompressedBytes += body.length;
      return body;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      // The codec may have failed only at the limit.
      work.decompressedBytes += MAX_DECOMPRESSED_BYTES;
      if (!isCorruptMessage(error)) throw error;
      throw new KafkaError("INVALID_RECORD", error.message, { cause: error });
    }
  }

  #validate(batch: Buffer, body: Buffer, config: LogConfig): Buffer {
    const maxTimestamp = validateRecords(
      batch,
      body,
      this.#rulesOf(config, batchCompression(batch)),
    );
    // With LogAppendTime, the log sets the timestamp itself.
    if (config.timestampType === "CreateTime") stampMaxTimestamp(batch, 0, maxTimestamp);
    return batch;
  }

  #rulesOf(config: LogConfig, from: CompressionType): RecordRules {
    return {
      needsKey: config.cleanupPolicy.compacts,
      maxRecordBytes: from === "none" ? Infinity : config.maxDecompressedMessageBytes,
      timestamps:
        config.timestampType === "LogAppendTime"
          ? null
          : {
              nowMs: this.#clock.wallMs(),
              beforeMaxMs: config.timestampBeforeMaxMs,
              afterMaxMs: config.timestampAfterMaxMs,
            },
    };
  }
}

function targetCompression({ compressionType }: LogConfig, from: CompressionType): CompressionType {
  if (compressionType === "producer") return from;
  return compressionType === "uncompressed" ? "none" : compressionType;
}
