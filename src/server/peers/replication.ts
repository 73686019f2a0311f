import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { Random } from "../../base/random.ts";
import { errorName, type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { ReplicationSenders } from "../../replica/stream/replication-senders.ts";
import type { AlterIsr, IsrChange } from "../../replica/partition/isr-changes.ts";
import type { BrokerIncarnations } from "../../replica/partition/isr-state.ts";
import { readMissing } from "../../replica/missing-batches.ts";
import { Repairs } from "../../replica/repairs.ts";
import { ReplicationReceivers } from "../../replica/stream/replication-receivers.ts";
import type { ReplicaManager, Replication } from "../../replica/manager.ts";
import { StuckLeaders } from "../../replica/stuck-leaders.ts";
import type { Switches } from "../config/switches.ts";
import type { BrokerLifecycle } from "../lifecycle/broker-lifecycle.ts";
import { hasBecomeLastInSync, markVanishedLogEnds } from "../lifecycle/local-loss.ts";
import type { AlterPartitionCommand } from "../controller/alter-partition.ts";
import type { MetadataManager } from "../lifecycle/metadata-manager.ts";
import { findPartition } from "../metadata/image-queries.ts";
import { RECOVERING } from "../controller/core/leader-election.ts";
import { ALTER_PARTITION } from "../controller/partition-commands.ts";
import type { LogManager } from "../../storage/manager/log-manager.ts";
import type { MonitoredDisk } from "../../storage/manager/monitored-disk.ts";
import type { ReplicationThrottles } from "./replication-throttles.ts";
import type { NodePeers } from "./node-peers.ts";
import { repairPeersOf } from "./repair-peers.ts";

/**
 * The timeout of an AlterPartition request. Little depends on it, because the leader learns the new
 * ISR from the metadata log.
 */
const ALTER_PARTITION_TIMEOUT_MS = 10_000;

/**
 * How long a leader may delay sending a new high watermark to followers when consumers do not fetch
 * from them. Sent immediately, these updates are a third of all messages between brokers. In Kafka
 * the delay can reach `replica.fetch.wait.max.ms` (500 ms).
 */
const HIGH_WATERMARK_LINGER_MS = 50;

export interface NodeReplicationParts {
  readonly peers: NodePeers;
  readonly metadata: MetadataManager;
  readonly lifecycle: BrokerLifecycle;
  readonly logs: LogManager;
  readonly disk: MonitoredDisk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface NodeReplicationOptions {
  readonly throttles: ReplicationThrottles;
  readonly nodeId: number;
  readonly lagMaxMs: number;
  readonly switches: Switches;
  /** Whether consumers may be directed to fetch from followers (KIP-392). */
  readonly isFollowerFetchEnabled: boolean;
}

/**
 * Connects a broker's replicas to the rest of the cluster: replication streams, ISR changes, the
 * leader lease and log repair.
 */
export class NodeReplication {
  /** The cluster operations that the replica manager depends on. */
  readonly replication: Replication;
  readonly #parts: NodeReplicationParts;
  readonly #options: NodeReplicationOptions;
  readonly #receivers: ReplicationReceivers;
  readonly #stop = new AbortController();
  #senders: ReplicationSenders | null = null;
  #repairs: Repairs | null = null;
  #stuckLeaders: StuckLeaders | null = null;

  constructor(parts: NodeReplicationParts, options: NodeReplicationOptions) {
    this.#parts = parts;
    this.#options = options;
    const { peers, clock, random, logger } = parts;
    this.#receivers = new ReplicationReceivers(
      { rpc: peers.rpc, clock, random, logger },
      {
        hello: peers.hello,
        throttle: options.throttles.follower,
        addressOf: (brokerId) => peers.registeredAddress(parts.metadata.image, brokerId),
      },
    );
    this.replication = replicationOf(parts, this.#receivers, options);
  }

  /**
   * Starts serving followers and repair requests from `replicas`, and starts reacting to metadata
   * changes.
   */
  serve(replicas: ReplicaManager): void {
    const { peers, metadata, lifecycle, disk, clock, logger } = this.#parts;
    this.#senders = new ReplicationSenders(
      { clock, logger },
      {
        hello: peers.hello,
        partitions: replicas,
        throttle: this.#options.throttles.leader,
        watermarkLingerMs: this.#options.isFollowerFetchEnabled ? 0 : HIGH_WATERMARK_LINGER_MS,
        waitsForFetch: this.#options.switches.waitsForFetch,
      },
    );
    peers.serveReplication(this.#senders.service);
    peers.serveLogEnds((request) =>
      markVanishedLogEnds(replicas.logEnds(request), this.#parts.logs, metadata.image),
    );
    peers.serveHighWatermarks((partition) => replicas.latestOffset(partition));
    peers.serveMissingBatches(async (request) => {
      const replica = replicas.replica(request.topicId, request.partitionIndex);
      return replica === undefined ? null : await readMissing(replica.log, request);
    });
    const others = repairPeersOf(this.#parts, this.#options, this.#stop.signal);
    const repairs = new Repairs({ ...this.#parts, replicas, peers: others });
    this.#repairs = repairs;
    const { replication } = this;
    const { nodeId, switches } = this.#options;
    this.#stuckLeaders = new StuckLeaders(
      {
        replicas,
        replication,
        disk,
        clock,
        logger,
        hasMetadataLogFailed: () => metadata.hasFailed,
        ignoresDiskStalls: switches.ignoresDiskStalls,
        needsBestLogElection: (id) => {
          const partition = findPartition(metadata.pendingImage, id);
          if (partition === undefined) return false;
          const { isr, eligibleLeaderReplicas, lastKnownElr } = partition;
          const isAlone = isr.length === 1 && eligibleLeaderReplicas.length === 0;
          return isAlone && lastKnownElr.some((brokerId) => replication.brokers.isActive(brokerId));
        },
      },
      nodeId,
    );
    metadata.subscribe((_image, delta) => {
      if (hasBecomeLastInSync(delta, nodeId)) this.#parts.logs.checkpointEarly();
    });
    lifecycle.onConfirmed = () => replicas.onLeaseRenewed();
    metadata.subscribe((image, { previous }) => {
      repairs.retry((id) => findPartition(image, id) !== findPartition(previous, id));
      if (image.brokers === previous.brokers) return;
      this.#receivers.retry();
      replicas.onBrokersChanged();
      repairs.retry();
    });
  }

  /** Closes all replication streams and aborts repairs in progress. Idempotent. */
  async close(): Promise<void> {
    this.#stop.abort();
    this.#senders?.close();
    this.#receivers.close();
    this.#stuckLeaders?.close();
    await this.#repairs?.close();
  }
}

function replicationOf(
  { metadata, lifecycle, clock }: NodeReplicationParts,
  receivers: ReplicationReceivers,
  { nodeId, lagMaxMs, switches }: NodeReplicationOptions,
): Replication {
  const brokers: BrokerIncarnations = {
    brokerEpoch: (brokerId) => metadata.pendingImage.brokers.get(brokerId)?.brokerEpoch ?? null,
    isActive: (brokerId) => {
      const broker = metadata.pendingImage.brokers.get(brokerId);
      return broker !== undefined && !broker.isFenced && !broker.isInControlledShutdown;
    },
  };
  const alterIsr: AlterIsr = async (changes) => {
    const { brokerEpoch } = lifecycle;
    if (brokerEpoch === null)
      throw new KafkaError("STALE_BROKER_EPOCH", "The broker has not registered yet");
    const request = requestOf({ nodeId, brokerEpoch }, changes);
    const response = await metadata.submit(ALTER_PARTITION, request, ALTER_PARTITION_TIMEOUT_MS);
    if (response.errorCode !== 0) throw new KafkaError(errorName(response.errorCode));
    return changes.map((change) => outcomeOf(response.topics, change));
  };
  return {
    receivers,
    alterIsr,
    brokers,
    holdsLease: () => clock.nowMs() - lifecycle.confirmedMs < lifecycle.leaseMs,
    // Kafka's coordinators serve reads from whatever metadata they have.
    catchUpWithMetadata: () =>
      switches.servesStaleCoordinatorReads ? Promise.resolve(true) : lifecycle.catchUp(),
    lagMaxMs: () => lagMaxMs,
  };
}

function requestOf(
  { nodeId, brokerEpoch }: { readonly nodeId: number; readonly brokerEpoch: number },
  changes: readonly IsrChange[],
): AlterPartitionCommand {
  const topics = new Map<string, AlterPartitionCommand["topics"][number]>();
  for (const { topicId, partitionIndex, proposal, hasLostRecords = false } of changes) {
    const topic = topics.get(topicId) ?? { topicId, partitions: [] };
    topics.set(topicId, topic);
    const { leaderEpoch, partitionEpoch, members } = proposal;
    topic.partitions.push({
      partitionIndex,
      leaderEpoch,
      partitionEpoch,
      newIsr: [],
      newIsrWithEpochs: members.map((member) => ({ ...member })),
      // 0 is Kafka's RECOVERED. RECOVERING tells the controller that this leader has lost records.
      leaderRecoveryState: hasLostRecords ? RECOVERING : 0,
    });
  }
  return { brokerId: nodeId, brokerEpoch, topics: [...topics.values()] };
}

type TopicResults = readonly {
  readonly topicId: string;
  readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: number }[];
}[];

function outcomeOf(topics: TopicResults, change: IsrChange): ErrorName | null {
  const partition = topics
    .find(({ topicId }) => topicId === change.topicId)
    ?.partitions.find(({ partitionIndex }) => partitionIndex === change.partitionIndex);
  if (partition === undefined) return "NOT_CONTROLLER";
  return partition.errorCode === 0 ? null : errorName(partition.errorCode);
}
