import type { Clock } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { Offload } from "../../base/offload.ts";
import { RateLimitedLogger } from "../../base/rate-limited-logger.ts";
import { mapInSlices } from "../../base/time-slice.ts";
import { TimerQueue } from "../../base/timer-queue.ts";
import { errorCode, type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import type {
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
} from "../../protocol/messages/24-add-partitions-to-txn.ts";
import type { ListTransactionsRequest } from "../../protocol/messages/66-list-transactions.ts";
import type { Switches } from "../config/switches.ts";
import type { EffectOrigin } from "../coordinator/core.ts";
import { clientErrorName } from "../coordinator/errors.ts";
import type { CoordinatorLog } from "../coordinator/log.ts";
import { coordinatorPartition } from "../../protocol/partition-for-key.ts";
import { CoordinatorRuntime } from "../coordinator/runtime.ts";
import type { ShardOptions } from "../coordinator/shard.ts";
import { type MetadataImage, TRANSACTION_VERSION_FEATURE } from "../metadata/image.ts";
import { TRANSACTION_STATE_TOPIC } from "../../protocol/topic-names.ts";
import {
  type AddPartitionsCommand,
  type EndCommand,
  errorResult,
  type InitCommand,
  NEEDS_PRODUCER_ID,
  type Outcome,
  type ProducerResult,
  type RequestCommand,
  type TransactionCommand,
  type TransactionEffect,
  type TransactionResponses,
} from "./commands.ts";
import type { TransactionPeers } from "./contract.ts";
import { TransactionCore, TransactionLimitError, type TransactionOptions } from "./core.ts";
import { IdPatternFilter } from "./id-pattern.ts";
import {
  describeError,
  describeTransaction,
  type TransactionDescription,
  transactionLister,
  type TransactionListing,
} from "./listing.ts";
import { MarkerSender } from "./marker-sender.ts";
import { EPOCH_BUMP_VERSION, type TransactionMetadata } from "./metadata.ts";
import { addOrVerifyPartitions, type Claim, type PartitionCheck } from "./partition-requests.ts";
import type { TransactionRecord } from "./records.ts";
import type { TransactionsState } from "./state.ts";
import { verifyPartition } from "./transitions.ts";
import type { Access } from "../security/acl/access.ts";

export interface TransactionCoordinatorDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly offload: Offload;
  readonly peers: TransactionPeers;
  /** Allocates a producer id. Rejects with KafkaError. */
  readonly nextProducerId: () => Promise<number>;
  /**
   * The metadata that this broker has applied, and the newer metadata that it is applying. A
   * partition can join a transaction if it is in `image`, and counts as deleted if it is not in
   * `pendingImage`. The next coordinator therefore knows every partition that this one accepted.
   */
  readonly metadata: { readonly image: MetadataImage; readonly pendingImage: MetadataImage };
}

export interface TransactionCoordinatorOptions extends TransactionOptions, ShardOptions {
  /** `transaction.max.timeout.ms` */
  readonly maxTimeoutMs: number;
  readonly switches: Switches;
}

/** The values of the coordinator's metrics. Counts start when the broker does. */
export interface TransactionStats {
  readonly loads: { readonly count: number; readonly totalMs: number; readonly maxMs: number };
  readonly ended: Readonly<Record<Outcome, number>>;
  readonly markers: ReturnType<MarkerSender["countMarkers"]>;
}

/**
 * Max time that a request waits for the markers of the producer's previous transaction, before it
 * gets CONCURRENT_TRANSACTIONS. That error makes a client back off for 20 to 100 ms.
 */
export const COMPLETION_WAIT_MS = 500;
/**
 * The same with `rejectsConcurrentTransactions`, for a partition that joins a transaction under KIP-890.
 * Kafka's partition leader retries for this long (`add.partitions.to.txn.retry.backoff.max.ms`).
 */
const KAFKA_ADD_PARTITIONS_WAIT_MS = 100;
/** Max times that a request runs: InitProducerId may need an id, abort, and need another id. */
const MAX_ATTEMPTS = 4;

/**
 * This broker's transaction coordinator. It manages the transactional ids that hash to the
 * __transaction_state partitions that this broker leads. Failures are returned as the error codes
 * that Kafka 4 uses, and are never thrown.
 */
export class TransactionCoordinator {
  readonly #dependencies: TransactionCoordinatorDependencies;
  readonly #options: TransactionCoordinatorOptions;
  readonly #logger: Logger;
  readonly #clientLogger: RateLimitedLogger;
  readonly #timers: TimerQueue;
  readonly #markers: MarkerSender;
  readonly #idFilter: IdPatternFilter;
  readonly #loads = { count: 0, totalMs: 0, maxMs: 0 };
  readonly #ended = { commit: 0, abort: 0, timeout: 0 };
  readonly #runtime: CoordinatorRuntime<
    TransactionsState,
    TransactionCommand,
    TransactionRecord,
    TransactionResponses,
    TransactionEffect
  >;

  constructor(
    dependencies: TransactionCoordinatorDependencies,
    options: TransactionCoordinatorOptions,
  ) {
    const { clock, offload, peers, metadata } = dependencies;
    const logger = dependencies.logger.child({ component: "transaction-coordinator" });
    this.#dependencies = dependencies;
    this.#options = options;
    this.#logger = logger;
    this.#clientLogger = new RateLimitedLogger({ clock, logger });
    this.#timers = new TimerQueue(clock);
    this.#idFilter = new IdPatternFilter(clock);
    this.#markers = new MarkerSender({
      clock,
      logger,
      peers,
      timers: this.#timers,
      leaderOf: (topic, partitionIndex) =>
        metadata.pendingImage.topicsByName.get(topic)?.partitions[partitionIndex]?.leader,
    });
    const startMs = clock.nowMs();
    const cluster = {
      uptimeMs: () => clock.nowMs() - startMs,
      finalizedVersion: () => metadata.pendingImage.features.get(TRANSACTION_VERSION_FEATURE) ?? 0,
      shardCount: () => this.#shardCount() ?? 1,
    };
    this.#runtime = new CoordinatorRuntime(
      {
        clock,
        logger,
        offload,
        runEffect: (effect, origin) => this.#runEffect(effect, origin),
        recordLoadTime: (elapsedMs) => this.#recordLoadTime(elapsedMs),
      },
      new TransactionCore(cluster, options),
      options,
    );
  }

  /**
   * Called when this broker becomes the leader of a __transaction_state partition. Loads the
   * partition, and completes its prepared transactions.
   */
  onLeadership(partitionIndex: number, leaderEpoch: number, log: CoordinatorLog): void {
    this.#runtime.onLeadership(partitionIndex, leaderEpoch, log);
  }

  /** Called when this broker stops leading a __transaction_state partition. Idempotent. */
  onResignation(partitionIndex: number): void {
    this.#runtime.onResignation(partitionIndex);
  }

  /** Called after each metadata change, and so after each change of leadership. */
  onMetadataChanged(): void {
    this.#markers.refresh();
  }

  /** Returns the __transaction_state partition of the id, or null if the topic does not exist yet. */
  partitionFor(transactionalId: string): number | null {
    const count = this.#shardCount();
    return count === null ? null : coordinatorPartition(transactionalId, count);
  }

  /** Handles InitProducerId with a transactional id. An ongoing transaction is aborted first. */
  initProducer(request: Omit<InitCommand, "kind">): Promise<ProducerResult> {
    const { transactionalId, timeoutMs } = request;
    if (transactionalId !== "" && (timeoutMs <= 0 || timeoutMs > this.#options.maxTimeoutMs)) {
      return Promise.resolve(errorResult("INVALID_TRANSACTION_TIMEOUT"));
    }
    return this.#submit({ kind: "init", ...request });
  }

  /** Adds partitions, which must exist, to the producer's transaction. */
  async addPartitions(request: Omit<AddPartitionsCommand, "kind">): Promise<ErrorName> {
    return (await this.#submit({ kind: "addPartitions", ...request })).error;
  }

  /**
   * Handles AddPartitionsToTxn of any version. Partition leaders send version 5, with `topicIds`.
   * A topic with another id counts as unknown: this broker may not have seen it being recreated, and
   * would drop the new topic's markers on learning that the old one is deleted.
   */
  addPartitionsToTxn(
    request: AddPartitionsToTxnRequest,
    apiVersion: number,
    access: Access,
    topicIds?: ReadonlySet<Uuid>,
  ): Promise<AddPartitionsToTxnResponse> {
    const { topicsByName } = this.#dependencies.metadata.image;
    const ids = this.#options.switches.verifiesTopicsByName ? undefined : topicIds;
    return addOrVerifyPartitions(request, apiVersion, {
      access,
      exists: (name, index) => {
        const topic = topicsByName.get(name);
        return topic?.partitions[index] !== undefined && (ids?.has(topic.topicId) ?? true);
      },
      add: (command) => this.addPartitions(command),
      verify: (claim) => this.#verify(claim),
    });
  }

  /** Handles EndTxn. Resolves once the outcome is committed, before the markers are written. */
  endTransaction(request: Omit<EndCommand, "kind">): Promise<ProducerResult> {
    return this.#submit({ kind: "end", ...request });
  }

  /** Handles DescribeTransactions using the committed state. Returns one result per id, in order. */
  async describeTransactions(ids: readonly string[]): Promise<TransactionDescription[]> {
    const describe = async (id: string): Promise<TransactionDescription> => {
      const metadata = (await this.#readConfirmed(id)) ?? "TRANSACTIONAL_ID_NOT_FOUND";
      const isError = typeof metadata === "string";
      return isError ? describeError(id, metadata) : describeTransaction(id, metadata);
    };
    return await mapInSlices(this.#dependencies.clock, ids, describe);
  }

  /** Handles ListTransactions using the committed state. Fails while any shard is loading. */
  async listTransactions(
    request: ListTransactionsRequest,
  ): Promise<{ readonly errorCode: number; readonly transactionStates: TransactionListing[] }> {
    try {
      const list = transactionLister(request, this.#dependencies.clock.wallMs());
      const found = (await this.#runtime.readAll(list)).flat();
      const transactionStates = this.#idFilter.apply(request.transactionalIdPattern ?? "", found);
      return { errorCode: errorCode("NONE"), transactionStates };
    } catch (error) {
      return { errorCode: errorCode(clientErrorName(error)), transactionStates: [] };
    }
  }

  /** Begins to remove an id as if `transactional.id.expiration.ms` had passed. An open transaction prevents that. */
  expireId(transactionalId: string): void {
    this.#runtime.broadcast({ kind: "removeIfExpired", transactionalId, expirationMs: -Infinity });
  }

  stats(): TransactionStats {
    return { loads: this.#loads, ended: this.#ended, markers: this.#markers.countMarkers() };
  }

  /** Closes the coordinator, failing all waiting requests with NOT_COORDINATOR. Idempotent. */
  async close(): Promise<void> {
    const closed = this.#runtime.close();
    this.#markers.refresh();
    this.#timers.close();
    await closed;
  }

  /**
   * Returns the result of verification for each partition. It never waits for a transaction to
   * complete: a write that arrives during completion is late, and must not join the next one.
   */
  async #verify({ transactionalId, partitions, ...producer }: Claim): Promise<PartitionCheck> {
    const checkOf = (metadata: TransactionMetadata | undefined | ErrorName): PartitionCheck =>
      typeof metadata === "string"
        ? () => metadata
        : (topic, partitionIndex) => verifyPartition(metadata, producer, topic, partitionIndex);
    const check = checkOf(this.#readCommitted(transactionalId));
    const isVerified = [...partitions].every(([topic, indexes]) =>
      [...indexes].every((partitionIndex) => check(topic, partitionIndex) === "NONE"),
    );
    // The partition leader detects a stale success by the coordinator epoch of the producer's last
    // marker. A stale failure would reach the producer, for which it can be fatal.
    return isVerified ? check : checkOf(await this.#readConfirmed(transactionalId));
  }

  /** Like `#readCommitted`, but returns NOT_COORDINATOR if another coordinator may have taken over. */
  async #readConfirmed(id: string): Promise<TransactionMetadata | undefined | ErrorName> {
    const partitionIndex = this.partitionFor(id);
    const read = () => this.#readCommitted(id);
    if (id === "" || partitionIndex === null) return read();
    return await this.#runtime.linearize(partitionIndex, read).catch(clientErrorName);
  }

  /** Returns the id's committed state, undefined if the id is unknown, or the error for clients. */
  #readCommitted(transactionalId: string): TransactionMetadata | undefined | ErrorName {
    if (transactionalId === "") return "INVALID_REQUEST";
    const partitionIndex = this.partitionFor(transactionalId);
    if (partitionIndex === null || !this.#runtime.mayAck(partitionIndex)) return "NOT_COORDINATOR";
    try {
      return this.#runtime.read(partitionIndex, ({ transactions }) =>
        transactions.getCommitted(transactionalId),
      );
    } catch (error) {
      return clientErrorName(error);
    }
  }

  async #submit(command: RequestCommand): Promise<ProducerResult> {
    const { transactionalId } = command;
    if (transactionalId === "") return errorResult("INVALID_REQUEST");
    const partitionIndex = this.partitionFor(transactionalId);
    if (partitionIndex === null) return errorResult("NOT_COORDINATOR");
    try {
      // On stale state, an EndTxn would look like a retry, and succeed without ending anything.
      return await this.#runtime.linearize(partitionIndex, () =>
        this.#runUntilDecided(partitionIndex, command),
      );
    } catch (error) {
      if (error instanceof TransactionLimitError) {
        this.#clientLogger.warn({ transactionalId }, `Rejected a request: ${error.message}`);
      }
      return errorResult(clientErrorName(error));
    }
  }

  /**
   * Runs a command, and runs it again if it needed a producer id or met a prepared transaction. To
   * the state machine, a request that waited is the same as one that arrived later.
   */
  async #runUntilDecided(partitionIndex: number, first: RequestCommand): Promise<ProducerResult> {
    const { clock } = this.#dependencies;
    // A classic EndTxn never waits, because it would end whichever transaction is open afterwards.
    const mayWait = first.kind !== "end" || first.transactionVersion >= EPOCH_BUMP_VERSION;
    const deadlineMs = clock.nowMs() + completionWaitMsOf(first, this.#options.switches);
    let command = first;
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
      const waitMs = Math.max(0, deadlineMs - clock.nowMs());
      const finished =
        mayWait && waitMs > 0 ? this.#markers.whenFinished(first.transactionalId, waitMs) : null;
      if (finished !== null) await finished;
      const response = await this.#runtime.submit(partitionIndex, command);
      if (response === NEEDS_PRODUCER_ID) {
        command = { newProducerId: await this.#nextProducerId(), ...command };
      } else if (response.error !== "CONCURRENT_TRANSACTIONS" || clock.nowMs() >= deadlineMs) {
        return response;
      }
    }
    return errorResult("CONCURRENT_TRANSACTIONS");
  }

  async #nextProducerId(): Promise<number> {
    try {
      return await this.#dependencies.nextProducerId();
    } catch (cause) {
      if (!(cause instanceof KafkaError)) throw cause;
      // Clients retry this error.
      throw new KafkaError("COORDINATOR_LOAD_IN_PROGRESS", cause.message, { cause });
    }
  }

  #runEffect(effect: TransactionEffect, origin: EffectOrigin<TransactionCommand>): void {
    if (effect.kind === "repeatWithProducerId") {
      this.#nextProducerId().then(
        (newProducerId) => origin.enqueue({ newProducerId, ...effect.command }),
        (error: unknown) => {
          const message = "Failed to allocate a producer id for an abort; the next scan retries";
          this.#logger.warn({ error }, message);
        },
      );
      return;
    }
    const { transactionalId, prepared, outcome } = effect;
    if (outcome !== null) this.#ended[outcome] += 1;
    if (outcome === "timeout") {
      const { producerId, timeoutMs } = prepared;
      const fields = { transactionalId, producerId, timeoutMs };
      this.#logger.info(fields, "Aborting a transaction that exceeded its transaction.timeout.ms");
    }
    this.#markers.start(transactionalId, prepared, origin);
  }

  #recordLoadTime(elapsedMs: number): void {
    this.#loads.count += 1;
    this.#loads.totalMs += elapsedMs;
    this.#loads.maxMs = Math.max(this.#loads.maxMs, elapsedMs);
  }

  #shardCount(): number | null {
    const { topicsByName } = this.#dependencies.metadata.pendingImage;
    return topicsByName.get(TRANSACTION_STATE_TOPIC)?.partitions.length ?? null;
  }
}

/** Returns how long a request may wait for the markers of the producer's previous transaction. */
function completionWaitMsOf(command: RequestCommand, switches: Switches): number {
  if (!switches.rejectsConcurrentTransactions) return COMPLETION_WAIT_MS;
  const isRetriedByLeader =
    command.kind === "addPartitions" && command.transactionVersion >= EPOCH_BUMP_VERSION;
  return isRetriedByLeader ? KAFKA_ADD_PARTITIONS_WAIT_MS : 0;
}
