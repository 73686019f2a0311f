import { delay } from "../../../../src/base/clock.ts";
import type { Disk } from "../../../../src/base/disk.ts";
import type { Uuid } from "../../../../src/base/ids.ts";
import { RaftDriver } from "../../../../src/raft/driver.ts";
import type { RaftClient } from "../../../../src/raft/raft-client.ts";
import type { FetchLogEnds } from "../../../../src/server/controller/best-log-elections.ts";
import {
  BrokerLifecycle,
  type BrokerRegistration,
} from "../../../../src/server/lifecycle/broker-lifecycle.ts";
import { MetadataManager } from "../../../../src/server/lifecycle/metadata-manager.ts";
import {
  BrokerMetadataPublisher,
  type PublishedConfig,
} from "../../../../src/server/lifecycle/publisher.ts";
import { LOG_DIRECTORY, type SimWorld } from "../../../support/sim-world.ts";
import type { TopicConfigs } from "../../../../src/server/metadata/topic-configs.ts";
import { DEFAULTS } from "../controller/cluster-image.ts";
import { CONFIG_RULES } from "../controller/fake-controller.ts";
import type {
  FollowerAssignment,
  LeaderAssignment,
} from "../../../../src/replica/partition/assignments.ts";

const DIRECTORY_ID = "rVOkE_ZvVwdXAkHJFrWK8g" as Uuid;

/**
 * A fake replica manager and group coordinator that records its calls. Asynchronous calls first
 * await `wait`.
 */
export class RecordingHost {
  readonly events: string[] = [];
  readonly led = new Map<string, LeaderAssignment>();
  /** The last config update of each topic. */
  readonly configs = new Map<string, PublishedConfig>();
  /** The offline partitions, as `topicId-partition`. */
  readonly offline = new Set<string>();
  /** If set, `becomeLeader` fails with this error and marks the partition offline. */
  openError: Error | null = null;
  readonly #wait: () => Promise<void>;

  constructor(wait: () => Promise<void> = () => Promise.resolve()) {
    this.#wait = wait;
  }

  async becomeLeader(leadership: LeaderAssignment): Promise<LeaderAssignment> {
    await this.#wait();
    const { topicId, partitionIndex } = leadership;
    if (this.openError !== null) {
      this.offline.add(`${topicId}-${partitionIndex}`);
      throw this.openError;
    }
    this.offline.delete(`${topicId}-${partitionIndex}`);
    const key = `${leadership.topic}-${partitionIndex}`;
    this.led.set(key, leadership);
    this.events.push(`lead ${key} ${leadership.leaderEpoch}`);
    return leadership;
  }

  /** The partitions waiting for `makeDeferred`, or null to disable deferral. */
  deferred: LeaderAssignment[] | null = null;

  maybeLeadDeferred(leadership: LeaderAssignment): boolean {
    this.deferred?.push(leadership);
    return this.deferred !== null;
  }

  async createDeferred(): Promise<void> {
    for (const each of this.deferred?.splice(0) ?? []) await this.becomeLeader(each);
  }

  setClusterTopics(): void {
    // This fake never looks up partitions.
  }

  isOffline(topicId: Uuid, partitionIndex: number): boolean {
    return this.offline.has(`${topicId}-${partitionIndex}`);
  }

  replica(topicId: Uuid, partitionIndex: number): object | undefined {
    return [...this.led.values()].find(
      (each) => each.topicId === topicId && each.partitionIndex === partitionIndex,
    );
  }

  async becomeFollower(follower: FollowerAssignment): Promise<void> {
    const { topic, topicId, partitionIndex, leaderId } = follower;
    await this.#wait();
    this.offline.delete(`${topicId}-${partitionIndex}`);
    this.led.delete(`${topic}-${partitionIndex}`);
    this.events.push(`follow ${topic}-${partitionIndex} ${leaderId}`);
  }

  async remove(topic: string, partitionIndex: number): Promise<void> {
    // The partition disappears immediately, before the deletion completes.
    this.led.delete(`${topic}-${partitionIndex}`);
    this.events.push(`remove ${topic}-${partitionIndex}`);
    await this.#wait();
  }

  updateConfig(topic: string, configs: PublishedConfig): void {
    this.configs.set(topic, configs);
    this.events.push(`configure ${topic}`);
  }

  onLeadership(partitionIndex: number, leaderEpoch: number): void {
    this.events.push(`coordinate ${partitionIndex} ${leaderEpoch}`);
  }

  onResignation(partitionIndex: number): void {
    this.events.push(`resign ${partitionIndex}`);
  }
}

interface ManagerConfig {
  readonly topicConfigs?: TopicConfigs;
  readonly brokerText?: (key: string) => string | null;
  /** Omit this for a single-node cluster. */
  readonly fetchLogEnds?: FetchLogEnds;
}

/** Opens the MetadataManager of node 1 on the given Raft client. */
export function openManager(
  process: Omit<ReturnType<SimWorld["startProcess"]>, "disk">,
  raft: RaftClient,
  {
    topicConfigs = DEFAULTS.topicConfigs,
    brokerText = CONFIG_RULES.brokerText,
    fetchLogEnds,
  }: ManagerConfig = {},
): Promise<MetadataManager> {
  return MetadataManager.open(
    { raft, channel: null, fetchLogEnds: fetchLogEnds ?? null, ...process },
    {
      nodeId: 1,
      defaults: { ...DEFAULTS, topicConfigs },
      configRules: { ...CONFIG_RULES, topicConfigs, brokerText },
      sessionTimeoutMs: 9000,
      electionConfig: () => ({
        isAutoRebalanceEnabled: true,
        balanceIntervalMs: 300_000,
        electionIntervalMs: 300_000,
        recoveryWaitMs: 30_000,
      }),
      isTopicDeletionEnabled: true,
      autoCreation: {
        numPartitions: -1,
        replicationFactor: -1,
        offsetsPartitions: 3,
        offsetsReplicationFactor: 1,
        offsetsSegmentBytes: 104_857_600,
        transactionPartitions: 2,
        transactionReplicationFactor: 1,
        transactionSegmentBytes: 104_857_600,
        transactionMinIsr: 1,
        sharePartitions: 2,
        shareReplicationFactor: 1,
        shareSegmentBytes: 104_857_600,
        shareMinIsr: 1,
      },
      bootstrapTransactionVersion: 2,
    },
  );
}

/**
 * Starts and registers the metadata components of a node on a simulated machine, with a
 * RecordingHost instead of real replicas.
 */
export async function startNode(
  world: SimWorld,
  over: Partial<BrokerRegistration> &
    ManagerConfig & {
      readonly previousBrokerEpoch?: number | null;
      readonly logDirs?: readonly Uuid[];
      readonly wrapDisk?: (disk: Disk) => Disk;
    } = {},
) {
  const { topicConfigs = DEFAULTS.topicConfigs } = over;
  const whole = world.startProcess();
  const process = { ...whole, disk: over.wrapDisk?.(whole.disk) ?? whole.disk };
  const raft = await world.run(
    RaftDriver.open(process, {
      logDirectory: LOG_DIRECTORY,
      nodeId: 1,
      directoryId: DIRECTORY_ID,
    }),
  );
  const manager = await world.run(openManager(process, raft, over));
  // Opening a log takes time, which exposes any code that fails to wait for it.
  const host = new RecordingHost(() => delay(process.clock, 5));
  const publisher = new BrokerMetadataPublisher(
    {
      replicas: host,
      coordinators: new Map([["__consumer_offsets", host]]),
      topicConfigs,
      clock: process.clock,
      logger: process.logger,
    },
    { nodeId: 1 },
  );
  const lifecycle = new BrokerLifecycle(
    { ...process, metadata: manager },
    {
      nodeId: 1,
      clusterId: "",
      leaseMsOf: () => 7_000,
      minIsr: null,
      heartbeatIntervalMs: 2000,
      sessionTimeoutMs: 9000,
    },
  );
  const registering = lifecycle.start({
    broker: {
      endPoints: [{ name: "PLAINTEXT", host: "localhost", port: 9092, securityProtocol: 0 }],
      rack: null,
      logDirs: over.logDirs ?? [DIRECTORY_ID],
      previousBrokerEpoch: over.previousBrokerEpoch ?? null,
    },
    publisher: over.publisher ?? publisher,
    directoryOf: over.directoryOf ?? (() => null),
    lostLogs: {
      partitionsOnDisk: () => [],
      vanishedLogs: () => [],
      setLossListener: () => undefined,
      deleteLog: () => Promise.resolve(),
    },
    storedPartitions: over.storedPartitions ?? {
      partitionsOnDisk: () => [],
      deleteLog: () => Promise.resolve(),
      setAside: () => Promise.resolve(),
    },
  });
  const brokerEpoch = await world.run(registering);
  return { manager, lifecycle, raft, host, brokerEpoch, process };
}
