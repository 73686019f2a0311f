import type { Uuid } from "../../base/ids.ts";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { Random } from "../../base/random.ts";
import { RateLimitedLogger } from "../../base/rate-limited-logger.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { errorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { LeaderAndEpoch, RaftClient } from "../../raft/raft-client.ts";
import type { CommittedBatch } from "../../raft/log/committed-batches.ts";
import type { Infer, Message } from "../../protocol/codec/schema.ts";
import type { FetchLogEnds } from "../controller/best-log-elections.ts";
import { type ElectionConfig, PeriodicTasks } from "../controller/periodic-tasks.ts";
import { BrokerFencer } from "../controller/fencing/broker-fencer.ts";
import type { ReplicaDirectory } from "../metadata/replica-directories.ts";
import { ActiveController, type AppendedResult } from "../controller/core/active-controller.ts";
import { BrokerHeartbeatManager } from "../controller/fencing/heartbeat-manager.ts";
import type { ConfigValidationContext } from "../controller/alter-configs.ts";
import { type ApiError, apiError, metadataRecord } from "../controller/core/controller.ts";
import {
  ControllerApis,
  type ControllerRequest,
  type ControllerResponse,
} from "../controller/apis.ts";
import { type ControllerChannel, ControllerClient, type Requester } from "./controller-client.ts";
import {
  type ControllerCommand,
  type ControllerContext,
  CREATE_TOPICS,
} from "../controller/commands.ts";
import type { CreatableTopic, CreateTopicsDefaults } from "../controller/create-topics.ts";
import { tooFewBrokersRemedyOf } from "../metadata/config-warnings.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { imageRecords } from "../controller/image-records.ts";
import type { MetadataDelta } from "../metadata/image-builder.ts";
import { MetadataLoader } from "./metadata-loader.ts";
import type { MetadataPublisher } from "./publisher.ts";
import { logStateChanges } from "./state-change-log.ts";
import { removeStrays, type StoredPartitions } from "./strays.ts";
import {
  GROUP_METADATA_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../protocol/topic-names.ts";
import { type Access, UNRESTRICTED } from "../security/acl/access.ts";

export interface MetadataManagerDependencies {
  /** The Raft client, not yet started. The manager starts and closes it. */
  readonly raft: RaftClient;
  readonly clock: Clock;
  readonly random: Random;
  readonly timers: TimerQueue;
  readonly logger: Logger;
  /** The transport to the other controllers, or null if this node is the only one. */
  readonly channel: ControllerChannel | null;
  /** Called on every change of the Raft leader, including when this node becomes the leader. */
  readonly onLeaderChange?: () => void;
  /** Called with the committed image when this node becomes the active controller. */
  readonly onActive?: (image: MetadataImage) => void;
  /** Requests log ends from a broker for best-log elections. Null in a single-node cluster. */
  readonly fetchLogEnds: FetchLogEnds | null;
}

export interface MetadataManagerOptions {
  readonly nodeId: number;
  readonly defaults: CreateTopicsDefaults;
  readonly configRules: ConfigValidationContext;
  /** Time without a heartbeat after which the controller fences a broker. */
  readonly sessionTimeoutMs: number;
  readonly electionConfig: () => ElectionConfig;
  readonly isTopicDeletionEnabled: boolean;
  readonly autoCreation: AutoCreationOptions;
  /** The `transaction.version` that this node finalizes if it creates the cluster. */
  readonly bootstrapTransactionVersion: number;
  /** The SCRAM credential records that this node writes if it creates the cluster. */
  readonly bootstrapRecords?: readonly Buffer[];
}

/** The components of this broker to which metadata changes are published. */
export interface PublicationTarget {
  readonly publisher: MetadataPublisher;
  /** Returns the id of the local log directory that holds the partition, or null if none does. */
  readonly directoryOf: (topic: string, partitionIndex: number) => Uuid | null;
  /**
   * Reports the log directories of this broker's replicas to the controller, and resolves once that
   * is committed. Rejects with KafkaError.
   */
  readonly assignDirectories: (replicas: readonly ReplicaDirectory[]) => Promise<void>;
  readonly storedPartitions: StoredPartitions;
  /** Called with the first image, before any log is opened. */
  readonly beforeOpening?: (image: MetadataImage) => Promise<void>;
}

/**
 * Timeout for creating __consumer_offsets on the first FindCoordinator request. Clients retry after
 * it.
 */
const INTERNAL_TOPIC_TIMEOUT_MS = 30_000;

/**
 * This node's entry point to the cluster metadata. A command runs on the active controller
 * (ActiveController), is committed (RaftClient) and is applied to this broker (MetadataPublisher)
 * before the client gets its response, so the client's next request sees the change. `image` is the
 * metadata that this broker serves.
 */
export class MetadataManager {
  /** Fences dead brokers while this node is the active controller. */
  readonly fencer: BrokerFencer;
  readonly #controller: ActiveController;
  readonly #apis: ControllerApis;
  readonly #client: ControllerClient;
  readonly #loader: MetadataLoader;
  readonly #raft: RaftClient;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #timers: TimerQueue;
  readonly #logger: Logger;
  readonly #notifyLeaderChange: () => void;
  readonly #notifyActive: (image: MetadataImage) => void;
  readonly #options: MetadataManagerOptions;
  readonly #periodicTasks: PeriodicTasks;
  #hasFailed = false;
  #isClosed = false;

  private constructor(dependencies: MetadataManagerDependencies, options: MetadataManagerOptions) {
    this.#raft = dependencies.raft;
    this.#clock = dependencies.clock;
    this.#timers = dependencies.timers;
    this.#logger = dependencies.logger;
    this.#notifyLeaderChange = dependencies.onLeaderChange ?? (() => undefined);
    this.#notifyActive = dependencies.onActive ?? (() => undefined);
    this.#options = options;
    const controller = new ActiveController(dependencies, options.defaults.topicConfigs);
    this.#controller = controller;
    const { nodeId, defaults, configRules } = options;
    const heartbeatManager = new BrokerHeartbeatManager(options);
    const context: ControllerContext = {
      nodeId,
      random: dependencies.random,
      defaults,
      configRules,
      isTopicDeletionEnabled: options.isTopicDeletionEnabled,
      heartbeatManager,
      nowMs: () => dependencies.clock.nowMs(),
      wallMs: () => dependencies.clock.wallMs(),
      quorum: () => dependencies.raft.quorum,
      bestAvailable: (image, offline) => this.#periodicTasks.bestAvailable(image, offline),
      awaitLogEnds: (isSelected, waitMs) => this.#periodicTasks.awaitLogEnds(isSelected, waitMs),
      access: UNRESTRICTED,
    };
    const apis = new ControllerApis(controller, context, new RateLimitedLogger(dependencies));
    this.#apis = apis;
    this.#client = new ControllerClient({
      ...dependencies,
      apis,
      isActive: () => controller.image !== null,
    });
    this.#loader = new MetadataLoader({ nodeId });
    this.#loader.subscribe((_image, delta) => logStateChanges(this.#logger, delta));
    const { topicConfigs } = defaults;
    const shared = { ...dependencies, controller, heartbeatManager, topicConfigs };
    this.fencer = new BrokerFencer(shared, options);
    this.#periodicTasks = new PeriodicTasks(
      { ...shared, fencer: this.fencer, config: options.electionConfig },
      options,
    );
  }

  /**
   * Starts Raft and replays the metadata log. A single voter becomes the leader right away. The
   * broker serves no metadata until `publish` is called.
   */
  static async open(
    dependencies: MetadataManagerDependencies,
    options: MetadataManagerOptions,
  ): Promise<MetadataManager> {
    const manager = new MetadataManager(dependencies, options);
    await dependencies.raft.start({
      onCommitted: (batches: readonly CommittedBatch[]) => manager.#loader.add(batches),
      onSnapshot: (part) => manager.#loader.load(part),
      onSnapshotDue: () => void manager.#takeSnapshot(),
      onLeaderChange: (leader) => manager.#onLeaderChange(leader),
      onFailure: (error) => manager.#onFailure(error),
    });
    return manager;
  }

  /** The metadata that this broker has applied and serves to clients. */
  get image(): MetadataImage {
    return this.#loader.image;
  }

  /** The image that is being applied, or else the last one applied. It may be ahead of `image`. */
  get pendingImage(): MetadataImage {
    return this.#loader.pendingImage;
  }

  /** Node id of the active controller as far as this node knows, or null if there is none. */
  get controllerId(): number | null {
    return this.#raft.leader.leaderId;
  }

  /** The node ids in the latest voter set of the local log, which may be uncommitted. */
  get voterIds(): readonly number[] {
    return this.#raft.quorum.voters.map(({ nodeId }) => nodeId);
  }

  /**
   * Whether the local metadata log has failed. While it has, this node receives no metadata
   * updates.
   */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /** The last committed offset of the metadata log and the timestamp of its batch. */
  get committed(): { readonly offset: number; readonly timestampMs: number } {
    const { committedTimestampMs } = this.#loader;
    return { offset: this.#raft.highWatermark - 1, timestampMs: committedTimestampMs };
  }

  /**
   * Calls `listener` after each future image has been applied. Returns a function that
   * unsubscribes.
   */
  subscribe(listener: (image: MetadataImage, delta: MetadataDelta) => void): () => void {
    return this.#loader.subscribe(listener);
  }

  /**
   * Applies all committed metadata to this broker, and keeps applying new changes. Call it once.
   * Resolves when the first image has been applied and the partitions that this broker leads are
   * open.
   */
  publish(target: PublicationTarget): Promise<void> {
    const { nodeId } = this.#options;
    return this.#loader.start(target, async (state) => {
      await removeStrays(target.storedPartitions, state, { nodeId, logger: this.#logger });
      await target.beforeOpening?.(state.image);
    });
  }

  /** Resolves when this node learns that `offset` is committed. Rejects with KafkaError. */
  whenCommitted(offset: number): Promise<void> {
    return this.#loader.whenCommitted(offset);
  }

  /**
   * Handles a request that another node forwarded to this one as the active controller. See
   * `ControllerApis.serve`.
   */
  serve(request: ControllerRequest): Promise<ControllerResponse> {
    return this.#apis.serve(request);
  }

  /**
   * If this node is the active controller, appends a NoOpRecord and resolves once it is committed. A
   * voter that lacks the record can then no longer be elected. Rejects with KafkaError.
   */
  async commitNoOpIfActive(timeoutMs: number): Promise<void> {
    if (this.#controller.image === null) return;
    const records = [metadataRecord("noOp", {})];
    const { committed } = this.#controller.run(() => ({ records, response: null }));
    await this.#withTimeout(timeoutMs, committed);
  }

  /**
   * Runs a command on the active controller and resolves once it is committed, which may be before
   * this broker has applied it. Rejects with KafkaError, in which case the command may still have
   * taken effect.
   */
  async submit<Req extends Message, Res extends Message>(
    command: ControllerCommand<Req, Res>,
    request: Infer<Req>,
    timeoutMs: number,
  ): Promise<Infer<Res>> {
    return (await this.submitWithOffset(command, request, timeoutMs)).response;
  }

  /** Like `submit`, but also returns the metadata offset on which the response is based. */
  async submitWithOffset<Req extends Message, Res extends Message>(
    command: ControllerCommand<Req, Res>,
    request: Infer<Req>,
    timeoutMs: number,
  ): Promise<Omit<AppendedResult<Infer<Res>>, "committed">> {
    const { committed, ...result } = await this.#client.run(command, request, timeoutMs, {
      access: UNRESTRICTED,
    });
    await this.#withTimeout(timeoutMs, committed);
    return result;
  }

  /**
   * Runs a command on the active controller and resolves once this broker has applied the result,
   * so that the client's next request sees it. Errors are returned in the response. After
   * `timeoutMs` that is REQUEST_TIMED_OUT, although the command may still take effect. If this node
   * was the controller and loses leadership first, the command is retried on the next one, as in
   * Kafka's forwarding. The controller authorizes the command for `requester`.
   */
  async execute<Req extends Message, Res extends Message>(
    command: ControllerCommand<Req, Res>,
    request: Infer<Req>,
    timeoutMs: number,
    requester: Requester,
  ): Promise<Infer<Res>> {
    const startMs = this.#clock.nowMs();
    try {
      const result = await this.#client.run(command, request, timeoutMs, requester);
      if (result.lastOffset === null) return result.response;
      const failure = await this.#whenApplied(result, timeoutMs);
      if (failure === null) return result.response;
      const isDeposed = failure.name === "NOT_CONTROLLER" && !this.#isClosed;
      if (!isDeposed) return command.errorResponse(request, result.response, failure);
      const leftMs = Math.max(0, timeoutMs - (this.#clock.nowMs() - startMs));
      return await this.execute(command, request, leftMs, requester);
    } catch (error) {
      if (error instanceof KafkaError)
        return command.errorResponse(request, null, toApiError(error));
      throw error;
    }
  }

  /**
   * Creates any of the topics that do not exist, using the broker's defaults, and waits until this
   * broker has applied them. Returns the errors by topic name.
   */
  async ensureTopics(
    names: readonly string[],
    options: { readonly timeoutMs: number },
    access: Access,
  ): Promise<ReadonlyMap<string, ApiError>> {
    const image = this.#controller.image ?? this.image;
    const topics = names
      .filter((name) => !image.topicsByName.has(name))
      .map((name) => newTopic(name, this.#options.autoCreation));
    const errors = new Map<string, ApiError>();
    const { timeoutMs } = options;
    const request = { topics, timeoutMs, validateOnly: false };
    const created = await this.execute(CREATE_TOPICS, request, timeoutMs, { access });
    for (const result of created.topics) {
      if (result.errorCode === 0) continue;
      const error = apiError(errorName(result.errorCode), result.errorMessage ?? undefined);
      errors.set(result.name, error);
    }
    // Another request may have created one of the topics, and this broker may not have applied that
    // yet.
    const known = { lastOffset: image.offset, committed: Promise.resolve() };
    const failure = await this.#whenApplied(known, timeoutMs);
    if (failure !== null) {
      for (const name of names) if (!errors.has(name)) errors.set(name, failure);
    }
    return errors;
  }

  /**
   * Creates an internal topic if it does not exist, and resolves once this broker has applied it.
   * Throws KafkaError.
   */
  async ensureInternalTopic(name: string): Promise<void> {
    if (this.image.topicsByName.has(name)) return;
    const errors = await this.ensureTopics(
      [name],
      { timeoutMs: INTERNAL_TOPIC_TIMEOUT_MS },
      UNRESTRICTED,
    );
    const error = errors.get(name);
    // Brokers race to create the topic when the first consumers connect to several of them.
    if (error === undefined || error.name === "TOPIC_ALREADY_EXISTS") return;
    const remedy =
      error.name === "INVALID_REPLICATION_FACTOR" ? ` ${tooFewBrokersRemedyOf(name)}` : "";
    this.#logger.warn(
      { topic: name, error: error.name },
      `Failed to create the internal topic ${name}: ${error.message}${remedy}`,
    );
    throw new KafkaError(error.name, error.message);
  }

  /**
   * Lets appended records commit, then shuts down the controller and the Raft client. Idempotent.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#periodicTasks.stop();
    await this.#raft.close();
    this.#controller.deactivate();
    await this.#loader.close(new KafkaError("NOT_CONTROLLER", "The node is shutting down."));
  }

  /**
   * Waits until a command's records are committed and applied on this broker. Returns null on
   * success, or the error that ended the wait.
   */
  async #whenApplied(
    { lastOffset, committed }: Pick<AppendedResult<unknown>, "lastOffset" | "committed">,
    timeoutMs: number,
  ): Promise<ApiError | null> {
    try {
      // Wait for the commit first. After a leader change, a different record may occupy the same
      // offset.
      const served = committed.then(() => this.#loader.whenApplied(lastOffset ?? -1));
      await this.#withTimeout(timeoutMs, served);
      return null;
    } catch (error) {
      if (error instanceof KafkaError) return toApiError(error);
      throw error;
    }
  }

  /** Waits for `promise`, and rejects with REQUEST_TIMED_OUT after `timeoutMs`. */
  async #withTimeout(timeoutMs: number, promise: Promise<void>): Promise<void> {
    const timeout = new Promise<never>((_resolve, reject) => {
      const timer = this.#timers.after(timeoutMs, () =>
        reject(new KafkaError("REQUEST_TIMED_OUT")),
      );
      promise.then(
        () => timer.cancel(),
        () => timer.cancel(),
      );
    });
    await Promise.race([promise, timeout]);
  }

  #onLeaderChange({ leaderId, leaderEpoch }: LeaderAndEpoch): void {
    // Raft reports leader changes only while its log works, so any earlier failure is over.
    this.#hasFailed = false;
    this.#loader.resume();
    if (leaderId === this.#options.nodeId) {
      const image = this.#loader.committedImage();
      this.#controller.activate(leaderEpoch, image);
      this.#periodicTasks.start();
      this.#notifyActive(image);
      this.#logger.debug({ leaderEpoch }, "Became the active controller");
    } else {
      this.#periodicTasks.stop();
      this.#controller.deactivate();
    }
    this.#notifyLeaderChange();
  }

  async #takeSnapshot(): Promise<void> {
    const image = this.#loader.committedImage();
    const { committedTimestampMs } = this.#loader;
    // Raft logs any failure, continues without the snapshot, and requests another one later.
    await this.#raft.createSnapshot(image.offset + 1, committedTimestampMs, imageRecords(image));
  }

  #onFailure(error: Error): void {
    this.#hasFailed = true;
    const message = "The metadata log has failed";
    this.#logger.error(
      { error },
      `${message}; existing topics are still served, but topics cannot be created, deleted or changed`,
    );
    this.#periodicTasks.stop();
    this.#controller.deactivate();
    this.#loader.fail(new KafkaError("KAFKA_STORAGE_ERROR", message, { cause: error }));
  }
}

function toApiError(error: KafkaError): ApiError {
  return { name: error.errorName, message: error.message };
}

/** The configs of the topics that this broker creates on first use, including the internal topics. */
export interface AutoCreationOptions {
  /** The num.partitions in this broker's file, or -1 to use the controller's. */
  readonly numPartitions: number;
  /** The default.replication.factor in this broker's file, or -1 to use the controller's. */
  readonly replicationFactor: number;
  readonly offsetsPartitions: number;
  readonly offsetsReplicationFactor: number;
  readonly offsetsSegmentBytes: number;
  readonly transactionPartitions: number;
  readonly transactionReplicationFactor: number;
  readonly transactionSegmentBytes: number;
  readonly transactionMinIsr: number;
  readonly sharePartitions: number;
  readonly shareReplicationFactor: number;
  readonly shareSegmentBytes: number;
  readonly shareMinIsr: number;
}

/**
 * Builds the CreateTopics entry for an auto-created topic. An internal topic has its own configs, and
 * any other gets the broker's defaults.
 */
function newTopic(name: string, options: AutoCreationOptions): CreatableTopic {
  const topic = (
    numPartitions: number,
    replicationFactor: number,
    configs: Record<string, string>,
  ) => ({
    name,
    numPartitions,
    replicationFactor,
    assignments: [],
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  });
  switch (name) {
    case GROUP_METADATA_TOPIC:
      return topic(options.offsetsPartitions, options.offsetsReplicationFactor, {
        "cleanup.policy": "compact",
        "compression.type": "producer",
        "segment.bytes": String(options.offsetsSegmentBytes),
      });
    case TRANSACTION_STATE_TOPIC:
      return topic(options.transactionPartitions, options.transactionReplicationFactor, {
        "cleanup.policy": "compact",
        "compression.type": "uncompressed",
        "segment.bytes": String(options.transactionSegmentBytes),
        "min.insync.replicas": String(options.transactionMinIsr),
        "unclean.leader.election.enable": "false",
      });
    case SHARE_GROUP_STATE_TOPIC:
      return topic(options.sharePartitions, options.shareReplicationFactor, {
        "cleanup.policy": "delete",
        "compression.type": "producer",
        "segment.bytes": String(options.shareSegmentBytes),
        "min.insync.replicas": String(options.shareMinIsr),
        "retention.ms": "-1",
        // Kafka leaves this to log.retention.bytes, which can delete the only snapshot of a state.
        "retention.bytes": "-1",
      });
    default:
      return topic(options.numPartitions, options.replicationFactor, {});
  }
}
