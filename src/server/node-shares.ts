import { must } from "../base/assert.ts";
import type { MemoryBudget } from "../base/memory-budget.ts";
import type { Ports } from "../base/ports.ts";
import type { TimerQueue } from "../base/timer-queue.ts";
import { SHARE_GROUP_STATE_TOPIC } from "../protocol/topic-names.ts";
import { ClientBatches } from "../replica/client-batches.ts";
import type { ReplicaManager } from "../replica/manager.ts";
import { shareCoordinatorOptionsOf } from "./broker-options.ts";
import type { BrokerConfig } from "./config/keys.ts";
import { CREATE_TOPICS } from "./controller/commands.ts";
import type { CreatableTopic } from "./controller/create-topics.ts";
import type { MetadataManager } from "./lifecycle/metadata-manager.ts";
import type { MetadataImage } from "./metadata/image.ts";
import type { TopicConfigs } from "./metadata/topic-configs.ts";
import { type FetchHighWatermarks, fetchHighWatermarks } from "./peers/high-watermarks.ts";
import type { NodeMetadata } from "./node-metadata.ts";
import { openCallPeers } from "./peers/call-peers.ts";
import { SHARE_CALLS } from "./peers/share-calls.ts";
import { UNRESTRICTED } from "./security/acl/access.ts";
import type { SharePersister } from "./share/contract.ts";
import { deadLetterAppender } from "./share/dead-letters/appender.ts";
import { deadLetterWriter } from "./share/dead-letters/writer.ts";
import { SharePartitionManager } from "./share/delivery/manager.ts";
import { Retries } from "./share/retries.ts";
import { ShareCoordinator } from "./share/state/coordinator.ts";
import { CoordinatorPersister } from "./share/state/persister.ts";
import { statePruner } from "./share/state/pruning.ts";

export interface NodeSharesDependencies extends Pick<NodeMetadata, "metadata" | "peers"> {
  readonly ports: Ports;
  readonly timers: TimerQueue;
  readonly replicas: ReplicaManager;
  readonly topicConfigs: TopicConfigs;
  readonly memory: MemoryBudget;
  /** Registers a cleanup action. The node runs them in reverse order when it closes. */
  readonly onClose: (close: () => Promise<void> | void) => void;
}

/** The parts of a broker that serve share groups. */
export interface NodeShares {
  readonly shareCoordinator: ShareCoordinator;
  readonly sharePersister: SharePersister;
  readonly shares: SharePartitionManager;
  /** Asks the partitions' leaders for their high watermarks, from which a share group's lag follows. */
  readonly highWatermarks: FetchHighWatermarks;
}

/** Timeout for creating a dead-letter topic. It is long enough to outlast a controller election. */
const CREATION_TIMEOUT_MS = 10_000;

/** Creates the share coordinator and the manager of share partitions, and connects them to the other brokers. */
export function openNodeShares(
  dependencies: NodeSharesDependencies,
  config: BrokerConfig,
): NodeShares {
  const { metadata, peers, replicas, timers, topicConfigs, memory, onClose } = dependencies;
  const { clock, logger, offload } = dependencies.ports;
  const image = (): MetadataImage => metadata.image;
  const nodeId = config["node.id"];
  const retries = new Retries(clock, timers);
  onClose(() => retries.close());
  const shareCoordinator = new ShareCoordinator(
    { clock, logger, offload, metadata, prune: statePruner(replicas) },
    shareCoordinatorOptionsOf(config),
  );
  onClose(() => shareCoordinator.close());
  metadata.subscribe((_image, { removedTopics }) => {
    if (removedTopics.length > 0) shareCoordinator.onTopicsDeleted();
  });
  const { peerOf, close } = openCallPeers({ nodeId, peers, clock, timers, image }, SHARE_CALLS, {
    serveStateRequest: (request) => shareCoordinator.serve(request),
    appendDeadLetters: deadLetterAppender(replicas, new ClientBatches({ clock, offload })),
  });
  onClose(close);
  const persister = new CoordinatorPersister({
    clock,
    retries,
    image,
    createTopic: () => metadata.ensureInternalTopic(SHARE_GROUP_STATE_TOPIC),
    send: (leader, request) => peerOf(leader).serveStateRequest(request),
  });
  const writeDeadLetters = deadLetterWriter({
    clock,
    config,
    image,
    offload,
    retries,
    topicConfigs,
    createTopic: (topic) => createTopic(metadata, topic),
    logOf: ({ topicId, partitionIndex }) => replicas.replica(topicId, partitionIndex)?.log ?? null,
    send: (leader, request) => peerOf(leader).appendDeadLetters(request),
  });
  const shares = new SharePartitionManager(
    { clock, logger, offload, timers, memory, replicas, image, persister, writeDeadLetters },
    config,
  );
  onClose(() => shares.close());
  const highWatermarks: FetchHighWatermarks = (...query) =>
    fetchHighWatermarks({ nodeId, clock, replicas, peers }, ...query);
  return { shareCoordinator, sharePersister: persister, shares, highWatermarks };
}

async function createTopic(metadata: MetadataManager, topic: CreatableTopic) {
  const timeoutMs = CREATION_TIMEOUT_MS;
  const request = { topics: [topic], timeoutMs, validateOnly: false };
  const { topics } = await metadata.execute(CREATE_TOPICS, request, timeoutMs, {
    access: UNRESTRICTED,
  });
  return must(topics[0], "the response has the request's topic");
}
