import { must } from "../../base/assert.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type {
  CoordinatorCore,
  CoordinatorResult,
  HandleContext,
  TimerChange,
} from "../coordinator/core.ts";
import type { Timeline } from "../coordinator/timeline.ts";
import type {
  AbortIfTimedOutCommand,
  Outcome,
  RequestCommand,
  ScanCommand,
  TransactionCommand,
  TransactionEffect,
} from "./commands.ts";
import { hasExpired, hasTimedOut, isPrepared, type TransactionMetadata } from "./metadata.ts";
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
  maxBatchBytesOf,
  type TransactionRecord,
} from "./records.ts";
import { TransactionsState } from "./state.ts";
import {
  addPartitions,
  completeTransaction,
  type Decision,
  endTransaction,
  fenceAndAbort,
  initProducer,
  type TransitionContext,
} from "./transitions.ts";

/** The broker configs that govern the state machine. */
export interface TransactionOptions {
  /** `transaction.abort.timed.out.transaction.cleanup.interval.ms` */
  readonly timeoutScanIntervalMs: number;
  /** `transactional.id.expiration.ms` */
  readonly expirationMs: number;
  /** `transaction.remove.expired.transaction.cleanup.interval.ms` */
  readonly expirationScanIntervalMs: number;
  /** Max batch size that __transaction_state accepts. */
  readonly maxBatchBytes: number;
  /** `holdfast.transaction.state.max.bytes`. Each shard may use an equal share. */
  readonly maxStateBytes: number;
}

/** The cluster metadata and the state of the broker that the state machine reads. */
export interface ClusterView {
  /** Returns the finalized level of `transaction.version`. */
  readonly finalizedVersion: () => number;
  /** Returns the partition count of __transaction_state. */
  readonly shardCount: () => number;
  /** Returns the time since this broker started its transaction coordinator. */
  readonly uptimeMs: () => number;
}

type Result = CoordinatorResult<TransactionCommand, TransactionRecord, TransactionEffect>;

const NOTHING: Result = { records: [], replies: [], effects: [], timers: [], onRejected: null };

/** Max transactional ids that one scan acts on, and the delay of the next scan if there are more. */
const MAX_IDS_PER_SCAN = 1_000;
const RESCAN_DELAY_MS = 100;

/** The transaction coordinator's state machine, with no I/O. */
export class TransactionCore implements CoordinatorCore<
  TransactionsState,
  TransactionCommand,
  TransactionRecord,
  TransactionEffect
> {
  readonly #cluster: ClusterView;
  readonly #options: TransactionOptions;

  constructor(cluster: ClusterView, options: TransactionOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  readonly createState = (timeline: Timeline): TransactionsState => new TransactionsState(timeline);
  readonly replay = (state: TransactionsState, record: TransactionRecord) => state.apply(record);
  readonly encode = encodeTransactionRecord;
  readonly decode = decodeTransactionRecord;

  handle(state: TransactionsState, command: TransactionCommand, context: HandleContext): Result {
    const result = this.#decide(state, command, context);
    for (const record of result.records) state.apply(record);
    return result;
  }

  /** Resumes the prepared transactions, and starts the scans. */
  onLoaded(state: TransactionsState): Result {
    const effects = [...state.transactions.entries()].flatMap(([transactionalId, metadata]) =>
      markerEffects(transactionalId, metadata, null),
    );
    // As in Kafka, the intervals count from the broker's start, so that a leader change neither
    // causes a scan nor postpones one.
    const timers = (["scanForTimeouts", "scanForExpiredIds"] as const).map((kind) => {
      const intervalMs = this.#intervalOf({ kind });
      return schedule({ kind }, intervalMs - (this.#cluster.uptimeMs() % intervalMs));
    });
    return { ...NOTHING, effects, timers };
  }

  #decide(state: TransactionsState, command: TransactionCommand, context: HandleContext): Result {
    const { nowMs } = context;
    switch (command.kind) {
      case "init":
      case "addPartitions":
      case "end":
        return this.#handleRequest(state, command, context);
      case "complete": {
        const { transactionalId } = command;
        const prepared = must(state.transactions.get(transactionalId), "a prepared id must exist");
        const metadata = completeTransaction(prepared, nowMs);
        return { ...NOTHING, records: [{ transactionalId, metadata }] };
      }
      case "scanForTimeouts":
      case "scanForExpiredIds":
        return { ...NOTHING, timers: this.#scan(state, command, nowMs) };
      case "abortIfTimedOut":
        return this.#abortIfTimedOut(state, command, nowMs);
      case "removeIfExpired": {
        const { transactionalId, expirationMs = this.#options.expirationMs } = command;
        const current = state.transactions.get(transactionalId);
        if (current === undefined || !hasExpired(current, nowMs, expirationMs)) return NOTHING;
        return { ...NOTHING, records: [{ transactionalId, metadata: null }] };
      }
    }
  }

  /**
   * Handles a producer's request. Its errors are replies, not exceptions: they depend on records that
   * may be uncommitted, and a failover must not take back a fatal error such as PRODUCER_FENCED.
   */
  #handleRequest(
    state: TransactionsState,
    command: RequestCommand,
    { nowMs, ticket }: HandleContext,
  ): Result {
    const { transactionalId } = command;
    const current = state.transactions.get(transactionalId);
    const { next, response } = decideRequest(current, command, this.#contextOf(command, nowMs));
    const replies = ticket === null ? [] : [{ ticket, response }];
    if (next === null) return { ...NOTHING, replies };
    if (current === undefined) this.#checkMemory(state, 1 / 2);
    if (next.state === "Ongoing") {
      this.#checkMemory(state, 1);
      this.#checkRecordSize(transactionalId, next);
    }
    const records = [{ transactionalId, metadata: next }];
    const outcome = next.state === "PrepareCommit" ? "commit" : "abort";
    return { ...NOTHING, records, replies, effects: markerEffects(transactionalId, next, outcome) };
  }

  #abortIfTimedOut(
    state: TransactionsState,
    command: AbortIfTimedOutCommand,
    nowMs: number,
  ): Result {
    const { transactionalId } = command;
    const current = state.transactions.get(transactionalId);
    if (current === undefined || !hasTimedOut(current, nowMs)) return NOTHING;
    const { next } = fenceAndAbort(current, this.#contextOf(command, nowMs));
    if (next === null) return { ...NOTHING, effects: [{ kind: "repeatWithProducerId", command }] };
    const records = [{ transactionalId, metadata: next }];
    return { ...NOTHING, records, effects: markerEffects(transactionalId, next, "timeout") };
  }

  /**
   * Schedules one command for each id that is due, so that the runtime can split their records into
   * batches, and then the next scan.
   */
  #scan(
    state: TransactionsState,
    scan: ScanCommand,
    nowMs: number,
  ): TimerChange<TransactionCommand>[] {
    const isTimeoutScan = scan.kind === "scanForTimeouts";
    const kind = isTimeoutScan ? "abortIfTimedOut" : "removeIfExpired";
    const timers: TimerChange<TransactionCommand>[] = [];
    for (const [transactionalId, metadata] of state.transactions.entries()) {
      const isDue = isTimeoutScan
        ? hasTimedOut(metadata, nowMs)
        : this.#hasExpired(metadata, nowMs);
      if (isDue) timers.push(schedule({ kind, transactionalId }, 0));
      if (timers.length === MAX_IDS_PER_SCAN) return [...timers, schedule(scan, RESCAN_DELAY_MS)];
    }
    return [...timers, schedule(scan, this.#intervalOf(scan))];
  }

  #intervalOf({ kind }: ScanCommand): number {
    const { timeoutScanIntervalMs, expirationScanIntervalMs } = this.#options;
    return kind === "scanForTimeouts" ? timeoutScanIntervalMs : expirationScanIntervalMs;
  }

  #hasExpired(metadata: TransactionMetadata, nowMs: number): boolean {
    return hasExpired(metadata, nowMs, this.#options.expirationMs);
  }

  /**
   * Throws KafkaError if the shard uses more than `fraction` of its memory budget (invariant
   * `bounded-memory`). New ids stop earlier than new partitions, so that known producers continue.
   */
  #checkMemory(state: TransactionsState, fraction: number): void {
    const shareBytes = this.#options.maxStateBytes / this.#cluster.shardCount();
    if (state.sizeBytes < shareBytes * fraction) return;
    throw new TransactionLimitError(
      "COORDINATOR_NOT_AVAILABLE",
      "The transaction coordinator's memory budget is used up. Reuse transactional ids, lower " +
        "transactional.id.expiration.ms, or raise holdfast.transaction.state.max.bytes.",
    );
  }

  /** Throws KafkaError if the transaction could not end, because its Prepare record would not fit. */
  #checkRecordSize(transactionalId: string, { partitions }: TransactionMetadata): void {
    if (maxBatchBytesOf(transactionalId, partitions) <= this.#options.maxBatchBytes) return;
    throw new TransactionLimitError(
      "MESSAGE_TOO_LARGE",
      "The list of the transaction's partitions exceeds message.max.bytes.",
    );
  }

  #contextOf(command: { readonly newProducerId?: number }, nowMs: number): TransitionContext {
    const finalizedVersion = this.#cluster.finalizedVersion();
    return { nowMs, finalizedVersion, newProducerId: command.newProducerId };
  }
}

/** A request exceeds a limit. The response cannot carry the message, so the broker logs it. */
export class TransactionLimitError extends KafkaError {}

function decideRequest(
  current: TransactionMetadata | undefined,
  command: RequestCommand,
  context: TransitionContext,
): Decision {
  switch (command.kind) {
    case "init":
      return initProducer(current, command, context);
    case "addPartitions":
      return addPartitions(current, command, context);
    case "end":
      return endTransaction(current, command, context);
  }
}

/**
 * Requests the markers if the transaction is prepared. As an effect, they are sent only once the
 * Prepare record is committed (invariant `legal-transaction-transitions`).
 */
function markerEffects(
  transactionalId: string,
  metadata: TransactionMetadata,
  outcome: Outcome | null,
): TransactionEffect[] {
  if (!isPrepared(metadata)) return [];
  return [{ kind: "writeMarkers", transactionalId, prepared: metadata, outcome }];
}

function schedule(command: TransactionCommand, delayMs: number): TimerChange<TransactionCommand> {
  const id = "transactionalId" in command ? command.transactionalId : "";
  return { kind: "schedule", key: `${command.kind}:${id}`, delayMs, command };
}
