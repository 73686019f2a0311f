import { clampInt64, toWideInt64, type WideInt64 } from "../../base/int64.ts";
import {
  batchBaseOffset,
  batchBaseSequence,
  batchExactMaxTimestamp,
  batchExactProducerId,
  batchLastOffset,
  batchLastOffsetDelta,
  batchLastSequence,
  batchProducerEpoch,
  incrementSequence,
  isControl,
  isTransactional,
  MAX_PRODUCER_EPOCH,
} from "../../protocol/records/batch.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { type EndMarker, readEndMarker } from "./end-marker.ts";
import { encodeProducerSnapshot, type ProducerSnapshotEntry } from "./producer-snapshot.ts";

/**
 * Batches retained per producer for duplicate detection. Equals the max number of in-flight
 * requests of an idempotent producer.
 */
const RETAINED_BATCH_COUNT = 5;
/** Max number of expired producer ids that a log remembers. */
export const MAX_EXPIRED_IDS = 1_000;
/** Max number of entries for unreplicated transactions in a snapshot. */
export const MAX_UNREPLICATED_ENTRIES = 100;
/** The producer id of a snapshot entry that describes an unreplicated transaction. */
const UNREPLICATED_ENTRY_ID = -2;
const INT32_MAX = 0x7fffffff;
const NO_SEQUENCE = -1;
/**
 * No cluster allocates this many producer ids, so an id at or above this value was made up by the
 * client.
 */
const MIN_IMPLAUSIBLE_PRODUCER_ID = 2 ** 52;

interface StoredBatch {
  readonly lastSequence: number;
  readonly lastOffset: number;
  readonly offsetDelta: number;
  readonly timestampMs: number;
}

const NO_BATCH: StoredBatch = {
  lastSequence: NO_SEQUENCE,
  lastOffset: -1,
  offsetDelta: 0,
  timestampMs: -1,
};

interface Producer {
  epoch: number;
  /**
   * The latest batches of the current epoch, oldest first. Empty if only a control batch has been
   * seen.
   */
  batches: StoredBatch[];
  lastTimestampMs: WideInt64;
  coordinatorEpoch: number;
  currentTxnFirstOffset: number;
  /**
   * When the producer last wrote, on the broker's monotonic clock, so that client timestamps cannot
   * expire it.
   */
  seenAtMs: number;
}

/** The offsets and timestamp of the original batch, returned when a producer retries it. */
export interface DuplicateBatch {
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly timestampMs: number;
}

/** The source of a batch, which determines how the batch is validated. */
export interface BatchSource {
  /**
   * Only a client's batches have sequence numbers, and only they are validated against the topic's
   * timestamp and size configs.
   */
  readonly origin: "client" | "coordinator" | "raft";
  /** For a marker, the `transaction.version` of the transaction that it ends. Default: 0. */
  readonly transactionVersion?: number | undefined;
}

/** A producer's current epoch in a log, and whether it has a transaction open in that epoch. */
export interface ProducerStatus {
  readonly epoch: number;
  readonly hasOpenTransaction: boolean;
  /** The epoch of the coordinator that sent the producer's last marker, or -1. */
  readonly coordinatorEpoch: number;
}

/** A transaction that wrote records to this partition and whose marker has been appended. */
export interface CompletedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
  /** Offset of the transaction marker. */
  readonly lastOffset: number;
  /**
   * First offset of the oldest other transaction that was open at the marker, or the offset after
   * the marker if there was none.
   */
  readonly lastStableOffset: number;
  readonly isAborted: boolean;
}

type TransactionRange = Pick<CompletedTransaction, "firstOffset" | "lastOffset">;

/**
 * The idempotent producers and open transactions of one log, like Kafka's ProducerStateManager. The
 * state is derived from the batches alone, so a snapshot plus a replay of the later batches equals
 * a full replay (invariant `producer-state-matches-log`). It includes batches that are queued but
 * not yet written.
 */
export class ProducerState {
  readonly #producers = new Map<WideInt64, Producer>();
  /** The most recently expired producer ids, oldest first. Snapshots do not include them. */
  #expiredIds: readonly WideInt64[] = [];
  #maxProducerId = -1;
  /**
   * Maps the first offset of each open transaction to its producer id, in ascending offset order.
   */
  readonly #open = new Map<number, WideInt64>();
  /** Completed transactions whose marker is not yet below the high watermark, in marker order. */
  #unreplicated: TransactionRange[] = [];

  /**
   * The largest producer id seen in this log, or -1. Implausibly large ids are ignored: new ids are
   * allocated above this value, so a single forged batch could exhaust them.
   */
  get maxProducerId(): number {
    return this.#maxProducerId;
  }

  /** When the producer of the oldest open transaction last wrote, or null if none is open. */
  get oldestTransactionSeenAtMs(): number | null {
    const [producerId = -1] = this.#open.values();
    return this.#producers.get(producerId)?.seenAtMs ?? null;
  }

  /** Returns the producer's status, or null if it has no state here. */
  statusOf(producerId: WideInt64): ProducerStatus | null {
    const producer = this.#producers.get(producerId);
    if (producer === undefined) return null;
    const { epoch, coordinatorEpoch, currentTxnFirstOffset } = producer;
    return { epoch, coordinatorEpoch, hasOpenTransaction: currentTxnFirstOffset >= 0 };
  }

  /** Whether the producer has state here, or is among the most recently expired ones. */
  hasSeen(producerId: WideInt64): boolean {
    return this.#producers.has(producerId) || this.#expiredIds.includes(producerId);
  }

  /**
   * Validates a batch against its producer's state before it is appended. Returns the original
   * batch if this is a retry of one of the last five, otherwise null. An unknown producer may start
   * at any sequence, because its state may have expired; the partition leader decides when (rule
   * `first-batch-first`).
   *
   * Throws KafkaError INVALID_PRODUCER_EPOCH, OUT_OF_ORDER_SEQUENCE_NUMBER or INVALID_TXN_STATE for
   * a data batch, and INVALID_PRODUCER_EPOCH or TRANSACTION_COORDINATOR_FENCED for a marker.
   */
  check(batch: Buffer, { origin, transactionVersion = 0 }: BatchSource): DuplicateBatch | null {
    const producerId = batchExactProducerId(batch);
    const producer = this.#producers.get(producerId);
    if (producerId < 0 || producer === undefined) return null;
    const epoch = batchProducerEpoch(batch);
    if (epoch < producer.epoch) {
      throw new KafkaError(
        "INVALID_PRODUCER_EPOCH",
        `epoch ${epoch} of producer ${producerId} is older than its current epoch ${producer.epoch}`,
      );
    }
    if (isControl(batch)) {
      if (transactionVersion >= 2) checkEpochBump(producerId, producer, epoch);
      checkCoordinator(producerId, producer, readEndMarker(batch, 0));
      return null;
    }
    const duplicate = origin === "client" ? checkSequence(producerId, producer, batch) : null;
    // A retry gets the same response as the original, even if a transaction has started since.
    if (duplicate !== null) return duplicate;
    if (producer.currentTxnFirstOffset >= 0 && !isTransactional(batch)) {
      throw new KafkaError(
        "INVALID_TXN_STATE",
        `producer ${producerId} sent a non-transactional batch while it has an open transaction`,
      );
    }
    return null;
  }

  /**
   * Applies a batch that is in the log, whether just appended or found by recovery. Returns the
   * transaction that the batch completes, if any.
   */
  update(bytes: Buffer, position: number, nowMs: number): CompletedTransaction | null {
    const producerId = batchExactProducerId(bytes, position);
    if (producerId < 0) return null;
    const producer = this.#producerOf(producerId, batchProducerEpoch(bytes, position), nowMs);
    producer.lastTimestampMs = batchExactMaxTimestamp(bytes, position);
    producer.seenAtMs = nowMs;
    if (isControl(bytes, position)) {
      const marker = readEndMarker(bytes, position);
      return marker === null ? null : this.#end(producerId, producer, marker);
    }
    if (isTransactional(bytes, position) && producer.currentTxnFirstOffset < 0) {
      producer.currentTxnFirstOffset = batchBaseOffset(bytes, position);
      this.#open.set(producer.currentTxnFirstOffset, producerId);
    }
    addBatch(producer, {
      lastSequence: batchLastSequence(bytes, position),
      lastOffset: batchLastOffset(bytes, position),
      offsetDelta: batchLastOffsetDelta(bytes, position),
      timestampMs: clampInt64(producer.lastTimestampMs),
    });
    return null;
  }

  /**
   * Returns the first offset of the oldest transaction that is open or whose marker is at or above
   * the high watermark, or null if there is none. The high watermark must not decrease between
   * calls.
   */
  firstUnstableOffset(highWatermark: number): number | null {
    if (this.#open.size === 0 && this.#unreplicated.length === 0) return null;
    this.removeCompletedBelow(highWatermark);
    let first = firstKey(this.#open) ?? Infinity;
    for (const { firstOffset } of this.#unreplicated) first = Math.min(first, firstOffset);
    return first === Infinity ? null : first;
  }

  /** Drops the completed transactions whose markers are below the high watermark. */
  removeCompletedBelow(highWatermark: number): void {
    if (this.#unreplicated.length === 0) return;
    const keptIndex = this.#unreplicated.findIndex(({ lastOffset }) => lastOffset >= highWatermark);
    this.#unreplicated = keptIndex === -1 ? [] : this.#unreplicated.slice(keptIndex);
  }

  /** Drops the open transactions that have no batch at or above `offset`. */
  removeOpenBelow(offset: number): void {
    for (const producer of this.#producers.values()) {
      if ((producer.batches.at(-1) ?? NO_BATCH).lastOffset >= offset) continue;
      this.#open.delete(producer.currentTxnFirstOffset);
      producer.currentTxnFirstOffset = -1;
    }
  }

  /** Expires the producers that have no open transaction and have not written since `limitMs`. */
  removeSeenBefore(limitMs: number): void {
    const expiredIds = [...this.#expiredIds];
    for (const [producerId, producer] of this.#producers) {
      if (producer.currentTxnFirstOffset < 0 && producer.seenAtMs < limitMs) {
        this.#producers.delete(producerId);
        expiredIds.push(producerId);
      }
    }
    this.#expiredIds = expiredIds.slice(-MAX_EXPIRED_IDS);
  }

  /**
   * Returns the entries for a snapshot: one per retained batch, oldest first for each producer.
   *
   * Kafka writes only the last batch, so after a restart it rejects the retry of an earlier batch
   * whose response was lost, although that batch is in the log. Writing all five avoids this
   * (invariant `retry-returns-same-offset`). Kafka can still read these snapshots: it keeps the
   * last entry of each producer.
   */
  snapshot(): ProducerSnapshotEntry[] {
    return [...this.#producers].flatMap(([producerId, producer]) => {
      const batches = producer.batches.length > 0 ? producer.batches : [NO_BATCH];
      return batches.map((batch, index) => ({
        producerId,
        epoch: producer.epoch,
        lastSequence: batch.lastSequence,
        lastOffset: batch.lastOffset,
        offsetDelta: batch.offsetDelta,
        // The last entry carries the producer's latest timestamp, which may come from a later
        // control batch.
        timestamp: BigInt(
          index === batches.length - 1 ? producer.lastTimestampMs : batch.timestampMs,
        ),
        coordinatorEpoch: producer.coordinatorEpoch,
        currentTxnFirstOffset: producer.currentTxnFirstOffset,
      }));
    });
  }

  /** Returns the contents of a snapshot file. */
  encode(): Buffer {
    return encodeProducerSnapshot([...this.snapshot(), ...unreplicatedEntries(this.#unreplicated)]);
  }

  static restore(entries: readonly ProducerSnapshotEntry[], nowMs: number): ProducerState {
    const state = new ProducerState();
    for (const entry of entries) {
      if (entry.producerId === UNREPLICATED_ENTRY_ID) {
        const { lastOffset, offsetDelta } = entry;
        state.#unreplicated.push({ firstOffset: lastOffset - offsetDelta, lastOffset });
        continue;
      }
      const producer = state.#producerOf(entry.producerId, entry.epoch, nowMs);
      producer.lastTimestampMs = toWideInt64(entry.timestamp);
      producer.coordinatorEpoch = entry.coordinatorEpoch;
      producer.currentTxnFirstOffset = entry.currentTxnFirstOffset;
      if (entry.lastOffset < 0) continue;
      addBatch(producer, {
        lastSequence: entry.lastSequence,
        lastOffset: entry.lastOffset,
        offsetDelta: entry.offsetDelta,
        timestampMs: clampInt64(entry.timestamp),
      });
    }
    const open = [...state.#producers]
      .map(
        ([producerId, { currentTxnFirstOffset }]) => [currentTxnFirstOffset, producerId] as const,
      )
      .filter(([firstOffset]) => firstOffset >= 0)
      .sort(([a], [b]) => a - b);
    for (const [firstOffset, producerId] of open) state.#open.set(firstOffset, producerId);
    return state;
  }

  #producerOf(producerId: WideInt64, epoch: number, nowMs: number): Producer {
    let producer = this.#producers.get(producerId);
    if (producer === undefined) {
      producer = newProducer(epoch, nowMs);
      this.#producers.set(producerId, producer);
      if (producerId < MIN_IMPLAUSIBLE_PRODUCER_ID) {
        this.#maxProducerId = Math.max(this.#maxProducerId, Number(producerId));
      }
    } else if (epoch !== producer.epoch) {
      producer.epoch = epoch;
      producer.batches = [];
    }
    return producer;
  }

  #end(producerId: WideInt64, producer: Producer, marker: EndMarker): CompletedTransaction | null {
    const firstOffset = producer.currentTxnFirstOffset;
    producer.coordinatorEpoch = marker.coordinatorEpoch;
    producer.currentTxnFirstOffset = -1;
    if (firstOffset < 0) return null;
    this.#open.delete(firstOffset);
    const completed = {
      producerId: clampInt64(producerId),
      firstOffset,
      lastOffset: marker.offset,
      lastStableOffset: firstKey(this.#open) ?? marker.offset + 1,
      isAborted: marker.isAbort,
    };
    this.#unreplicated.push(completed);
    return completed;
  }
}

/**
 * Returns the snapshot entries for transactions whose markers may be above the high watermark.
 * Recovery does not replay those markers, so without the entries a restart or truncation would expose
 * the transactions early (invariant `no-precommitted-reads`). Kafka writes no such entries, and
 * discards them as expired producers.
 *
 * Beyond the limit, the oldest transactions share one entry, which can only hide them for longer.
 */
function unreplicatedEntries(transactions: readonly TransactionRange[]): ProducerSnapshotEntry[] {
  const mergedCount = Math.max(0, transactions.length - MAX_UNREPLICATED_ENTRIES);
  const mergedOffset = transactions
    .slice(0, mergedCount + 1)
    .reduce((min, { firstOffset }) => Math.min(min, firstOffset), Infinity);
  return transactions.slice(mergedCount).map(({ firstOffset, lastOffset }, index) => ({
    producerId: UNREPLICATED_ENTRY_ID,
    epoch: -1,
    lastSequence: NO_SEQUENCE,
    lastOffset,
    offsetDelta: Math.min(lastOffset - (index === 0 ? mergedOffset : firstOffset), INT32_MAX),
    timestamp: -1n,
    coordinatorEpoch: -1,
    currentTxnFirstOffset: -1,
  }));
}

/**
 * Validates the sequence of a batch whose epoch is current or newer, and returns the original if it
 * is a retry. Throws KafkaError OUT_OF_ORDER_SEQUENCE_NUMBER.
 */
function checkSequence(
  producerId: WideInt64,
  producer: Producer,
  batch: Buffer,
): DuplicateBatch | null {
  const epoch = batchProducerEpoch(batch);
  const baseSequence = batchBaseSequence(batch);
  if (epoch > producer.epoch) {
    if (baseSequence === 0) return null;
    throw outOfOrder(
      producerId,
      `the first sequence number of epoch ${epoch} is ${baseSequence}, expected 0`,
    );
  }
  const duplicate = findDuplicate(producer, baseSequence, batchLastSequence(batch));
  if (duplicate !== undefined) return duplicate;
  const lastSequence = producer.batches.at(-1)?.lastSequence ?? NO_SEQUENCE;
  if (baseSequence !== incrementSequence(lastSequence, 1)) {
    throw outOfOrder(
      producerId,
      `sequence number ${baseSequence} does not follow the last sequence number ${lastSequence}`,
    );
  }
  return null;
}

/**
 * Rejects a late marker under `transaction.version=2` (KIP-1228). A marker has a higher epoch than
 * its transaction, so an open transaction with the marker's epoch is the producer's next one. Without
 * an open transaction, the marker is a harmless retry. The max epoch cannot be bumped.
 */
function checkEpochBump(producerId: WideInt64, producer: Producer, markerEpoch: number): void {
  const isOpenInSameEpoch = markerEpoch === producer.epoch && producer.currentTxnFirstOffset >= 0;
  if (!isOpenInSameEpoch || markerEpoch === MAX_PRODUCER_EPOCH) return;
  throw new KafkaError(
    "INVALID_PRODUCER_EPOCH",
    `marker for producer ${producerId} has epoch ${markerEpoch}, in which a later transaction is open`,
  );
}

/**
 * Rejects a marker from an older coordinator epoch: a fenced coordinator must not end its
 * successor's transactions.
 */
function checkCoordinator(
  producerId: WideInt64,
  producer: Producer,
  marker: EndMarker | null,
): void {
  if (marker === null || marker.coordinatorEpoch >= producer.coordinatorEpoch) return;
  throw new KafkaError(
    "TRANSACTION_COORDINATOR_FENCED",
    `marker for producer ${producerId} has coordinator epoch ${marker.coordinatorEpoch}, ` +
      `which is older than the current coordinator epoch ${producer.coordinatorEpoch}`,
  );
}

function addBatch(producer: Producer, batch: StoredBatch): void {
  producer.batches.push(batch);
  if (producer.batches.length > RETAINED_BATCH_COUNT) producer.batches.shift();
}

function firstKey(map: ReadonlyMap<number, unknown>): number | undefined {
  for (const key of map.keys()) return key;
  return undefined;
}

function newProducer(epoch: number, nowMs: number): Producer {
  return {
    epoch,
    batches: [],
    lastTimestampMs: -1,
    coordinatorEpoch: -1,
    currentTxnFirstOffset: -1,
    seenAtMs: nowMs,
  };
}

function findDuplicate(
  producer: Producer,
  baseSequence: number,
  lastSequence: number,
): DuplicateBatch | undefined {
  for (const batch of producer.batches) {
    if (batch.lastSequence !== lastSequence || firstSequence(batch) !== baseSequence) continue;
    const { lastOffset, offsetDelta, timestampMs } = batch;
    return { baseOffset: lastOffset - offsetDelta, lastOffset, timestampMs };
  }
  return undefined;
}

function firstSequence(batch: StoredBatch): number {
  const sequence = batch.lastSequence - batch.offsetDelta;
  return sequence >= 0 ? sequence : sequence + INT32_MAX + 1;
}

function outOfOrder(producerId: WideInt64, detail: string): KafkaError {
  return new KafkaError("OUT_OF_ORDER_SEQUENCE_NUMBER", `producer ${producerId}: ${detail}`);
}
