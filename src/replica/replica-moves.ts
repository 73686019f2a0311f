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
import { toKafkaError } from "./partition/errors.ts";

/** The broker services that ReplicaMoves uses. */
export interface ReplicaMovesDependencies {
  readonly replicas: ReplicaManager;
  readonly logs: Pick<
    LogManager,
    "beginMove" | "directories" | "interruptedMoves" | "openLog" | "pathOf" | "preferPath"
  >;
  /**
   * Tells the controller which log directory holds this broker's replica. It times out quickly,
   * because the partition may be unavailable during the call. Throws KafkaError.
   */
  readonly assignDirectory: (
    partition: { readonly topicId: Uuid; readonly partitionIndex: number },
    directoryId: Uuid,
  ) => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Delay before retrying when the controller is unreachable. */
const RETRY_MS = 1_000;

interface RunningMove {
  readonly path: string;
  readonly move: LogMove;
  readonly done: Promise<void>;
}

/**
 * Moves replicas between this broker's log directories (KIP-113). The copy runs in the background
 * and survives leadership changes. The partition stops accepting appends only while the final part
 * is copied; clients then get NOT_LEADER_OR_FOLLOWER and retry.
 */
export class ReplicaMoves {
  readonly #dependencies: ReplicaMovesDependencies;
  /** The moves in progress, keyed by topic and partition index. */
  readonly #running = new Map<string, RunningMove>();
  readonly #requests = new Mailbox();
  #isClosed = false;

  constructor(dependencies: ReplicaMovesDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Starts moving a replica to the log directory at `path`, unless it is already there or moving
   * there. A move to a different directory is cancelled first. Resolves with null, or with the
   * AlterReplicaLogDirs error.
   */
  alter(topic: string, partitionIndex: number, path: string): Promise<ErrorName | null> {
    return this.#requests.run(async () => {
      const error = await this.#alter(topic, partitionIndex, path);
      // The replica is not open yet. kafka-reassign-partitions retries only on
      // REPLICA_NOT_AVAILABLE.
      return error === "NOT_LEADER_OR_FOLLOWER" ? "REPLICA_NOT_AVAILABLE" : error;
    });
  }

  /**
   * Restarts the moves that a shutdown or crash interrupted. Call it once, after all partitions are
   * open.
   */
  async resume(): Promise<void> {
    const { logs, replicas, logger } = this.#dependencies;
    for (const { topic, partitionIndex, topicId, path } of logs.interruptedMoves) {
      if (topicId === null || replicas.replica(topicId, partitionIndex) === undefined) continue;
      const error = await this.alter(topic, partitionIndex, path);
      if (error === null) continue;
      logger.warn(
        { topic, partitionIndex, path, error },
        "Failed to restart an interrupted log directory move",
      );
    }
  }

  /** Stops the running moves, which `resume` restarts after the next startup. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#requests.close();
    for (const { move } of this.#running.values()) move.stop();
    await Promise.all([...this.#running.values()].map(({ done }) => done));
  }

  async #alter(topic: string, partitionIndex: number, path: string): Promise<ErrorName | null> {
    const { logs } = this.#dependencies;
    const key = `${topic}-${partitionIndex}`;
    const rejection = this.#validate(topic, partitionIndex, path);
    if (rejection !== null) return rejection;
    const running = this.#running.get(key);
    if (running?.path === path) return null;
    running?.move.stop();
    await running?.done;
    const replica = this.#find(topic, partitionIndex);
    if (typeof replica === "string") {
      // As in Kafka, a replica that does not exist yet will be created in the requested directory.
      if (replica !== "KAFKA_STORAGE_ERROR") logs.preferPath(topic, partitionIndex, path);
      return replica;
    }
    if (logs.pathOf(topic, partitionIndex) === path) return null;
    // An offline directory may hold a copy of the replica, which would reappear when the directory
    // returns.
    if (logs.directories.some(({ isOnline }) => !isOnline)) return "KAFKA_STORAGE_ERROR";
    try {
      const move = await logs.beginMove(replica, path);
      const done = this.#run(replica, move).finally(() => this.#running.delete(key));
      this.#running.set(key, { path, move, done });
      return null;
    } catch (error) {
      return toKafkaError(error).errorName;
    }
  }

  #find(topic: string, partitionIndex: number): Replica | ErrorName {
    const { replicas } = this.#dependencies;
    const hosts = replicas.topicByName(topic);
    const replica = replicaOf(hosts?.partitions.get(partitionIndex));
    return replica ?? replicas.find(hosts, partitionIndex, false);
  }

  #validate(topic: string, partitionIndex: number, path: string): ErrorName | null {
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
      await this.#waitForController(id, move);
      // Copy the records appended in the meantime.
      await move.copy();
      await replicas.replaceLog(id, (replica) => this.#complete(replica, move));
    } catch (error) {
      const reason = expectedError(error);
      if (!this.#isIntended(reason))
        logger.error({ topic, partitionIndex, error: reason }, "Log directory move failed");
    }
    // Clean up the copy, if any is left; the topic may also have been deleted. On shutdown, keep it
    // so that the move restarts.
    if (!this.#isClosed) await move.abort();
  }

  /**
   * Waits until the controller is reachable, probing it by reassigning the replica to its current
   * directory. The controller must approve the new directory while the log is closed, so the log is
   * closed only right after a successful probe.
   */
  async #waitForController(id: PartitionId, move: LogMove): Promise<void> {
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
    throw new CopyAbortedError("The log directory move was cancelled");
  }

  /**
   * Completes a move and returns the log in its new directory. If that fails, reopens the log in
   * its old directory.
   */
  async #complete(replica: Replica, move: LogMove): Promise<PartitionLog> {
    const { logs, assignDirectory, logger } = this.#dependencies;
    const { topic, partitionIndex, topicId } = replica;
    try {
      return await move.complete({
        highWatermark: () => replica.highWatermark,
        assign: (directoryId) => assignDirectory(replica, directoryId),
      });
    } catch (error) {
      const reason = expectedError(error);
      if (!this.#isClosed) await move.abort();
      if (!this.#isIntended(reason)) {
        logger.error(
          { topic, partitionIndex, error: reason },
          "Failed to complete the log directory move; the replica stays in its old directory",
        );
      }
      const { directoryId } = move.from;
      return await logs.openLog({ topic, partitionIndex, topicId, directoryId }, move.log.config);
    }
  }

  /** Whether a move has ended because it was cancelled or the broker is shutting down. */
  #isIntended(reason: Error): boolean {
    return this.#isClosed || reason instanceof CopyAbortedError;
  }
}

/**
 * Returns the error if it is an expected reason for a move to fail. Anything else is a bug and is
 * rethrown.
 */
function expectedError(error: unknown): Error {
  const isExpected =
    error instanceof KafkaError || error instanceof DiskError || error instanceof CopyAbortedError;
  if (isExpected) return error;
  throw error;
}
