import { must } from "../base/assert.ts";
import type { Uuid } from "../base/ids.ts";
import type { Ports } from "../base/ports.ts";
import { TimerQueue } from "../base/timer-queue.ts";
import { ReplicaManager } from "../replica/manager.ts";
import { ReplicaMoves } from "../replica/replica-moves.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { RaftClient } from "../raft/raft-client.ts";
import { noRaftTraffic } from "../raft/transport/peer-transport.ts";
import type { LeaderPartition } from "../replica/partition/leader-partition.ts";
import { MonitoredDisk, WRITE_BEHIND_BYTES } from "../storage/manager/monitored-disk.ts";
import { LogManager } from "../storage/manager/log-manager.ts";
import {
  groupOptionsOf,
  listenersOptionsOf,
  logManagerOptionsOf,
  nodeMetadataOptionsOf,
  topicConfigsOf,
} from "./broker-options.ts";
import type { CoordinatorLog } from "./coordinator/log.ts";
import { partitionCoordinatorLog } from "./coordinator/partition-log.ts";
import { brokerListDefault, ConfigAdmin } from "./admin/config-admin.ts";
import type { BrokerConfig } from "./config/keys.ts";
import { LiveConfig } from "./config/layers.ts";
import { SECURITY_PROTOCOLS } from "./config/listeners.ts";
import { overriddenConfigNotice } from "./config/notices.ts";
import { GroupCoordinator } from "./group/coordinator.ts";
import { metadataFeedOf } from "./ledger-feed.ts";
import {
  GROUP_METADATA_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../protocol/topic-names.ts";
import { Dispatcher } from "./api/dispatch.ts";
import { FaultInjector, type FaultInjectorDependencies } from "../intercept/faults/injector.ts";
import type { RequestFaultHost } from "../intercept/faults/rules.ts";
import type { LedgerHost } from "../intercept/ledger/host.ts";
import { LedgerRecorder } from "../intercept/ledger/recorder.ts";
import { FetchSessions } from "../replica/fetch/sessions.ts";
import { createHandlers } from "./api/handlers/registry.ts";
import { type HealthCheck, healthChecks } from "./http/health.ts";
import type { LogLevels } from "../base/log-levels.ts";
import { brokerOverrides, clusterOverrides, type MetadataImage } from "./metadata/image.ts";
import { endPointNameOf, PEER_ENDPOINT } from "./metadata/image-queries.ts";
import type { MetadataManager } from "./lifecycle/metadata-manager.ts";
import { type NodeMetadata, openNodeMetadata } from "./node-metadata.ts";
import { type NodeShares, openNodeShares } from "./node-shares.ts";
import { type NodeTransactions, openNodeTransactions } from "./node-transactions.ts";
import { peerOptionsOf } from "./config/peer-options.ts";
import { NodeReplication } from "./peers/replication.ts";
import { LeaderEpochRaiser } from "./lifecycle/leader-epoch-raiser.ts";
import { replicaRoleOf } from "./lifecycle/local-loss.ts";
import { BrokerMetadataPublisher, type CoordinatorHost } from "./lifecycle/publisher.ts";
import type { TopicConfigs } from "./metadata/topic-configs.ts";
import { TimeHistogram } from "./api/request-stats.ts";
import {
  BrokerMetrics,
  type BrokerMetricsParts,
  nodeMetrics,
  type NodeMetricsParts,
} from "./metrics/broker.ts";
import { countElections, countIsrChanges } from "./metrics/partition-changes.ts";
import type { MetricsText } from "./metrics/text.ts";
import { type BoundListener, Listeners } from "./network/listeners.ts";
import { logDirMoveThrottle, replicationThrottles } from "./peers/replication-throttles.ts";
import { ClientQuotas } from "./quota/client-quotas.ts";
import { saslListenersOf } from "./config/sasl.ts";
import { switchesOf } from "./config/switches.ts";
import type { Principal } from "./security/principal.ts";
import { openSaslListeners } from "./security/sasl/listeners.ts";
import { configWarningsOf, minIsrWarningOf } from "./metadata/config-warnings.ts";
import { createAuthorizer } from "./security/acl/authorizer.ts";
import type { TlsManager } from "./security/tls/manager.ts";
import { openTls } from "./security/tls/open.ts";

/** One Holdfast node: a broker, a controller, or both. */
export interface Broker {
  /**
   * Recovers the logs and metadata, then opens the listeners. Call it once. On failure it closes
   * the node and rejects.
   */
  start(): Promise<void>;
  /** The advertised address of each client listener. */
  readonly listeners: readonly BoundListener[];
  /** The cluster id. Available only after `start`. */
  readonly clusterId: string;
  /** A live view of the config that reflects dynamic changes. */
  readonly config: BrokerConfig;
  /** The metadata that this node serves. Null until it has opened the metadata log. */
  readonly metadata: Pick<
    MetadataManager,
    "image" | "controllerId" | "voterIds" | "hasFailed"
  > | null;
  /** The partitions on this node. Null until it has opened its logs, and if it is not a broker. */
  readonly replicas: Pick<ReplicaManager, "topicByName"> | null;
  /** The keys and certificates. Null before `start`, and if no listener uses TLS. */
  readonly tls: Pick<TlsManager, "reload"> | null;
  /** Runs the readiness checks behind `/readyz`. */
  health(): readonly HealthCheck[];
  /** Writes the node's metrics. There are none until it is serving. */
  writeMetrics(text: MetricsText): Promise<void>;
  /**
   * Expires the SASL sessions of the matching principals, by default all, and returns their number.
   * The next request closes such a connection, unless it begins a re-authentication (KIP-368).
   */
  expireSessions(matches?: (principal: Principal) => boolean): number;
  /** Begins to remove a transactional id that this node coordinates, unless it has an open transaction. */
  expireTransactionalId(transactionalId: string): void;
  /** Whether a client's connection from this port is open. */
  isConnected(clientPort: number): boolean;
  /** The paths of the offline log directories, in which `close` cannot record a clean shutdown. */
  readonly offlineDirectories: readonly string[];
  /** Finishes in-flight requests, flushes the logs and records a clean shutdown. Idempotent. */
  close(): Promise<void>;
}

/** The operating system's resource limits for the process that runs a broker. */
export interface ProcessLimits {
  /** Max open files, shared by logs and connections. Unlimited by default. */
  readonly maxOpenFiles?: number;
}

/** Hooks through which the simulator's invariant checks observe a broker's internals. */
export interface BrokerTestHooks {
  /** Wraps the Raft client that the metadata manager uses. */
  readonly watchRaft?: (raft: RaftClient) => RaftClient;
  /** Receives the replica manager when it is created. */
  readonly watchReplicas?: (replicas: ReplicaManager) => void;
}

/** The limits and callbacks supplied by the program that hosts a broker. */
export interface BrokerHost {
  readonly limits?: ProcessLimits;
  /** The process's log levels, if clients may change them (KIP-412). */
  readonly logLevels?: LogLevels;
  /**
   * Called when the metadata log of a node in a multi-node cluster has failed permanently, or
   * belongs to a second quorum. The process must exit without a clean shutdown: with stale metadata
   * it would keep acting as leader of partitions that have moved (rule `fsync-failure-is-final`).
   * The switch `exitsWithoutLogDirectory` adds single nodes, and the failure of all of log.dirs.
   */
  readonly onMetadataLost?: (error: Error) => void;
  /**
   * Whether `onMetadataLost` is also called in a single-node cluster. By default such a node keeps
   * serving its other log directories, and reports the failure through its health checks.
   */
  readonly stopsAsSingleNode?: boolean;
  /** Called during `start` if this node has to become a voter, for which it may wait indefinitely. */
  readonly onJoiningQuorum?: () => void;
  /** Enables request faults and the request log. Without it, no code of theirs runs. */
  readonly requestFaults?: RequestFaultHost | undefined;
  /** Returns an older image to report to clients, or null. It imitates a broker that lags behind the metadata log. */
  readonly staleImage?: (() => MetadataManager["image"] | null) | undefined;
  /** Enables the ledger, which also needs `requestFaults`. Without it, no code of the ledger runs. */
  readonly ledger?: LedgerHost | undefined;
  readonly testHooks?: BrokerTestHooks;
}

/** How long shutdown waits for in-flight requests before it fails those that are still delayed. */
const DRAIN_TIMEOUT_MS = 1_000;
const CLOSE_TIMEOUT_MS = 2_000;
/** How long controlled shutdown waits for leadership to move to other brokers. */
const CONTROLLED_SHUTDOWN_MS = 5_000;
/**
 * How long a replica move waits for the controller to record the new log directory. The replica is
 * unavailable meanwhile. The timeout leaves time for one controller failover.
 */
const MOVE_TIMEOUT_MS = 3_000;

/** Interval between attempts to open the logs that have failed to open. */
const OPEN_RETRY_MS = 15_000;

/** No-op metadata targets for a controller-only node, which hosts no replicas. */
const CONTROLLER_ONLY_TARGETS = {
  publisher: { apply: () => Promise.resolve(), finish: () => Promise.resolve() },
  directoryOf: () => null,
  assignDirectories: () => Promise.resolve(),
  storedPartitions: {
    partitionsOnDisk: () => [],
    deleteLog: () => Promise.resolve(),
    setAside: () => Promise.resolve(),
  },
};

/** Wires up a node without starting it. Production and the simulator differ only in `ports`. */
export function createBroker(
  ports: Ports,
  config: BrokerConfig,
  host: BrokerHost = {},
): Promise<Broker> {
  return Promise.resolve(new NodeBroker(ports, config, host));
}

class NodeBroker implements Broker {
  readonly #ports: Ports & { readonly disk: MonitoredDisk };
  readonly #live: LiveConfig;
  /** A live view of the config that reflects dynamic changes. */
  readonly #config: BrokerConfig;
  readonly #topicConfigs: TopicConfigs;
  readonly #host: BrokerHost;
  readonly #listeners: Listeners;
  /** Cleanup actions in startup order. `close` runs them in reverse. */
  readonly #closers: (() => Promise<void>)[] = [];
  readonly #elections = { all: 0, unclean: 0 };
  readonly #flushTimes = new TimeHistogram();
  readonly #stop = new AbortController();
  #clusterId: string | null = null;
  #logs: LogManager | null = null;
  #metadata: MetadataManager | null = null;
  #replicas: ReplicaManager | null = null;
  #transactions: NodeTransactions["transactions"] | null = null;
  #autoJoin: NodeMetadata["autoJoin"] = null;
  #lifecycle: NodeMetadata["lifecycle"] | null = null;
  #isServing = false;
  /** The metrics source; null until the node is serving. */
  #metrics: { write: (text: MetricsText) => Promise<void> | void } | null = null;
  #starting: Promise<void> = Promise.resolve();
  #closing: Promise<void> | null = null;

  constructor(ports: Ports, config: BrokerConfig, host: BrokerHost) {
    const disk = new MonitoredDisk(ports.disk, {
      // Background fsyncs would make an emulated power loss take less than it takes from Kafka.
      writeBehindBytes: config["holdfast.disk.page.cache"] === "os" ? WRITE_BEHIND_BYTES : Infinity,
      failsOnFullDisk: switchesOf(config).failsOnFullDisk,
      // Until the log manager is open, it handles the errors of its own calls, and there are no others.
      onFailure: (directory, error) => this.#logs?.onDiskFailure(directory, error),
    });
    this.#ports = { ...ports, disk };
    this.#live = new LiveConfig(config);
    this.#config = this.#live.view;
    this.#topicConfigs = topicConfigsOf(config);
    this.#host = host;
    this.#listeners = new Listeners(
      ports,
      listenersOptionsOf(this.#config, host.limits?.maxOpenFiles),
    );
  }

  get listeners(): readonly BoundListener[] {
    return this.#listeners.bound;
  }

  get clusterId(): string {
    return must(this.#clusterId, "clusterId is available only after the broker has started");
  }

  get metadata(): MetadataManager | null {
    return this.#metadata;
  }

  get tls(): TlsManager | null {
    return this.#listeners.tls;
  }

  get replicas(): ReplicaManager | null {
    return this.#replicas;
  }

  get offlineDirectories(): readonly string[] {
    return this.#logs?.offlinePaths ?? [];
  }

  health(): readonly HealthCheck[] {
    return healthChecks({
      isServing: this.#isServing,
      isStopping: this.#closing !== null,
      directories: this.#logs?.directories ?? [],
      image: this.#metadata?.image ?? null,
      controllerId: this.#metadata?.controllerId ?? null,
      isMetadataStale: this.#lifecycle?.isMetadataStale ?? false,
      isJoiningQuorum: this.#autoJoin?.isJoining === true,
      hasMetadataLogFailed: this.#metadata?.hasFailed ?? false,
      nodeId: this.#config["node.id"],
      isBroker: this.#isBroker,
    });
  }

  async writeMetrics(text: MetricsText): Promise<void> {
    await this.#metrics?.write(text);
  }

  get config(): BrokerConfig {
    return this.#config;
  }

  expireSessions(matches: (principal: Principal) => boolean = () => true): number {
    return this.#listeners.expireSessions(matches);
  }

  expireTransactionalId(transactionalId: string): void {
    this.#transactions?.expireId(transactionalId);
  }

  isConnected(clientPort: number): boolean {
    return this.#listeners.isConnected(clientPort);
  }

  async start(): Promise<void> {
    this.#starting = this.#open();
    try {
      await this.#starting;
    } catch (error) {
      await this.close().catch((failure: unknown) => {
        this.#ports.logger.error(
          { error: failure },
          "Failed to close the broker after a failed startup",
        );
      });
      throw error;
    }
  }

  close(): Promise<void> {
    // Abort any wait for other nodes. A single-node cluster never waits, so its startup is left to
    // finish.
    if (peerOptionsOf(this.#config) !== null) {
      this.#stop.abort(new KafkaError("NOT_CONTROLLER", "The node is shutting down"));
    }
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #open(): Promise<void> {
    const { clock, logger } = this.#ports;
    this.#listeners.tls = await openTls(this.#live.layers.config, logger);
    const timers = new TimerQueue(clock);
    this.#onClose(() => timers.close());
    await this.#openSasl();
    const logs = await this.#openLogs(timers);
    const node = await this.#openMetadata(logs, timers);
    const { metadata, lifecycle } = node;
    if (!this.#isBroker) {
      await metadata.publish(CONTROLLER_ONLY_TARGETS);
      const metricsParts = this.#nodeMetricsParts(logs, node, () => false);
      this.#metrics = { write: (text) => nodeMetrics(text, metricsParts) };
      this.#isServing = true;
      return;
    }

    // Closers run in reverse order: stop accepting requests, let the coordinator complete its
    // delayed requests, wait for pending acknowledgements, close the partitions, and finally drop
    // the remaining connections.
    this.#onClose(() => this.#listeners.close(CLOSE_TIMEOUT_MS));
    const replicas = (this.#replicas = this.#openReplicas(logs, node));
    this.#host.testHooks?.watchReplicas?.(replicas);
    this.#onClose(() => this.#listeners.drained(DRAIN_TIMEOUT_MS));
    const shares = openNodeShares(
      {
        ...node,
        replicas,
        ports: this.#ports,
        timers,
        topicConfigs: this.#topicConfigs,
        memory: this.#listeners.budget,
        onClose: (close) => this.#onClose(close),
      },
      this.#config,
    );
    const coordinator = this.#openGroups(metadata, shares);
    const moves = new ReplicaMoves({
      replicas,
      logs,
      clock,
      logger,
      assignDirectory: ({ topicId, partitionIndex }, directoryId) =>
        lifecycle.assignDirectories([{ topicId, partitionIndex, directoryId }], MOVE_TIMEOUT_MS),
    });
    this.#onClose(() => moves.close());

    await this.#listeners.bindFreePorts();
    this.#onClose(() => this.#listeners.stop());
    const parts = this.#openTransactions(
      { ...node, ...shares, logs, replicas, coordinator },
      timers,
    );
    await this.#register(parts, timers);
    await moves.resume();
    await this.#serve(parts, moves);
    this.#onClose(() =>
      this.#config["controlled.shutdown.enable"]
        ? lifecycle.shutDown(CONTROLLED_SHUTDOWN_MS, node.hasQuorum)
        : lifecycle.close(),
    );
    this.#isServing = true;
  }

  async #openSasl(): Promise<void> {
    this.#listeners.sasl = await openSaslListeners(
      {
        ...this.#ports,
        scramCredentials: () => this.#metadata?.image.scramCredentials ?? new Map(),
        onClose: (close) => this.#onClose(close),
      },
      saslListenersOf(this.#config),
    );
  }

  #openGroups(metadata: MetadataManager, { sharePersister }: NodeShares): GroupCoordinator {
    const { clock, logger, offload, random } = this.#ports;
    const dependencies = {
      clock,
      random: random.fork("groups"),
      logger,
      offload,
      partitionCount: () => partitionCountOf(metadata.image, GROUP_METADATA_TOPIC),
      image: () => metadata.image,
      sharePersister,
    };
    const coordinator = new GroupCoordinator(dependencies, groupOptionsOf(this.#config));
    this.#onClose(() => coordinator.close());
    return coordinator;
  }

  #openTransactions(parts: Omit<Parts, keyof NodeTransactions>, timers: TimerQueue): Parts {
    const transactions = openNodeTransactions(
      { ...parts, ports: this.#ports, timers, onClose: (close) => this.#onClose(close) },
      this.#config,
    );
    this.#transactions = transactions.transactions;
    return { ...parts, ...transactions };
  }

  /** Creates the API handlers and starts serving clients. */
  async #serve(parts: Parts, moves: ReplicaMoves): Promise<void> {
    const { logs, metadata } = parts;
    const { clock, disk, logger, offload, random } = this.#ports;
    const fetchSessions = new FetchSessions(
      { clock, random: random.fork("fetch sessions") },
      { maxSessions: () => this.#config["max.incremental.fetch.session.cache.slots"] },
    );
    const lookups = { fetchSessions, shareRulesOf: (id: string) => parts.shares.configOf(id) };
    const injector = this.#openFaultInjector(metadata, lookups);
    const recorder = injector && this.#openLedger(parts, { injector, ...lookups });
    const handlers = createHandlers(
      {
        ...parts,
        fetchSessions,
        onResponseWithheld: recorder?.onResponseWithheld,
        reportedImage: () => this.#host.staleImage?.() ?? metadata.image,
        moves,
        clock,
        random: random.fork("handlers"),
        disk,
        offload,
        logger,
        clusterId: logs.clusterId,
        configAdmin: new ConfigAdmin({
          metadata,
          clock,
          logger,
          topicConfigs: this.#topicConfigs,
          layers: () => this.#live.layers,
          tls: this.tls,
          logLevels: this.#host.logLevels ?? null,
        }),
      },
      this.#config,
    );
    const quotas = new ClientQuotas(clock, this.#config, this.#host.requestFaults?.exemptClientId);
    quotas.update(metadata.image);
    metadata.subscribe((image) => quotas.update(image));
    // The broker has caught up with the metadata log by now, so no request precedes the ACLs.
    const acls = () => metadata.pendingImage.acls;
    const authorizer = createAuthorizer({ acls, clock, logger }, this.#config);
    const dispatcher = new Dispatcher(
      handlers,
      { clock, logger, quotas, authorizer },
      (recorder ?? injector)?.intercept,
    );
    await this.#listeners.serve((...request) => dispatcher.start(...request));
    this.#metrics = this.#openMetrics(parts, { dispatcher, fetchSessions, quotas });
  }

  #openMetrics(
    parts: Parts,
    serving: Pick<BrokerMetricsParts, "dispatcher" | "fetchSessions" | "quotas">,
  ): BrokerMetrics {
    const { logs, replicas, metadata, peers, transactions } = parts;
    // Counting starts only now, because a starting broker replays changes of the past.
    const isrChanges = { shrinks: 0, expands: 0 };
    const nodeId = this.#config["node.id"];
    metadata.subscribe((_image, delta) => countIsrChanges(isrChanges, delta, nodeId));
    return new BrokerMetrics({
      ...serving,
      clock: this.#ports.clock,
      logs,
      replicas,
      peers,
      isrChanges,
      transactions,
      groups: parts.coordinator,
      shares: parts.shares,
      verifications: parts.verifier.stats,
      flushTimes: this.#flushTimes,
      maxTransactionTimeoutMs: this.#config["transaction.max.timeout.ms"],
      listeners: this.#listeners,
      node: this.#nodeMetricsParts(logs, parts, (id, index) => replicas.isServed(id, index)),
    });
  }

  #openFaultInjector(
    metadata: MetadataManager,
    lookups: Pick<FaultInjectorDependencies, "fetchSessions" | "shareRulesOf">,
  ): FaultInjector | null {
    const host = this.#host.requestFaults;
    if (host === undefined) return null;
    const injector = new FaultInjector({
      host,
      ...lookups,
      clock: this.#ports.clock,
      budget: this.#listeners.budget,
      topicNameOf: (topicId) => metadata.pendingImage.topicsById.get(topicId)?.name,
    });
    this.#onClose(() => injector.close());
    return injector;
  }

  #openLedger(
    { metadata, replicas }: Parts,
    parts: Pick<FaultInjectorDependencies, "fetchSessions" | "shareRulesOf"> & {
      readonly injector: FaultInjector;
    },
  ): LedgerRecorder | null {
    const host = this.#host.ledger;
    if (host === undefined) return null;
    const recorder = new LedgerRecorder({
      ...parts,
      host,
      metadataFeed: metadataFeedOf(() => metadata.pendingImage, this.#topicConfigs),
      nodeId: this.#config["node.id"],
      topics: replicas,
    });
    recorder.recordMetadata();
    metadata.subscribe(() => recorder.recordMetadata());
    return recorder;
  }

  get #isBroker(): boolean {
    return this.#config["process.roles"].includes("broker");
  }

  #nodeMetricsParts(
    logs: LogManager,
    { metadata, peers, raftStats }: NodeMetadata,
    isServed: NodeMetricsParts["isServed"],
  ): NodeMetricsParts {
    return {
      logs,
      metadata,
      isServed,
      raftStats,
      raftTraffic: peers?.transport.traffic ?? noRaftTraffic(),
      clock: this.#ports.clock,
      nodeId: this.#config["node.id"],
      isBroker: this.#isBroker,
      isController: this.#config["process.roles"].includes("controller"),
      elections: this.#elections,
    };
  }

  async #openLogs(timers: TimerQueue): Promise<LogManager> {
    const { clock, disk, logger, offload, random } = this.#ports;
    const copyThrottle = logDirMoveThrottle(clock, this.#config);
    const recordFlushTime = (elapsedMs: number): void =>
      this.#flushTimes.record(elapsedMs, clock.nowMs());
    const dependencies = { disk, clock, logger, timers, offload, copyThrottle, recordFlushTime };
    const logs = await LogManager.open(
      {
        ...dependencies,
        random: random.fork("logs"),
        onOffline: (error) => this.#onOffline(error),
      },
      { ...logManagerOptionsOf(this.#config), ...this.#host.limits, remembersVanishedLogs: true },
    );
    this.#logs = logs;
    this.#clusterId = logs.clusterId;
    return logs;
  }

  async #openMetadata(logs: LogManager, timers: TimerQueue): Promise<NodeMetadata> {
    // A broker that stops before it registers has appended nothing, so it keeps the previous broker
    // epoch.
    let brokerEpoch = (): number | null => logs.previousBrokerEpoch;
    this.#onClose(() => logs.close(brokerEpoch()));
    const rules = {
      topicConfigs: this.#topicConfigs,
      brokerText: (key: string) => this.#live.layers.text(key),
      brokerListDefault,
    };
    const node = await openNodeMetadata(
      {
        ports: this.#ports,
        logs,
        timers,
        signal: this.#stop.signal,
        watchRaft: this.#host.testHooks?.watchRaft ?? ((raft) => raft),
        onMetadataLost: (error) => this.#onMetadataLost(error),
        onClose: (close) => this.#onClose(close),
      },
      nodeMetadataOptionsOf(this.#config, rules, logs.clusterId, this.tls?.peer ?? null),
    );
    const { metadata, lifecycle } = node;
    brokerEpoch = () => lifecycle.brokerEpoch ?? logs.previousBrokerEpoch;
    this.#metadata = metadata;
    this.#lifecycle = lifecycle;
    this.#autoJoin = node.autoJoin;
    if (node.autoJoin?.isJoining === true) this.#host.onJoiningQuorum?.();
    // A starting node replays past elections, which it must not count again.
    const { logEndOffset } = node.raftStats();
    metadata.subscribe((_image, delta) => {
      const isNew = this.#isServing && delta.previous.offset + 1 >= logEndOffset;
      if (isNew) countElections(this.#elections, delta);
      const warning = minIsrWarningOf(delta, this.#live.layers.config);
      if (warning !== null) this.#ports.logger.warn({}, warning);
    });
    return node;
  }

  /** Kafka also exits when none of log.dirs is left, even if the metadata log has its own directory. */
  #onOffline(error: Error): void {
    const isLast = this.#logs?.directories.every(({ isOnline }) => !isOnline) === true;
    if (isLast && switchesOf(this.#config).exitsWithoutLogDirectory) this.#onMetadataLost(error);
  }

  #onMetadataLost(error: Error): void {
    const mustExit =
      peerOptionsOf(this.#config) !== null ||
      this.#host.stopsAsSingleNode === true ||
      switchesOf(this.#config).exitsWithoutLogDirectory;
    if (mustExit && this.#closing === null) this.#host.onMetadataLost?.(error);
  }

  #openReplicas(logs: LogManager, { peers, ...node }: NodeMetadata): ReplicaManager {
    const { clock, disk, logger, random } = this.#ports;
    const nodeId = this.#config["node.id"];
    const switches = switchesOf(this.#config);
    const memory = this.#listeners.budget;
    const parts = {
      clock,
      logger,
      logs,
      nodeId,
      memory,
      acceptsAnyFirstSequence: switches.acceptsAnyFirstSequence,
      truncatesCommittedRecords: switches.truncatesCommittedRecords,
      ignoresMissedPurges: switches.ignoresMissedPurges,
      servesStaleFetches: switches.servesStaleFetches,
    };
    if (peers === null) {
      const replicas = new ReplicaManager(parts);
      this.#onClose(() => replicas.close());
      return replicas;
    }
    const streams = new NodeReplication(
      { ...node, peers, logs, disk, clock, logger, random: random.fork("replication") },
      {
        nodeId,
        throttles: replicationThrottles(clock, () => node.metadata.image, this.#config),
        lagMaxMs: this.#config["replica.lag.time.max.ms"].value,
        switches,
        isFollowerFetchEnabled: this.#config["replica.selector.class"] !== null,
      },
    );
    this.#onClose(() => streams.close());
    const replicas = new ReplicaManager({ ...parts, replication: streams.replication });
    this.#onClose(() => replicas.close());
    streams.serve(replicas);
    return replicas;
  }

  /**
   * Registers with the controller, and waits until the partitions assigned to this broker are open.
   */
  async #register(parts: Parts, timers: TimerQueue): Promise<void> {
    const { logs, metadata, lifecycle, coordinator, peers } = parts;
    const endPoints = this.#endPoints(peers);
    metadata.subscribe((image, { removedTopics }) => {
      const cluster = clusterOverrides(image);
      this.#live.update({ cluster, broker: brokerOverrides(image, this.#config["node.id"]) });
      this.tls?.update(this.#live.layers.dynamic.broker);
      logs.onConfigChanged();
      coordinator.onTopicsDeleted(removedTopics);
    });
    const publisher = this.#createPublisher(parts, timers);
    const nodeId = this.#config["node.id"];
    logs.setReplicaRoleSource((id) => replicaRoleOf(metadata.pendingImage, nodeId, id));
    const registered = lifecycle.start({
      broker: {
        endPoints,
        rack: this.#config["broker.rack"],
        hasOfflineDirectories: logs.directories.some(({ isOnline }) => !isOnline),
        logDirs: logs.directories.flatMap(({ directoryId }) => directoryId ?? []),
        offlineDirectories: () =>
          logs.directories.flatMap(({ isOnline, directoryId }) =>
            isOnline ? [] : (directoryId ?? []),
          ),
        previousBrokerEpoch: logs.previousBrokerEpoch,
      },
      publisher,
      directoryOf: (topic, partitionIndex) => logs.directoryIdOf(topic, partitionIndex),
      storedPartitions: logs,
      lostLogs: logs,
    });
    await untilAborted(this.#stop.signal, registered);
    this.tls?.finishStart();
    const overridden = overriddenConfigNotice(this.#live.layers);
    if (overridden !== null) this.#ports.logger.warn({}, overridden);
    for (const warning of configWarningsOf(metadata.image, this.#config)) {
      this.#ports.logger.warn({}, warning);
    }
    logs.setRecoveryListener(() => void publisher.retry());
    scheduleOpenRetry(timers, logs, publisher);
    logs.finishStart();
  }

  /** The endpoints that this broker registers: its client listeners, and its port for other nodes. */
  #endPoints(peers: Parts["peers"]) {
    const clientEndPoints = this.#listeners.bound.map(({ name, host, port, securityProtocol }) => ({
      name: endPointNameOf(name),
      host,
      port,
      securityProtocol: SECURITY_PROTOCOLS.indexOf(securityProtocol),
    }));
    const securityProtocol = SECURITY_PROTOCOLS.indexOf(this.tls?.peer ? "SSL" : "PLAINTEXT");
    const address = peers?.hello().address ?? null;
    return address === null
      ? clientEndPoints
      : [...clientEndPoints, { name: PEER_ENDPOINT, securityProtocol, ...address }];
  }

  #createPublisher(
    { lifecycle, replicas, coordinator, transactions, shareCoordinator }: Parts,
    timers: TimerQueue,
  ): BrokerMetadataPublisher<LeaderPartition> {
    const { clock, logger } = this.#ports;
    const epochRaiser = new LeaderEpochRaiser({
      alterPartition: (topics) => lifecycle.alterPartition(topics),
      timers,
      logger,
    });
    return new BrokerMetadataPublisher<LeaderPartition>(
      {
        replicas,
        coordinators: new Map([
          [GROUP_METADATA_TOPIC, coordinatorLeadershipListener(coordinator)],
          [TRANSACTION_STATE_TOPIC, coordinatorLeadershipListener(transactions)],
          [SHARE_GROUP_STATE_TOPIC, coordinatorLeadershipListener(shareCoordinator)],
        ]),
        onLeading: (partition) => epochRaiser.check(partition),
        topicConfigs: this.#topicConfigs,
        clock,
        logger,
      },
      { nodeId: this.#config["node.id"] },
    );
  }

  async #close(): Promise<void> {
    // Let a startup in progress finish first. `start` reports its error.
    await this.#starting.catch(() => undefined);
    const failures: unknown[] = [];
    for (const close of this.#closers.splice(0).reverse()) {
      // Keep closing the other components. The next startup recovers whatever this one left behind.
      await close().catch((error: unknown) => failures.push(error));
    }
    if (failures.length > 0)
      throw new AggregateError(failures, "Some broker components failed to close");
  }

  #onClose(close: () => Promise<void> | void): void {
    this.#closers.push(async () => {
      await close();
    });
  }
}

interface Parts extends NodeMetadata, NodeShares, NodeTransactions {
  readonly logs: LogManager;
  readonly replicas: ReplicaManager;
  readonly coordinator: GroupCoordinator;
}

/**
 * Keeps retrying the logs that failed to open although their log directory is online, until `timers`
 * is closed. The cause, such as wrong file permissions, can be fixed while the broker runs.
 */
function scheduleOpenRetry(
  timers: TimerQueue,
  logs: LogManager,
  publisher: BrokerMetadataPublisher<LeaderPartition>,
): void {
  const isOnlineDirectory = (id: Uuid): boolean =>
    logs.directories.some(({ directoryId, isOnline }) => isOnline && directoryId === id);
  timers.after(OPEN_RETRY_MS, () => {
    void publisher.retry(isOnlineDirectory).then(() => scheduleOpenRetry(timers, logs, publisher));
  });
}

function partitionCountOf(image: MetadataImage, topic: string): number | null {
  return image.topicsByName.get(topic)?.partitions.length ?? null;
}

/** Settles like `promise`, but rejects with the signal's reason if the signal aborts first. */
function untilAborted<T>(signal: AbortSignal, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error);
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort, { once: true });
    promise.then(resolve, reject);
  });
}

/**
 * Adapts a coordinator to the metadata publisher, which reports leadership changes of the
 * partitions of its internal topic.
 */
function coordinatorLeadershipListener(
  coordinator: CoordinatorHost<CoordinatorLog>,
): CoordinatorHost<LeaderPartition> {
  return {
    onLeadership: (partitionIndex, leaderEpoch, partition) => {
      const load = (): void => {
        const log = partitionCoordinatorLog(partition);
        coordinator.onLeadership(partitionIndex, leaderEpoch, log);
      };
      // A shard stops when its log fails. Once the disk has recovered, reload it from the log.
      partition.setRecoveryListener(() => {
        coordinator.onResignation(partitionIndex);
        load();
      });
      load();
    },
    onResignation: (partitionIndex) => coordinator.onResignation(partitionIndex),
  };
}
