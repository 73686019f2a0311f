import type { CompressionType } from "../../base/offload.ts";
import { buildBatch } from "../../protocol/records/batch-builder.ts";
import { BATCH_OVERHEAD } from "../../protocol/records/batch.ts";
import { buildMarkerBatch } from "../../protocol/records/marker-batch.ts";
import type {
  KeyValue,
  CoordinatorResult,
  Reply,
  TimerChange,
  TransactionalAppend,
} from "./core.ts";

/** A coordinator command, with the ticket of the request that waits for it (null if none does). */
export interface StagedCommand<Command> {
  readonly command: Command;
  readonly ticket: number | null;
  /** Key of the timer that triggered the command, or null if no timer did. */
  readonly timerKey: string | null;
}

/**
 * Upper bound on the bytes that a record needs in addition to its key and value: lengths, deltas,
 * attributes and header count.
 */
const RECORD_OVERHEAD_BYTES = 32;

type AnyOutcome<Command, Effect> = CoordinatorResult<Command, unknown, Effect>;

/**
 * Accumulates the records, replies, effects and timer changes of the commands handled in one event loop
 * tick, until they are appended as one batch.
 */
export class BatchInProgress<Command, Effect> {
  /** The timeline position to roll back to if the log rejects the batch. */
  readonly positionBefore: number;
  readonly commands: {
    readonly staged: StagedCommand<Command>;
    readonly hasRecords: boolean;
    readonly onRejected: AnyOutcome<Command, Effect>["onRejected"];
  }[] = [];
  readonly replies: Reply[] = [];
  readonly effects: Effect[] = [];
  readonly timers: TimerChange<Command>[] = [];
  readonly #maxBytes: number;
  readonly #records: KeyValue[] = [];
  readonly #touchedTimers = new Set<string>();
  #bytes = BATCH_OVERHEAD;
  #transaction: TransactionalAppend | undefined;

  constructor(positionBefore: number, maxBytes: number) {
    this.positionBefore = positionBefore;
    this.#maxBytes = maxBytes;
  }

  get isEmpty(): boolean {
    return this.commands.length === 0;
  }

  /** For a marker, the `transaction.version` of the transaction that it ends. Otherwise 0. */
  get transactionVersion(): number {
    return this.#transaction?.kind === "marker" ? this.#transaction.transactionVersion : 0;
  }

  /**
   * Adds a command and its records. Returns false, adding nothing, if the records would exceed the
   * max batch size, or if the command is transactional and the batch is not empty. Nothing may be
   * added after a transactional command.
   */
  add(
    staged: StagedCommand<Command>,
    outcome: AnyOutcome<Command, Effect>,
    records: readonly KeyValue[],
  ): boolean {
    if (outcome.transaction !== undefined && !this.isEmpty) return false;
    const bytes = records.reduce(
      (sum, { key, value }) => sum + key.length + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES,
      0,
    );
    if (this.#bytes + bytes > this.#maxBytes) return false;
    this.#bytes += bytes;
    this.#transaction = outcome.transaction;
    for (const record of records) this.#records.push(record);
    this.commands.push({
      staged,
      hasRecords: appendsToLog(outcome),
      onRejected: outcome.onRejected,
    });
    this.replies.push(...outcome.replies);
    this.effects.push(...outcome.effects);
    for (const change of outcome.timers) {
      this.timers.push(change);
      this.#touchedTimers.add(change.key);
    }
    return true;
  }

  touchesTimer(key: string): boolean {
    return this.#touchedTimers.has(key);
  }

  /** Encodes the record batch, or returns null if no command produced records. */
  build(timestampMs: number, compression: CompressionType): Buffer | null {
    const transaction = this.#transaction;
    if (transaction?.kind === "marker") return buildMarkerBatch(transaction.marker, timestampMs);
    const records = this.#records;
    if (records.length === 0) return null;
    if (transaction === undefined) return buildBatch({ records, timestampMs, compression });
    return buildBatch({
      records,
      timestampMs,
      compression,
      producerId: transaction.producerId,
      producerEpoch: transaction.producerEpoch,
      // As in Kafka. The log does not check the sequence numbers of a coordinator's batches.
      baseSequence: 0,
      isTransactional: true,
    });
  }
}

/** Whether a command produced records or a marker. */
export function appendsToLog({ records, transaction }: AnyOutcome<unknown, unknown>): boolean {
  return records.length > 0 || transaction?.kind === "marker";
}
