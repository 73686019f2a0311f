import { type Clock, delay } from "../base/clock.ts";
import { DiskError } from "../base/disk.ts";
import type { Uuid } from "../base/ids.ts";
import type { Logger } from "../base/logger.ts";
import { Mailbox } from "../base/mailbox.ts";
import { type ErrorName, KafkaError } from "../protocol/errors/kafka-error.ts";
import { CopyAbortedError } from "../storage/manager/log-copy.ts";
import type { LogManager, PartitionId } from "../storage/manager/log-manager.ts";
import type { LogMove } from "../storage/manager/log-moves.ts";
import { fitsFutureName } from "../storage/format/file-names.ts";
import type { ReplicaManager } from "./manager.ts";
import { type Replica, replicaOf } from "./hosted-topic.ts";
import type { PartitionLog } from "./partition/partition-log.ts";
import { refusalOf } from "./partition/rejection.ts";

export interface ReplicaMovesDependencies {
  readonly replicas: ReplicaManager;
  readonly logs: Pick<
    LogManager,
    "beginMove" | "directories" | "interruptedMoves" | "openLog" | "pathOf" | "preferPath"
  >;
  /** Makes the cluster know where this node's replica lies, or gives up soon: nobody is served meanwhile. Throws KafkaError. */
  readonly assignDirectory: (
    partition: { readonly topicId: Uuid; readonly partitionIndex: number },
    directoryId: Uuid,
  ) => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Until a controller is looked for again. */
const RETRY_MS = 1_000;

interface RunningMove {
  readonly path: string;
  readonly move: LogMove;
  readonly done: Promise<void>;
}

/**
 * Moves replicas between the log directories of this node (KIP-113): in the background, while they are
 * led or follow, whatever changes about that. Only at the end a partition takes no appends for as long as it takes
 * to copy the rest; clients are told NOT_LEADER_OR_FOLLOWER then, on which they ask again.
 */
export class ReplicaMoves {
  readonly #dependencies: ReplicaMovesDependencies;
  /** By partition. */
  readonly #running = new Map<string, RunningMove>();
  readonly #requests = new Mailbox();
  #isClosed = false;

  constructor(dependencies: ReplicaMovesDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Begins to move the replica to the directory of that path, unless it is there or on its way; one that
   * is on its way elsewhere turns round. null: done so, or why not, in Kafka's words.
   */
  alter(topic: string, partitionIndex: number, path: string): Promise<ErrorName | null> {
    return this.#requests.run(async () => {
      const error = await this.#alter(topic, partitionIndex, path);
      // Of a replica that is not open yet: kafka-reassign-partitions asks again on this one alone.
      return error === "NOT_LEADER_OR_FOLLOWER" ? "REPLICA_NOT_AVAILABLE" : error;
    });
  }

  /** Begins anew what the last run did not complete. Called once, when all partitions are open. */
  async resume(): Promise<void> {
    const { logs, replicas, logger } = this.#dependencies;
    for (const { topic, partitionIndex, topicId, path } of logs.interruptedMoves) {
      if (topicId === null || replicas.replica(topicId, partitionIndex) === undefined) continue;
      const error = await this.alter(topic, partitionIndex, path);
      if (error === null) continue;
      logger.warn({ topic, partitionIndex, path, error }, "a move could not be begun anew");
    }
  }

  /** Ends what runs; it is begun anew after the next start. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#requests.close();
    for (const { move } of this.#running.values()) move.stop();
    await Promise.all([...this.#running.values()].map(({ done }) => done));
  }

  async #alter(topic: string, partitionIndex: number, path: string): Promise<ErrorName | null> {
    const { logs } = this.#dependencies;
    const key = `${topic}-${partitionIndex}`;
    const refusal = this.#refusalOf(topic, partitionIndex, path);
    if (refusal !== null) return refusal;
    const running = this.#running.get(key);
    if (running?.path === path) return null;
    running?.move.stop();
    await running?.done;
    const replica = this.#find(topic, partitionIndex);
    if (typeof replica === "string") {
      // One that is not there yet will be made where it is wanted, as in Kafka.
      if (replica !== "KAFKA_STORAGE_ERROR") logs.preferPath(topic, partitionIndex, path);
      return replica;
    }
    if (logs.pathOf(topic, partitionIndex) === path) return null;
    // A copy may lie in the one that is offline, and come back with it.
    if (logs.directories.some(({ isOnline }) => !isOnline)) return "KAFKA_STORAGE_ERROR";
    try {
      const move = await logs.beginMove(replica, path);
      const done = this.#run(replica, move).finally(() => this.#running.delete(key));
      this.#running.set(key, { path, move, done });
      return null;
    } catch (error) {
      return refusalOf(error).errorName;
    }
  }

  #find(topic: string, partitionIndex: number): Replica | ErrorName {
    const { replicas } = this.#dependencies;
    const hosts = replicas.topicByName(topic);
    const replica = replicaOf(hosts?.partitions.get(partitionIndex));
    return replica ?? replicas.find(hosts, partitionIndex, false);
  }

  #refusalOf(topic: string, partitionIndex: number, path: string): ErrorName | null {
    if (!fitsFutureName(topic, partitionIndex)) return "INVALID_TOPIC_EXCEPTION";
    const target = this.#dependencies.logs.directories.find((each) => each.path === path);
    if (target === undefined) return "LOG_DIR_NOT_FOUND";
    return target.isOnline ? null : "KAFKA_STORAGE_ERROR";
  }

  async #run({ topic, topicId, partitionIndex }: PartitionId, move: LogMove): Promise<void> {
    const { replicas, logger } = this.#dependencies;
    const id = { topic, topicId, partitionIndex };
    try {
      await move.copy();
      await this.#whenControlled(id, move);
      // What has come since.
      await move.copy();
      await replicas.replaceLog(id, (replica) => this.#complete(replica, move));
    } catch (error) {
      const reason = reasonOf(error);
      const isMeant = this.#isClosed || reason instanceof CopyAbortedError;
      if (!isMeant) logger.error({ topic, partitionIndex, error: reason }, "a move was given up");
    }
    // Also when the topic was deleted meanwhile; of one that has arrived nothing is left here. What a stop
    // leaves says that the move is to begin anew.
    if (!this.#isClosed) await move.giveUp();
  }

  /**
   * A controller has to agree to the new place while the log is closed. So it is closed only when one has just
   * answered: it was told the old place again.
   */
  async #whenControlled(id: PartitionId, move: LogMove): Promise<void> {
    const { assignDirectory, clock } = this.#dependencies;
    while (move.isWanted) {
      try {
        await assignDirectory(id, move.from.directoryId);
        return;
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        await delay(clock, RETRY_MS);
      }
    }
    throw new CopyAbortedError("the log is not to move any more");
  }

  /** The log in its new place, or else in its old one. */
  async #complete(replica: Replica, move: LogMove): Promise<PartitionLog> {
    const { logs, assignDirectory, logger } = this.#dependencies;
    const { topic, partitionIndex, topicId } = replica;
    try {
      return await move.complete({
        highWatermark: () => replica.highWatermark,
        assign: (directoryId) => assignDirectory(replica, directoryId),
      });
    } catch (error) {
      const reason = reasonOf(error);
      if (!this.#isClosed) {
        await move.giveUp();
        logger.error({ topic, partitionIndex, error: reason }, "a move was given up at its end");
      }
      const { directoryId } = move.from;
      return await logs.openLog({ topic, partitionIndex, topicId, directoryId }, move.log.config);
    }
  }
}

/** Anything else is a bug, and is thrown on. */
function reasonOf(error: unknown): Error {
  const isExpected =
    error instanceof KafkaError || error instanceof DiskError || error instanceof CopyAbortedError;
  if (isExpected) return error;
  throw error;
}
