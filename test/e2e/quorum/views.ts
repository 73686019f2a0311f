import { APIS } from "../../../src/protocol/apis.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { connectTo } from "../../support/connect.ts";

/** Sends DescribeQuorum to the node on `port` and returns the leader, voters and observers. */
export async function describeQuorum(port: number) {
  const partitions = [{ partitionIndex: 0 }];
  const topics = [{ topicName: "__cluster_metadata", partitions }];
  const response = await withClient(port, (client) =>
    client.request(APIS.describeQuorum, 2, { topics }),
  );
  const partition = response.topics[0]!.partitions[0]!;
  const keys = (replicas: typeof partition.observers) =>
    replicas.map(({ replicaId, replicaDirectoryId }) => ({ replicaId, replicaDirectoryId }));
  const { leaderId, leaderEpoch, currentVoters, observers } = partition;
  return {
    leaderId,
    leaderEpoch,
    voters: keys(currentVoters),
    observers: keys(observers),
    /** Each voter's metadata log end offset. */
    endOffsets: currentVoters.map(({ logEndOffset }) => logEndOffset),
  };
}

/**
 * Returns the leader of each user topic's first partition (-1 if none), according to the node on `port`.
 */
export async function fetchLeaders(port: number): Promise<Map<string, number>> {
  const { topics } = await withClient(port, (client) =>
    client.request(APIS.metadata, 12, {
      topics: null,
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: false,
    }),
  );
  return new Map(
    topics
      .filter(({ isInternal }) => !isInternal)
      .map(({ name, partitions }) => [name!, partitions[0]!.leaderId]),
  );
}

async function withClient<T>(port: number, use: (client: Connection) => Promise<T>): Promise<T> {
  const client = await connectTo(port);
  try {
    return await use(client);
  } finally {
    client.close();
  }
}
