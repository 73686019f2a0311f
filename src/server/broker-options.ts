import { flushLimitOf } from "../base/flush-config.ts";
import { must } from "../base/assert.ts";
import type { RpcTls } from "../base/rpc.ts";
import { COMPRESSION_TYPES } from "../protocol/records/batch.ts";
import type { LogManagerOptions } from "../storage/manager/log-manager.ts";
import {
  listenerKey,
  type ListenerLimitKey,
  parseIpOverrides,
} from "./config/connection-limits.ts";
import { metadataLogDirOf } from "./config/directories.ts";
import type { BrokerConfig } from "./config/keys.ts";
import { isOnlyVoter, leaseMsOf } from "./config/quorum.ts";
import { listenersOf } from "./config/config.ts";
import type { GroupCoordinatorOptions } from "./group/coordinator.ts";
import type { ConfigValidationContext } from "./controller/alter-configs.ts";
import { consumerProtocolOptionsOf } from "./group/shard/consumer-options.ts";
import type { BrokerLifecycleOptions } from "./lifecycle/broker-lifecycle.ts";
import type { MetadataManagerOptions } from "./lifecycle/metadata-manager.ts";
import type { NodeMetadataOptions, QuorumOptions } from "./node-metadata.ts";
import { type PeerOptions, peerOptionsOf } from "./config/peer-options.ts";
import { TopicConfigs } from "./metadata/topic-configs.ts";
import type { ConnectionLimits } from "./network/connection-limits.ts";
import type { ListenersOptions } from "./network/listeners.ts";
import type { ShareCoordinatorOptions } from "./share/state/coordinator.ts";
import type { TransactionCoordinatorOptions } from "./transaction/coordinator.ts";
import { parseBootstrapCredentials } from "./config/scram.ts";
import { shareGroupConfigOf } from "./config/share-group-config.ts";
import { switchesOf } from "./config/switches.ts";

// Translates Kafka config keys into the options of each component. Options that can change at run
// time are getters or functions, because `config` is a live view (see config/layers.ts).

const MINUTE_MS = 60 * 1000;
/** Max time that a producer waits for a write to __transaction_state, before it is told to retry. */
const TRANSACTION_WRITE_TIMEOUT_MS = 5_000;

export function logManagerOptionsOf(config: BrokerConfig): LogManagerOptions {
  return {
    logDirs: config["log.dirs"],
    metadataLogDir: metadataLogDirOf(config),
    nodeId: config["node.id"],
    clusterId: config["holdfast.cluster.id"],
    mayGenerateClusterId: isOnlyVoter(config, config.hostName),
    checkpointIntervalMs: config["log.flush.offset.checkpoint.interval.ms"],
    highWatermarkCheckpointIntervalMs:
      config["replica.high.watermark.checkpoint.interval.ms"].value,
    producerIdExpirationMs: () => config["producer.id.expiration.ms"],
    producerIdExpirationCheckIntervalMs: config["producer.id.expiration.check.interval.ms"],
    tailCacheBytes: config["holdfast.tail.cache.bytes"].value,
    // An emulated page cache would keep the reserve in memory, where it reserves nothing. A
    // directory that goes offline when it is full has no use for one.
    reserveBytes:
      config["holdfast.disk.page.cache"] === "os" && !switchesOf(config).failsOnFullDisk
        ? config["holdfast.log.dir.reserve.bytes"].value
        : 0,
    ignoresReadErrors: switchesOf(config).ignoresReadErrors,
    retentionCheckIntervalMs: config["log.retention.check.interval.ms"].value,
    initialTaskDelayMs: config["log.initial.task.delay.ms"].value,
    flushSchedulerIntervalMs: switchesOf(config).needsFlushScheduler
      ? flushLimitOf(config["log.flush.scheduler.interval.ms"].value)
      : null,
    ...(config["log.cleaner.enable"]
      ? {
          cleaner: {
            retainsLastBatchOnly: switchesOf(config).retainsLastBatchOnly,
            get backoffMs() {
              return config["log.cleaner.backoff.ms"].value;
            },
            get dedupeBufferBytes() {
              return config["log.cleaner.dedupe.buffer.size"].value;
            },
            get maxBytesPerSecond() {
              return Math.max(1, config["log.cleaner.io.max.bytes.per.second"]);
            },
          },
        }
      : {}),
  };
}

export function groupOptionsOf(config: BrokerConfig): GroupCoordinatorOptions {
  return {
    consumer: consumerProtocolOptionsOf(config),
    share: {
      maxSize: config["group.share.max.size"],
      // A shorter interval would replace each attempt before it can succeed.
      initializeRetryIntervalMs: Math.max(
        config["group.share.initialize.retry.interval.ms"],
        config["offsets.commit.timeout.ms"],
      ),
      configOf: (overrides: ReadonlyMap<string, string>) => shareGroupConfigOf(config, overrides),
    },
    minSessionTimeoutMs: config["group.min.session.timeout.ms"],
    maxSessionTimeoutMs: config["group.max.session.timeout.ms"],
    maxSize: config["group.max.size"],
    initialRebalanceDelayMs: config["group.initial.rebalance.delay.ms"],
    offsetMetadataMaxBytes: config["offset.metadata.max.bytes"],
    offsetsRetentionMs: config["offsets.retention.minutes"] * MINUTE_MS,
    offsetsRetentionCheckIntervalMs: config["offsets.retention.check.interval.ms"].value,
    get maxBatchBytes() {
      return config["message.max.bytes"];
    },
    compression: must(
      COMPRESSION_TYPES[config["offsets.topic.compression.codec"]],
      "offsets.topic.compression.codec must have been validated",
    ),
    writeTimeoutMs: config["offsets.commit.timeout.ms"],
  };
}

export function transactionOptionsOf(config: BrokerConfig): TransactionCoordinatorOptions {
  return {
    maxTimeoutMs: config["transaction.max.timeout.ms"],
    switches: switchesOf(config),
    timeoutScanIntervalMs: config["transaction.abort.timed.out.transaction.cleanup.interval.ms"],
    expirationMs: config["transactional.id.expiration.ms"],
    expirationScanIntervalMs: config["transaction.remove.expired.transaction.cleanup.interval.ms"],
    maxStateBytes: config["holdfast.transaction.state.max.bytes"].value,
    get maxBatchBytes() {
      return config["message.max.bytes"];
    },
    compression: "none",
    writeTimeoutMs: TRANSACTION_WRITE_TIMEOUT_MS,
  };
}

export function shareCoordinatorOptionsOf(config: BrokerConfig): ShareCoordinatorOptions {
  return {
    updatesPerSnapshot: config["share.coordinator.snapshot.update.records.per.snapshot"],
    coldSnapshotIntervalMs: config["share.coordinator.cold.partition.snapshot.interval.ms"],
    pruneIntervalMs: config["share.coordinator.state.topic.prune.interval.ms"],
    get maxBatchBytes() {
      return config["message.max.bytes"];
    },
    compression: must(
      COMPRESSION_TYPES[config["share.coordinator.state.topic.compression.codec"]],
      "share.coordinator.state.topic.compression.codec must have been validated",
    ),
    writeTimeoutMs: config["share.coordinator.write.timeout.ms"],
  };
}

export function listenersOptionsOf(
  config: BrokerConfig,
  maxOpenFiles = Infinity,
): ListenersOptions {
  return {
    listeners: listenersOf(config),
    limits: connectionLimitsOf(config, maxOpenFiles),
    maxRequestBytes: config["socket.request.max.bytes"],
    maxIdleMs: config["connections.max.idle.ms"].value,
    maxQueuedRequestBytes: config["queued.max.request.bytes"].value,
  };
}

/**
 * The share of the open-file limit that client connections may use. The rest is reserved for logs.
 */
const CONNECTIONS_SHARE = 1 / 2;

/** Returns the connection limits as getters, so that dynamic config changes take effect. */
function connectionLimitsOf(config: BrokerConfig, maxOpenFiles: number): ConnectionLimits {
  const ownLimit = (listenerName: string, key: ListenerLimitKey): number =>
    Number(config.given.get(listenerKey(listenerName, key)) ?? Infinity);
  return {
    get maxConnections() {
      return Math.min(config["max.connections"], Math.floor(maxOpenFiles * CONNECTIONS_SHARE));
    },
    get maxConnectionsPerIp() {
      return config["max.connections.per.ip"];
    },
    get maxConnectionsPerIpOverrides() {
      return parseIpOverrides(config["max.connections.per.ip.overrides"]);
    },
    get maxCreationRate() {
      return config["max.connection.creation.rate"];
    },
    forListener: (name) => ({
      maxConnections: ownLimit(name, "max.connections"),
      maxCreationRate: ownLimit(name, "max.connection.creation.rate"),
    }),
  };
}

/** Returns the topic config defaults that follow from the broker's static config. */
export function topicConfigsOf({ given, ...config }: BrokerConfig): TopicConfigs {
  return new TopicConfigs((key) => given.get(key) ?? null, config["node.id"]);
}

function lifecycleOptionsOf(config: BrokerConfig, clusterId: string): BrokerLifecycleOptions {
  return {
    nodeId: config["node.id"],
    clusterId,
    heartbeatIntervalMs: config["broker.heartbeat.interval.ms"],
    sessionTimeoutMs: config["broker.session.timeout.ms"],
    leaseMsOf: (sessionMs) => leaseMsOf(config, sessionMs),
    minIsr: peerOptionsOf(config) === null ? null : explicitValueOf(config, "min.insync.replicas"),
  };
}

export function nodeMetadataOptionsOf(
  config: BrokerConfig,
  configRules: ConfigValidationContext,
  clusterId: string,
  tls: RpcTls | null,
): NodeMetadataOptions {
  const peers = peerOptionsOf(config);
  return {
    nodeId: config["node.id"],
    quorum: peers === null ? null : quorumOptionsOf(peers, config, tls),
    snapshots: {
      maxBytes: config["metadata.log.max.record.bytes.between.snapshots"].value,
      maxIntervalMs: config["metadata.log.max.snapshot.interval.ms"].value,
    },
    metadata: metadataOptionsOf(config, configRules),
    bootstrapCredentials: parseBootstrapCredentials(config["holdfast.bootstrap.scram.credentials"]),
    lifecycle: lifecycleOptionsOf(config, clusterId),
  };
}

function quorumOptionsOf(
  peers: PeerOptions,
  config: BrokerConfig,
  tls: RpcTls | null,
): QuorumOptions {
  const { nodeId, isController, listener, voters, bootstrap, timing, fetchMaxBytes } = peers;
  return {
    nodeId,
    isController,
    voters,
    bootstrap,
    timing,
    fetchMaxBytes,
    otherListeners: peers.otherListeners,
    autoJoin: peers.autoJoin,
    listen: { host: listener.host, port: listener.port },
    advertised: { host: listener.advertisedHost, port: listener.advertisedPort },
    tls,
    controllerListenerName: must(
      config["controller.listener.names"][0],
      "controller.listener.names must have been validated",
    ).toUpperCase(),
  };
}

function metadataOptionsOf(
  config: BrokerConfig,
  configRules: ConfigValidationContext,
): MetadataManagerOptions {
  const { topicConfigs } = configRules;
  return {
    nodeId: config["node.id"],
    configRules,
    sessionTimeoutMs: config["broker.session.timeout.ms"],
    electionConfig: () => ({
      isAutoRebalanceEnabled: config["auto.leader.rebalance.enable"],
      balanceIntervalMs: config["leader.imbalance.check.interval.seconds"].value * 1000,
      electionIntervalMs: config["unclean.leader.election.interval.ms"].value,
      recoveryWaitMs: switchesOf(config).skipsRecoveryWait
        ? 0
        : waitOf(config["holdfast.recovery.wait.ms"].value),
    }),
    defaults: {
      numPartitions: config["num.partitions"],
      replicationFactor: config["default.replication.factor"],
      topicConfigs,
    },
    isTopicDeletionEnabled: config["delete.topic.enable"],
    autoCreation: {
      numPartitions: explicitValueOf(config, "num.partitions") ?? -1,
      replicationFactor: explicitValueOf(config, "default.replication.factor") ?? -1,
      offsetsPartitions: config["offsets.topic.num.partitions"],
      offsetsReplicationFactor: config["offsets.topic.replication.factor"],
      offsetsSegmentBytes: config["offsets.topic.segment.bytes"],
      transactionPartitions: config["transaction.state.log.num.partitions"],
      transactionReplicationFactor: config["transaction.state.log.replication.factor"],
      transactionSegmentBytes: config["transaction.state.log.segment.bytes"],
      transactionMinIsr: config["transaction.state.log.min.isr"],
      sharePartitions: config["share.coordinator.state.topic.num.partitions"],
      shareReplicationFactor: config["share.coordinator.state.topic.replication.factor"],
      shareSegmentBytes: config["share.coordinator.state.topic.segment.bytes"],
      shareMinIsr: config["share.coordinator.state.topic.min.isr"],
    },
    bootstrapTransactionVersion: config["holdfast.bootstrap.transaction.version"],
  };
}

/** Returns the value of a key that the node's static config sets, or null if it leaves the default. */
function explicitValueOf<Key extends keyof BrokerConfig>(
  config: BrokerConfig,
  key: Key,
): BrokerConfig[Key] | null {
  return config.given.has(key) ? config[key] : null;
}

/** Converts a configured timeout in which -1 means no limit. */
function waitOf(ms: number): number {
  return ms === -1 ? Infinity : ms;
}
