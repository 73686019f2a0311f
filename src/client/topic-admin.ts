// Admin requests for a topic. The functions reject with ClusterError.
import { APIS } from "../protocol/apis.ts";
import { errorName, isRetriable } from "../protocol/errors/kafka-error.ts";
import { checked } from "./checked.ts";
import type { ClusterClient } from "./cluster-client.ts";
import { type Deadline, Pending } from "./wait.ts";

const TIMEOUT_MS = 5_000;

/** A topic to create. By default, it has the brokers' replication factor and configs. */
interface NewTopic {
  readonly name: string;
  readonly numPartitions: number;
}

/** Creates a topic unless it exists, and resolves with its number of partitions. */
export function ensureTopic(
  client: ClusterClient,
  deadline: Deadline,
  topic: NewTopic,
): Promise<number> {
  return deadline.until<number>(`topic ${topic.name}`, async () => {
    const [found] = (await client.metadata([topic.name])).topics;
    const error = errorName(found?.errorCode ?? -1);
    if (error === "UNKNOWN_TOPIC_OR_PARTITION") await create(client, topic);
    return isRetriable(error)
      ? new Pending(`The metadata has ${error}.`)
      : checked(found).partitions.length;
  });
}

async function create(client: ClusterClient, topic: NewTopic): Promise<void> {
  const request = {
    topics: [{ replicationFactor: -1, assignments: [], configs: [], ...topic }],
    timeoutMs: TIMEOUT_MS,
  };
  const { topics } = await client.withAnyBroker((send) => send(APIS.createTopics, 7, request));
  const error = errorName(topics[0]?.errorCode ?? -1);
  if (error !== "TOPIC_ALREADY_EXISTS" && !isRetriable(error)) checked(topics[0]);
}
