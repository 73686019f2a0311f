import type { Clock } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import { ignore } from "../../base/ignore.ts";
import { KeyedMutex } from "../../base/keyed-mutex.ts";
import { type ErrorName, errorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { ReplicaManager } from "../../replica/manager.ts";
import type { LeaderPartition } from "../../replica/partition/leader-partition.ts";
import { coordinatorPartition } from "../../protocol/partition-for-key.ts";
import { type MetadataImage, NO_LEADER, type PartitionImage } from "../metadata/image.ts";
import { TRANSACTION_STATE_TOPIC } from "../../protocol/topic-names.ts";
import type {
  TransactionalWrite,
  TransactionPeer,
  TransactionPeers,
  VerificationGuard,
  VerifyWrite,
} from "./contract.ts";

export interface VerifierDependencies {
  readonly clock: Pick<Clock, "nowMs">;
  readonly replicas: Pick<ReplicaManager, "find" | "topicByName">;
  readonly peers: TransactionPeers;
  /** Returns a transactional id's coordinator and its epoch, or null if it has none. */
  readonly coordinatorOf: (transactionalId: string) => Coordinator | null;
  /** Returns the current value of `transaction.partition.verification.enable`. */
  readonly isEnabled: () => boolean;
}

type Coordinator = Pick<PartitionImage, "leader" | "leaderEpoch">;

/** Totals over the writes that were sent to a coordinator. */
export interface VerificationStats {
  count: number;
  failureCount: number;
  totalTimeMs: number;
}

type Response = Awaited<ReturnType<TransactionPeer["addPartitionsToTxn"]>>;

/** Returns the coordinator's result for one of the writes in a request. */
type Results = (write: TransactionalWrite) => ErrorName;

/** The writes of one transaction that go to the coordinator in one request. */
interface OpenRequest {
  readonly partitionsByTopic: Map<string, Set<number>>;
  readonly topicIds: Set<Uuid>;
  readonly results: Promise<Results>;
}

/** Coordinator errors that a producer does not expect from a write, and what it gets instead. */
const PRODUCER_ERRORS: Partial<Record<ErrorName, ErrorName>> = {
  PRODUCER_FENCED: "INVALID_PRODUCER_EPOCH",
  REQUEST_TIMED_OUT: "NETWORK_EXCEPTION",
  // The coordinator's metadata does not have another partition of the same request yet.
  OPERATION_NOT_ATTEMPTED: "COORDINATOR_NOT_AVAILABLE",
};

/**
 * Confirms with the transaction coordinator that a partition belongs to a producer's transaction, or
 * adds it, before the transaction's first write to that partition (KIP-890). Kafka calls this
 * AddPartitionsToTxnManager.
 */
export class TransactionVerifier {
  readonly stats: VerificationStats = { count: 0, failureCount: 0, totalTimeMs: 0 };
  readonly #dependencies: VerifierDependencies;
  /** The requests that have not been sent yet, so that further partitions can join them. */
  readonly #openRequests = new Map<string, OpenRequest>();
  /** One queue per producer and partition, while one of its writes waits for the coordinator. */
  readonly #appends = new KeyedMutex();

  constructor(dependencies: VerifierDependencies) {
    this.#dependencies = dependencies;
  }

  readonly verify: VerifyWrite = async (write) => {
    const { replicas } = this.#dependencies;
    const partition = replicas.find(replicas.topicByName(write.topic), write.partitionIndex, false);
    if (typeof partition === "string") throw new KafkaError(partition);
    return await this.#verify(partition, write);
  };

  /**
   * Verifies a write and then calls `append`, synchronously if there is nothing to wait for. The
   * writes of one producer to one partition are appended in call order, and do not delay other
   * producers. Throws (or rejects with) the errors of `verify` and `append`.
   */
  appendVerified<T>(
    partition: LeaderPartition,
    write: TransactionalWrite,
    append: (guard: VerificationGuard) => T | Promise<T>,
  ): T | Promise<T> {
    const key = `${write.topic}-${write.partitionIndex}/${write.producerId}`;
    const guard = this.#verify(partition, write);
    // The rejection is handled only when the write reaches the head of its queue.
    if (guard instanceof Promise) guard.catch(ignore);
    else if (!this.#appends.has(key)) return append(guard);
    return this.#appends.run(key, async () => await append(await guard));
  }

  #verify(
    partition: LeaderPartition,
    write: TransactionalWrite,
  ): VerificationGuard | Promise<VerificationGuard> {
    if (!write.addsPartition && !this.#dependencies.isEnabled()) return ignore;
    const { isOpen, guard, fail } = partition.beginVerification(write);
    if (isOpen) return guard;
    const { clock } = this.#dependencies;
    const startMs = clock.nowMs();
    const results = this.#knowsOnlyOldCoordinator(partition, write)
      ? Promise.resolve<Results>(() => "COORDINATOR_NOT_AVAILABLE")
      : this.#request(write, partition.topicId);
    return results.then((resultOf) => {
      const error = resultOf(write);
      this.stats.count += 1;
      this.stats.totalTimeMs += clock.nowMs() - startMs;
      if (error === "NONE") return guard;
      this.stats.failureCount += 1;
      fail();
      throw new KafkaError(PRODUCER_ERRORS[error] ?? error);
    });
  }

  /**
   * Whether the partition has a marker from a newer coordinator than the one in this broker's
   * metadata. The old one may not know of its successor either. It would then confirm a transaction
   * that has ended, and the write would hang (invariant `partition-verification`).
   */
  #knowsOnlyOldCoordinator({ log }: LeaderPartition, write: TransactionalWrite): boolean {
    const { coordinatorEpoch = -1 } = log.producerStatus(write.producerId) ?? {};
    const known = this.#dependencies.coordinatorOf(write.transactionalId);
    return known !== null && known.leaderEpoch < coordinatorEpoch;
  }

  /** Sends a write to the coordinator. The partitions of a Produce share a request. */
  #request(write: TransactionalWrite, topicId: Uuid): Promise<Results> {
    const { transactionalId, producerId, producerEpoch, addsPartition, topic } = write;
    const key = `${producerId}/${producerEpoch}/${addsPartition}/${transactionalId}`;
    let request = this.#openRequests.get(key);
    if (request === undefined) {
      const partitionsByTopic = new Map<string, Set<number>>();
      const topicIds = new Set<Uuid>();
      const response = Promise.resolve().then(() => {
        this.#openRequests.delete(key);
        return this.#send(write, { partitionsByTopic, topicIds });
      });
      request = {
        partitionsByTopic,
        topicIds,
        results: response.then(resultsOf, resultsOfFailure),
      };
      this.#openRequests.set(key, request);
    }
    const partitions = request.partitionsByTopic.get(topic) ?? new Set();
    request.partitionsByTopic.set(topic, partitions.add(write.partitionIndex));
    request.topicIds.add(topicId);
    return request.results;
  }

  #send(
    { transactionalId, producerId, producerEpoch, addsPartition }: TransactionalWrite,
    { partitionsByTopic, topicIds }: Omit<OpenRequest, "results">,
  ): Promise<Response> {
    const { peers, coordinatorOf } = this.#dependencies;
    const coordinator = coordinatorOf(transactionalId);
    if (coordinator === null) throw new KafkaError("COORDINATOR_NOT_AVAILABLE");
    const topics = Array.from(partitionsByTopic, ([name, all]) => ({ name, partitions: [...all] }));
    const request = {
      transactions: [
        { transactionalId, producerId, producerEpoch, verifyOnly: !addsPartition, topics },
      ],
      v3AndBelowTransactionalId: "",
      v3AndBelowProducerId: 0,
      v3AndBelowProducerEpoch: 0,
      v3AndBelowTopics: [],
    };
    return peers(coordinator.leader).addPartitionsToTxn(request, [...topicIds]);
  }
}

/** Returns the leader of the transactional id's partition of __transaction_state, or null. */
export function transactionCoordinatorOf(
  { topicsByName }: MetadataImage,
  transactionalId: string,
): Coordinator | null {
  const partitions = topicsByName.get(TRANSACTION_STATE_TOPIC)?.partitions;
  if (partitions === undefined) return null;
  const partition = partitions[coordinatorPartition(transactionalId, partitions.length)];
  return partition === undefined || partition.leader === NO_LEADER ? null : partition;
}

function resultsOf({ errorCode = 0, resultsByTransaction }: Response): Results {
  if (errorCode !== 0) return () => errorName(errorCode);
  const codes = new Map<string, number>();
  for (const { name, resultsByPartition } of resultsByTransaction[0]?.topicResults ?? []) {
    for (const { partitionIndex, partitionErrorCode } of resultsByPartition) {
      codes.set(`${name}-${partitionIndex}`, partitionErrorCode);
    }
  }
  return ({ topic, partitionIndex }) => {
    const code = codes.get(`${topic}-${partitionIndex}`);
    // A partition that the response leaves out has not been verified.
    return code === undefined ? "NETWORK_EXCEPTION" : errorName(code);
  };
}

function resultsOfFailure(error: unknown): Results {
  if (error instanceof KafkaError) return () => error.errorName;
  throw error;
}
