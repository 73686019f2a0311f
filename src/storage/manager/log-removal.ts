import { type Disk, isNotFound } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import type { Random } from "../../base/random.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { BackgroundTasks } from "./background-tasks.ts";
import { removeDirectory } from "./directory-files.ts";
import { type DirectoryHealth, storageError } from "./directory-health.ts";
import {
  type DirectoryMark,
  markedDirectoryName,
  PARTITION_METADATA,
} from "../format/file-names.ts";
import type { LogDirectory } from "./log-directory.ts";
import { listLogFiles } from "../format/log-files.ts";
import type { PartitionId } from "./options.ts";

export interface LogRemovalDependencies {
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
  readonly health: DirectoryHealth;
  readonly background: BackgroundTasks;
  /** A directory that is not removed to its end is gone on with at the next start. */
  readonly isClosing: () => boolean;
}

/** Takes partitions' directories out of the way. Their logs are closed, or are closed here. */
export class LogRemoval {
  readonly #dependencies: LogRemovalDependencies;

  constructor(dependencies: LogRemovalDependencies) {
    this.#dependencies = dependencies;
  }

  /** The name is free when it resolves, and what a crash leaves is removed at the next start. */
  async remove(directory: LogDirectory, key: string): Promise<void> {
    const { disk, health, background, isClosing } = this.#dependencies;
    const path = await this.#moveAside(directory, key, "delete");
    if (path === null) return;
    background.start(async () => {
      await health.guard(directory, () => removeDirectory(disk, path, () => !isClosing()));
    });
  }

  /** The name is free when it resolves, and the log is kept until somebody removes it. */
  async setAside(directory: LogDirectory, key: string): Promise<void> {
    const movedTo = await this.#moveAside(directory, key, "stray");
    if (movedTo === null) return;
    this.#dependencies.logger.warn(
      { directory: `${directory.path}/${key}`, movedTo },
      "other nodes have this partition now: its log is set aside, and may be removed when nothing " +
        "is missing there",
    );
  }

  /**
   * Takes whatever else has the name out of the way of the log that `id` says. It lies in `home`, or is to be made in one
   * of the directories: then it throws KafkaError KAFKA_STORAGE_ERROR where the disk refuses that, as the name must not be
   * used (E16).
   */
  async makeWay(
    directories: readonly LogDirectory[],
    home: LogDirectory | undefined,
    key: string,
    id: PartitionId,
  ): Promise<void> {
    for (const directory of directories) {
      if (directory === home || !directory.partitions.has(key)) continue;
      await this.#evict(directory, key, id, home !== undefined);
      if (home === undefined && directory.partitions.has(key)) throw storageError(directory);
    }
  }

  async #evict(
    directory: LogDirectory,
    key: string,
    id: PartitionId,
    isFound: boolean,
  ): Promise<void> {
    const { disk, health, logger } = this.#dependencies;
    const path = `${directory.path}/${key}`;
    const stored = directory.partitions.get(key);
    if (stored?.topicId === null) {
      const files = await health.guard(directory, () => listLogFiles(disk, path));
      if (files === null) return;
      if (files.segmentBases.length === 0) {
        // A crash came before its first file: there is nothing in it.
        directory.partitions.delete(key);
        return;
      }
      // It may be the very log: led empty, it would have all followers throw theirs away (E14).
      if (!isFound) throw unnamed(path, id);
    }
    if (stored?.topicId === id.topicId) {
      // A crash or a full disk came between the two ends of a move, and the other log counts.
      logger.info(
        { directory: path },
        "removing the log that a move to another directory has left",
      );
      await this.remove(directory, key);
      await health.guard(directory, () => directory.checkpoints.dropStale());
      return;
    }
    const movedTo = await this.#moveAside(directory, key, "stray");
    logger.warn(
      { directory: path, foundTopicId: stored?.topicId, topicId: id.topicId, movedTo },
      "moved a directory of another topic aside: it stays there until somebody removes it",
    );
  }

  /** null: the directory is offline, and the log only forgotten. */
  async #moveAside(
    directory: LogDirectory,
    key: string,
    mark: DirectoryMark,
  ): Promise<string | null> {
    const { disk, health, random } = this.#dependencies;
    await directory.logs.get(key)?.abandon();
    const uniqueId = random.bytes(16).toString("hex");
    const path = `${directory.path}/${markedDirectoryName(key, uniqueId, mark)}`;
    const moved = await health.guard(directory, async () => {
      try {
        await disk.rename(`${directory.path}/${key}`, path);
      } catch (error) {
        // Nothing was ever written to it: there is nothing to move.
        if (!isNotFound(error)) throw error;
      }
      await directory.forget(key);
      return path;
    });
    if (moved === null) directory.logs.delete(key);
    // Where there only was no room the name is still taken, and whoever wants it tries again (E16).
    if (directory.failure !== null) directory.partitions.delete(key);
    return moved;
  }
}

function unnamed(path: string, { topicId }: PartitionId): KafkaError {
  return new KafkaError(
    "KAFKA_STORAGE_ERROR",
    `${path} holds records, and its ${PARTITION_METADATA} does not say of which topic: if they are of ` +
      `this one, write it ("version: 0", then "topic_id: ${topicId}"), else take the directory away; ` +
      "then restart",
  );
}
