import { resolve } from "node:path";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { AlterReplicaLogDirsResponse } from "../../../protocol/messages/34-alter-replica-log-dirs.ts";
import type { ReplicaMoves } from "../../../replica/replica-moves.ts";
import type { LogManager } from "../../../storage/manager/log-manager.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

// AlterReplicaLogDirs, versions 1-2 (KIP-113); v2 is flexible. Moves replicas between this broker's
// log directories. Responds once the move has started; DescribeLogDirs reports its progress.

type TopicResponse = AlterReplicaLogDirsResponse["results"][number];

export interface AlterReplicaLogDirsDependencies {
  readonly moves: Pick<ReplicaMoves, "alter">;
  readonly logs: Pick<LogManager, "directories">;
}

export function alterReplicaLogDirsHandler(
  dependencies: AlterReplicaLogDirsDependencies,
): TypedApiHandler<
  typeof APIS.alterReplicaLogDirs.request,
  typeof APIS.alterReplicaLogDirs.response
> {
  return handlerFor(APIS.alterReplicaLogDirs, { cluster: "Alter" }, async ({ dirs }) => {
    const results = new Map<string, TopicResponse>();
    for (const { path, topics } of dirs) {
      for (const { name, partitions } of topics) {
        const response = results.get(name) ?? { topicName: name, partitions: [] };
        results.set(name, response);
        for (const partitionIndex of partitions) {
          const error = await alter(dependencies, path, name, partitionIndex);
          response.partitions.push({ partitionIndex, errorCode: errorCode(error ?? "NONE") });
        }
      }
    }
    return { throttleTimeMs: 0, results: [...results.values()] };
  });
}

/**
 * Starts moving one replica. Clients identify the target directory by its absolute path, as
 * DescribeLogDirs reports it.
 */
async function alter(
  { moves, logs }: AlterReplicaLogDirsDependencies,
  absolutePath: string,
  topic: string,
  partitionIndex: number,
): Promise<ErrorName | null> {
  const directory = logs.directories.find(({ path }) => resolve(path) === absolutePath);
  if (directory === undefined) return "LOG_DIR_NOT_FOUND";
  return await moves.alter(topic, partitionIndex, directory.path);
}
