import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Address } from "../../../base/address.ts";
import { ClusterClient, requestMetadata } from "../../../client/cluster-client.ts";
import { ClusterError } from "../../../client/errors.ts";
import { readReplicaOffsets, type ReplicaOffsets } from "../../../client/replica-offsets.ts";
import type { SendRequest } from "../../../client/send-request.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../intercept/call.ts";
import { APIS } from "../../../protocol/apis.ts";
import type { NodeView, PartitionView } from "../../../server/process/parent.ts";
import type { PartitionId } from "../nodes/node.ts";

const REQUEST_TIMEOUT_MS = 10_000;
const METADATA_TOPIC = "__cluster_metadata";
const SOFTWARE = { clientSoftwareName: "holdfast", clientSoftwareVersion: "1" };

type Metadata = Pick<NodeView, "offset" | "brokers" | "partitions">;
const NO_METADATA: Metadata = { offset: -1, brokers: [], partitions: [] };

export interface KafkaViewerOptions {
  readonly nodeId: number;
  readonly logDirectory: string;
  /** The node's client listener, or null if it is not a broker. */
  readonly broker: Address | null;
  /** The node's controller listener, or null if it is not a controller. */
  readonly controller: Address | null;
  /** Whether the version of Kafka has eligible leader replicas (KIP-966). */
  readonly hasElr: boolean;
}

/**
 * Reads the state of one Apache Kafka process. The node answers each request without another node, so a view also
 * shows what an isolated node believes. Each method resolves with null if the node does not respond.
 */
export class KafkaViewer {
  readonly #options: KafkaViewerOptions;
  readonly #client = new ClusterClient({
    clientId: SUPERVISOR_CLIENT_ID,
    security: {},
    timeoutMs: REQUEST_TIMEOUT_MS,
  });
  #metadata = NO_METADATA;

  constructor(options: KafkaViewerOptions) {
    this.#options = options;
  }

  view(): Promise<NodeView | null> {
    const { nodeId, broker } = this.#options;
    return unlessSilent(async () => {
      const [metadata, quorum] = await Promise.all([this.#readMetadata(), this.#readQuorum()]);
      const isFenced = broker !== null && metadata.brokers.every(({ id }) => id !== nodeId);
      const failedChecks = isFenced ? ["The active controller has fenced it."] : [];
      return { isJoiningQuorum: false, failedChecks, ...metadata, ...quorum };
    });
  }

  replicas(ids: readonly PartitionId[]): Promise<readonly (ReplicaOffsets | null)[] | null> {
    const { broker } = this.#options;
    if (broker === null) return Promise.resolve(null);
    return unlessSilent(() => readReplicaOffsets(this.#client.senderTo(broker), ids));
  }

  close(): void {
    this.#client.close();
  }

  /**
   * Under KRaft, the epoch of the finalized features is the metadata offset that the broker has applied. It orders
   * the views of different brokers, and saves the Metadata request while it is unchanged.
   */
  async #readMetadata(): Promise<Metadata> {
    const { broker, hasElr } = this.#options;
    if (broker === null) return NO_METADATA;
    const send = this.#client.senderTo(broker);
    const { finalizedFeaturesEpoch: offset } = await send(APIS.apiVersions, 3, SOFTWARE);
    if (offset === this.#metadata.offset) return this.#metadata;
    const { brokers, topics } = await requestMetadata(send, null);
    const partitions = topics
      .flatMap(({ name, partitions }) =>
        partitions.map((each): PartitionView => ({
          topic: name ?? "",
          partition: each.partitionIndex,
          leader: each.leaderId < 0 ? null : each.leaderId,
          replicas: each.replicaNodes,
          isr: each.isrNodes,
          elr: [],
        })),
      )
      .sort((a, b) =>
        a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1,
      );
    this.#metadata = {
      offset,
      // No request reveals a broker's epoch.
      brokers: brokers.map(({ nodeId }) => ({ id: nodeId, epoch: 0 })).sort((a, b) => a.id - b.id),
      partitions: hasElr ? await withElr(send, partitions) : partitions,
    };
    return this.#metadata;
  }

  /**
   * Only the Raft leader answers DescribeQuorum, so the leader that a node follows comes from its `quorum-state`
   * file (KIP-595). A leader that has resigned is still named there, and DescribeQuorum reveals that.
   */
  async #readQuorum(): Promise<Pick<NodeView, "controllerId" | "committedOffset">> {
    const { nodeId, logDirectory, controller } = this.#options;
    const controllerId = leaderIdIn(join(logDirectory, `${METADATA_TOPIC}-0`, "quorum-state"));
    if (controllerId !== nodeId || controller === null) return { controllerId };
    const { topics } = await this.#client.senderTo(controller)(APIS.describeQuorum, 0, {
      topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }],
    });
    const quorum = topics[0]?.partitions[0];
    // A new leader has no high watermark until it has committed a record.
    if (quorum?.errorCode !== 0 || quorum.highWatermark < 0) return { controllerId: null };
    return { controllerId, committedOffset: quorum.highWatermark - 1 };
  }
}

/** Adds the eligible leader replicas, which Metadata lacks. A partition with a complete ISR has none. */
async function withElr(
  send: SendRequest,
  partitions: readonly PartitionView[],
): Promise<readonly PartitionView[]> {
  const shrunk = partitions.filter(({ isr, replicas }) => isr.length < replicas.length);
  if (shrunk.length === 0) return partitions;
  const names = [...new Set(shrunk.map(({ topic }) => topic))];
  const { topics } = await send(APIS.describeTopicPartitions, 0, {
    topics: names.map((name) => ({ name })),
  });
  return partitions.map((view) => {
    const described = topics
      .find(({ name }) => name === view.topic)
      ?.partitions.find(({ partitionIndex }) => partitionIndex === view.partition);
    return { ...view, elr: described?.eligibleLeaderReplicas ?? [] };
  });
}

function leaderIdIn(path: string): number | null {
  try {
    const [, id] = /"leaderId":\s*(\d+)/.exec(readFileSync(path, "utf8")) ?? [];
    return id === undefined ? null : Number(id);
  } catch {
    // The node has not taken part in an election yet.
    return null;
  }
}

async function unlessSilent<T>(read: () => Promise<T>): Promise<T | null> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof ClusterError && ["TIMEOUT", "CLOSED"].includes(error.code)) return null;
    throw error;
  }
}
