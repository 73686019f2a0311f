import type { Offload } from "../../../base/offload.ts";
import { type LogRecord, readBatchRecords } from "../../../protocol/records/record.ts";
import { toKafkaError } from "../../../replica/partition/errors.ts";
import type { PartitionLog } from "../../../replica/partition/partition-log.ts";

/** Reads the records that dead letters copy, in ascending order. It keeps one batch in memory. */
export class SourceRecords {
  readonly #log: Pick<PartitionLog, "logEndOffset" | "read">;
  readonly #offload: Offload;
  readonly #maxDecompressedBytes: number;
  #records = new Map<number, LogRecord>();
  /** The offset after the batch in `#records`. */
  #nextOffset = 0;

  constructor(
    log: Pick<PartitionLog, "logEndOffset" | "read">,
    offload: Offload,
    maxDecompressedBytes: number,
  ) {
    this.#log = log;
    this.#offload = offload;
    this.#maxDecompressedBytes = maxDecompressedBytes;
  }

  /**
   * Returns a record, whose key and value hold its batch in memory. Returns null if it has been removed
   * or cannot be read, or if its batch decompresses to more than the limit.
   */
  async get(offset: number): Promise<LogRecord | null> {
    if (offset >= this.#nextOffset) await this.#load(offset);
    return this.#records.get(offset) ?? null;
  }

  async #load(offset: number): Promise<void> {
    const endOffset = this.#log.logEndOffset;
    this.#records = new Map();
    try {
      const { records, nextOffset } = await this.#log.read({
        offset,
        endOffset,
        maxBytes: 1,
        minOneBatch: true,
      });
      this.#nextOffset = nextOffset;
      if (records.length === 0) return;
      const all = await readBatchRecords(records, 0, this.#offload, this.#maxDecompressedBytes);
      this.#records = new Map(all.map((record) => [record.offset, record]));
    } catch (error) {
      // This rethrows a bug. After any other error, the dead letter still names its record.
      toKafkaError(error);
    }
  }
}
