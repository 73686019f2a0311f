import { assert, must } from "../../base/assert.ts";
import { type Clock, type Timer, delay } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { type Random, randomUuid } from "../../base/random.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { type ErrorName, errorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  ALLOCATE_PRODUCER_IDS,
  BROKER_HEARTBEAT,
  BROKER_REGISTRATION,
  PUBLISH_MIN_ISR,
} from "../controller/broker-commands.ts";
import type { AlterPartitionCommand } from "../controller/alter-partition.ts";
import { ALTER_PARTITION, ASSIGN_REPLICAS_TO_DIRS } from "../controller/partition-commands.ts";
import type { ProducerIdBlock } from "../controller/producer-id-blocks.ts";
import { groupByDirectory, type ReplicaDirectory } from "../metadata/replica-directories.ts";
import { SUPPORTED_FEATURES } from "../controller/core/controller.ts";
import { type EndPointImage, LOST_DIRECTORY, type MetadataImage } from "../metadata/image.ts";
import type { AutoJoin } from "./auto-join.ts";
import { LossReporter, type LostLogs } from "./local-loss.ts";
import type { MetadataManager, PublicationTarget } from "./metadata-manager.ts";
import type { Uuid } from "../../base/ids.ts";
import { featureFields } from "../controller/image-records.ts";
import { UNRESTRICTED } from "../security/acl/access.ts";

export interface BrokerLifecycleDependencies {
  readonly metadata: MetadataManager;
  /** Present if this node is also a controller that makes itself a voter. */
  readonly autoJoin?: Pick<AutoJoin, "joined"> | null;
  readonly clock: Clock;
  readonly random: Random;
  readonly timers: TimerQueue;
  readonly logger: Logger;
}

export interface BrokerLifecycleOptions {
  readonly nodeId: number;
  readonly clusterId: string;
  readonly heartbeatIntervalMs: number;
  /** This broker's own broker.session.timeout.ms, which limits its waits for a heartbeat's response. */
  readonly sessionTimeoutMs: number;
  /** Returns the duration of the leader lease, given the controller's session timeout. */
  readonly leaseMsOf: (sessionMs: number) => number;
  /** The min.insync.replicas in this broker's file. Null if it has none, or no other node can join. */
  readonly minIsr: number | null;
}

/**
 * The arguments for starting a broker: its registration data, and the components that apply
 * metadata.
 */
export interface BrokerRegistration extends Omit<
  PublicationTarget,
  "assignDirectories" | "beforeOpening"
> {
  readonly lostLogs: LostLogs;
  readonly broker: {
    readonly endPoints: readonly EndPointImage[];
    readonly rack: string | null;
    /** Ids of the log directories that this process has locked. */
    readonly logDirs: readonly Uuid[];
    /**
     * Whether a directory in log.dirs could not be opened. Replicas that are missing from `logDirs`
     * may be in it.
     */
    readonly hasOfflineDirectories?: boolean;
    /** Returns the directories in `logDirs` that have failed since startup. Defaults to none. */
    readonly offlineDirectories?: () => readonly Uuid[];
    /** The broker epoch from `.kafka_cleanshutdown`, or null if that file was absent. */
    readonly previousBrokerEpoch: number | null;
  };
}

/** A heartbeat that the controller acknowledged as "not fenced". */
interface Confirmation {
  readonly sentMs: number;
  readonly generation: number;
  /** The controller's session timeout. */
  readonly sessionMs: number;
  /** The last committed metadata offset when the controller handled the heartbeat. */
  readonly offset: number;
}

/**
 * Timeout for one registration attempt (Kafka's initial.broker.registration.timeout.ms). Startup
 * keeps retrying until a controller responds.
 */
const REGISTRATION_TIMEOUT_MS = 60_000;
/** Timeout for one request from this broker to the controller. */
const REQUEST_TIMEOUT_MS = 30_000;
const RETRY_MS = 100;
/** Timeout for one round of `catchUp`. A caller may wait for two: the running one and its own. */
const CATCH_UP_TIMEOUT_MS = 2_500;
/** Interval between heartbeats during a controlled shutdown. */
const SHUTDOWN_POLL_MS = 50;
/** Timeout for one heartbeat during a controlled shutdown. */
const SHUTDOWN_REQUEST_MS = 1_000;
/** Errors that mean the controller did not process a request, or that its outcome is unknown. */
const RETRIABLE_ERRORS: ReadonlySet<ErrorName> = new Set([
  "NOT_CONTROLLER",
  "NETWORK_EXCEPTION",
  "REQUEST_TIMED_OUT",
  "KAFKA_STORAGE_ERROR",
]);

/**
 * Manages this broker's registration, heartbeats and controlled shutdown (Kafka's
 * BrokerLifecycleManager). Each heartbeat reports the last applied metadata offset, and the
 * controller unfences the broker once that covers its registration (rule `restart-fencing`).
 */
export class BrokerLifecycle {
  readonly #dependencies: BrokerLifecycleDependencies;
  readonly #options: BrokerLifecycleOptions;
  /** Called each time the leader lease is renewed (see `confirmedMs`). */
  onConfirmed: () => void = () => undefined;
  #offlineDirectories: () => readonly Uuid[] = () => [];
  #brokerEpoch: number | null = null;
  #confirmedMs = -Infinity;
  #leaseMs = 0;
  /** The confirmations whose offsets this broker has not applied yet, oldest first. */
  #unapplied: Confirmation[] = [];
  /** Incremented when the lease is given up. A heartbeat counts only in the generation of its request. */
  #leaseGeneration = 0;
  /** The generation of the last heartbeat that counted. */
  #confirmedGeneration = 0;
  /** The latest round of `catchUp`, and whether it is still waiting for the round before it. */
  #catchUp = { round: Promise.resolve(true), isQueued: false };
  /** The timer of the next heartbeat. Null before the first one, and while one is in flight. */
  #timer: Timer | null = null;
  #wantsShutDown = false;
  #isClosed = false;

  constructor(dependencies: BrokerLifecycleDependencies, options: BrokerLifecycleOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /**
   * The broker epoch of this incarnation, or null before registration. It is written to
   * `.kafka_cleanshutdown`.
   */
  get brokerEpoch(): number | null {
    return this.#brokerEpoch;
  }

  /**
   * Send time of the last heartbeat that the controller acknowledged as "not fenced", and whose
   * metadata this broker has applied. The broker knows of every leadership that it had lost by then,
   * so the leader lease runs from this time (rule `leader-lease`). It does not advance while the
   * local metadata log has failed.
   */
  get confirmedMs(): number {
    return this.#confirmedMs;
  }

  /** How long after `confirmedMs` the leader lease expires. */
  get leaseMs(): number {
    return this.#leaseMs;
  }

  /**
   * Whether this broker has not applied metadata that was committed a session timeout ago, although
   * it reaches the controller. Its leader lease has then expired.
   */
  get isMetadataStale(): boolean {
    return this.#isExpired(this.#unapplied[0]);
  }

  /**
   * Registers the broker, waits while its node joins the quorum, applies the cluster metadata and
   * waits to be unfenced. Resolves with the broker epoch once the partitions that it leads are open.
   * Waits indefinitely for a controller.
   * Rejects with KafkaError if the registration is permanently rejected or `close` is called first.
   */
  async start(registration: BrokerRegistration): Promise<number> {
    assert(this.#brokerEpoch === null, "broker must be registered only once per process");
    const { metadata, autoJoin, logger } = this.#dependencies;
    const { nodeId } = this.#options;
    const brokerEpoch = await this.#register(registration);
    this.#brokerEpoch = brokerEpoch;
    this.#offlineDirectories = registration.broker.offlineDirectories ?? this.#offlineDirectories;
    await metadata.whenCommitted(brokerEpoch);
    logger.info({ brokerId: nodeId, brokerEpoch }, "Registered with the controller");
    // An operator who sees this node serve may replace the next disk. Unless this node votes by
    // then, that ends the quorum for good (rule `quorum-bootstrap`).
    await autoJoin?.joined;
    const assignDirectories = (replicas: readonly ReplicaDirectory[]): Promise<void> =>
      this.#retry("Failed to assign replicas to log directories; will retry", isDefiniteError, () =>
        this.assignDirectories(replicas),
      );
    const { lostLogs: logs } = registration;
    const losses = new LossReporter({ logs, assignDirectories, metadata, nodeId, logger });
    logs.setLossListener(
      (id) => losses.reportIncompleteLog(id),
      (id) => losses.reportShortfall(id),
    );
    await metadata.publish({
      ...registration,
      assignDirectories,
      beforeOpening: (image) => {
        losses.logLostDirectories(image);
        return losses.reportVanishedLogs(image);
      },
    });
    const isUnfenced = this.#whenUnfenced();
    void this.#runHeartbeat();
    metadata.subscribe((image) => {
      this.#maybeRenewLease();
      if (this.#isPeerShuttingDown(image)) void this.#runHeartbeat();
    });
    await isUnfenced;
    return brokerEpoch;
  }

  /**
   * Ends the leader lease until a new heartbeat succeeds. Called when this broker has lost a stream
   * whose reset lets the controller fence it at once (rule `fast-failure-detection`).
   */
  giveUpLease(): void {
    this.#confirmedMs = -Infinity;
    this.#leaseGeneration += 1;
    if (this.#timer !== null && !this.#isClosed && !this.#wantsShutDown) this.#scheduleHeartbeat(0);
  }

  /**
   * Resolves with true once this broker has applied all metadata that was committed before the call,
   * or with false if the controller does not respond or the broker does not catch up in time. This
   * is Raft's ReadIndex (Ongaro's dissertation, section 6.4), with a heartbeat as the request.
   * Concurrent callers share a heartbeat, but never one that was sent before their call.
   */
  catchUp(): Promise<boolean> {
    if (this.#catchUp.isQueued) return this.#catchUp.round;
    const round = this.#catchUp.round.then(async () => {
      this.#catchUp.isQueued = false;
      const { errorCode } = await this.#dependencies.metadata.execute(
        BROKER_HEARTBEAT,
        this.#heartbeatRequest(),
        CATCH_UP_TIMEOUT_MS,
        { access: UNRESTRICTED },
      );
      return errorCode === 0;
    });
    this.#catchUp = { round, isQueued: true };
    return round;
  }

  /**
   * Obtains a committed block of producer ids from the controller, all greater than
   * `maxKnownId`. Throws KafkaError.
   */
  async allocateProducerIds(maxKnownId = -1): Promise<ProducerIdBlock> {
    const request = { ...this.#incarnation(), maxKnownId };
    const { metadata } = this.#dependencies;
    const response = await metadata.submit(ALLOCATE_PRODUCER_IDS, request, REQUEST_TIMEOUT_MS);
    throwIfError(response);
    return { firstProducerId: response.producerIdStart, count: response.producerIdLen };
  }

  /**
   * Reports the log directories of this broker's replicas to the controller, and resolves once that
   * is committed. Throws KafkaError.
   */
  async assignDirectories(
    replicas: readonly ReplicaDirectory[],
    timeoutMs = REQUEST_TIMEOUT_MS,
  ): Promise<void> {
    const request = { ...this.#incarnation(), directories: groupByDirectory(replicas) };
    const { metadata } = this.#dependencies;
    throwIfError(await metadata.submit(ASSIGN_REPLICAS_TO_DIRS, request, timeoutMs));
  }

  /**
   * Sends AlterPartition. The metadata log shows the outcome for each partition. Throws KafkaError.
   */
  async alterPartition(topics: AlterPartitionCommand["topics"]): Promise<void> {
    const request = { ...this.#incarnation(), topics };
    const { metadata } = this.#dependencies;
    throwIfError(await metadata.submit(ALTER_PARTITION, request, REQUEST_TIMEOUT_MS));
  }

  /**
   * Performs a controlled shutdown: asks the controller to move this broker's leaderships away.
   * Resolves when the controller lets the broker stop, when `timeoutMs` has passed, or when the
   * quorum is lost. A cluster's only broker needs it too: it ends the session, for which the next
   * registration might otherwise have to wait.
   */
  async shutDown(timeoutMs: number, hasQuorum: () => boolean = () => true): Promise<void> {
    const { clock, logger } = this.#dependencies;
    if (this.#brokerEpoch === null || this.#isClosed) return;
    this.#wantsShutDown = true;
    this.#timer?.cancel();
    const deadlineMs = clock.nowMs() + timeoutMs;
    while (clock.nowMs() < deadlineMs) {
      if (!hasQuorum()) {
        logger.info(
          {},
          "Skipping controlled shutdown: too few controllers are running to elect new leaders",
        );
        return;
      }
      try {
        const leftMs = Math.max(0, deadlineMs - clock.nowMs());
        const heartbeat = this.#sendHeartbeat(Math.min(leftMs, SHUTDOWN_REQUEST_MS));
        // When all nodes stop at once, the last one loses the quorum while its request is in flight.
        const result = await waitWhile(clock, hasQuorum, heartbeat);
        if (result === null) continue;
        if (result.response.shouldShutDown) return;
        throwIfError(result.response);
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        logger.warn(
          { error: error.errorName },
          `Controlled shutdown request failed: ${error.message}`,
        );
      }
      await delay(clock, SHUTDOWN_POLL_MS);
    }
    logger.warn(
      { timeoutMs },
      "Controlled shutdown timed out; stopping without moving partition leadership",
    );
  }

  /** Stops sending heartbeats. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #register({ broker }: BrokerRegistration): Promise<number> {
    const { metadata, random } = this.#dependencies;
    const { nodeId, clusterId, minIsr } = this.#options;
    const { endPoints, rack, logDirs, hasOfflineDirectories, previousBrokerEpoch } = broker;
    const request = {
      brokerId: nodeId,
      clusterId,
      incarnationId: randomUuid(random),
      listeners: endPoints.map((endPoint) => ({ ...endPoint })),
      features: featureFields(SUPPORTED_FEATURES),
      rack,
      isMigratingZkBroker: false,
      logDirs: [...logDirs, ...(hasOfflineDirectories === true ? [LOST_DIRECTORY] : [])],
      previousBrokerEpoch: previousBrokerEpoch ?? -1,
    };
    return this.#retry(
      "Failed to register with the controller; will retry",
      isFatalRegistrationError,
      async () => {
        // The broker leads nothing until it has applied its registration. The cluster's value
        // precedes that in the metadata log, so no leader uses its own (rule `strict-min-isr`).
        if (minIsr !== null) {
          throwIfError(await metadata.submit(PUBLISH_MIN_ISR, { minIsr }, REGISTRATION_TIMEOUT_MS));
        }
        const response = await metadata.submit(
          BROKER_REGISTRATION,
          request,
          REGISTRATION_TIMEOUT_MS,
        );
        throwIfError(response);
        return response.brokerEpoch;
      },
    );
  }

  /**
   * Retries a request until it succeeds, fails with an error that `isFinal` accepts, or the
   * lifecycle is closed. Logs only the first failure. Rejects with KafkaError.
   */
  async #retry<A>(
    failureMessage: string,
    isFinal: (error: KafkaError) => boolean,
    send: () => Promise<A>,
  ): Promise<A> {
    const { clock, logger } = this.#dependencies;
    const { nodeId: brokerId } = this.#options;
    let isLogged = false;
    for (;;) {
      try {
        return await send();
      } catch (error) {
        if (!(error instanceof KafkaError) || isFinal(error)) throw error;
        const { errorName: name, message } = error;
        if (!isLogged && !this.#isClosed)
          logger.warn({ brokerId, error: name }, `${failureMessage}: ${message}`);
        isLogged = true;
        await delay(clock, RETRY_MS);
        if (this.#isClosed) throw error;
      }
    }
  }

  #whenUnfenced(): Promise<void> {
    const { metadata } = this.#dependencies;
    const isUnfenced = (image: MetadataImage): boolean => {
      const broker = image.brokers.get(this.#options.nodeId);
      return broker?.brokerEpoch === this.#brokerEpoch && !broker.isFenced;
    };
    return new Promise((resolve) => {
      const unsubscribe = metadata.subscribe((image) => {
        if (!isUnfenced(image)) return;
        unsubscribe();
        resolve();
      });
    });
  }

  /**
   * Whether another broker is in controlled shutdown. It cannot stop until this broker reports
   * having applied the change, so a heartbeat should be sent right away.
   */
  #isPeerShuttingDown({ brokers }: MetadataImage): boolean {
    if (this.#isClosed || this.#wantsShutDown) return false;
    return [...brokers.values()].some(
      ({ brokerId, isInControlledShutdown, isFenced }) =>
        brokerId !== this.#options.nodeId && isInControlledShutdown && !isFenced,
    );
  }

  async #runHeartbeat(): Promise<void> {
    const { logger } = this.#dependencies;
    const { nodeId, heartbeatIntervalMs, sessionTimeoutMs } = this.#options;
    let nextMs = heartbeatIntervalMs;
    const sentMs = this.#dependencies.clock.nowMs();
    const generation = this.#leaseGeneration;
    this.#timer?.cancel();
    this.#timer = null;
    try {
      const { response, lastOffset } = await this.#sendHeartbeat(sessionTimeoutMs);
      throwIfError(response);
      const sessionMs = response.sessionTimeoutMs;
      if (!response.isFenced && lastOffset !== null)
        await this.#confirm({ sentMs, generation, sessionMs, offset: lastOffset });
      // Retry quickly, so that the broker is unfenced as soon as it has caught up.
      if (response.isFenced) nextMs = Math.min(nextMs, RETRY_MS);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      nextMs = Math.min(nextMs, RETRY_MS);
      if (!this.#isClosed) {
        logger.warn(
          { brokerId: nodeId, error: error.errorName },
          `Broker heartbeat failed: ${error.message}`,
        );
      }
    }
    if (this.#isClosed || this.#wantsShutDown) return;
    this.#scheduleHeartbeat(generation === this.#leaseGeneration ? nextMs : 0);
  }

  /** Counts a successful heartbeat toward the lease. Rejects with KafkaError. */
  async #confirm(confirmation: Confirmation): Promise<void> {
    const { metadata } = this.#dependencies;
    // A follower that saw this controller's stream reset would fence this broker if it were
    // elected. A new committed record rules that out, because the follower must fetch again first.
    if (confirmation.generation !== this.#confirmedGeneration) {
      await metadata.commitNoOpIfActive(this.#options.sessionTimeoutMs);
    }
    if (metadata.hasFailed) return;
    this.#confirmedGeneration = confirmation.generation;
    this.#unapplied.push(confirmation);
    this.#maybeRenewLease();
  }

  #scheduleHeartbeat(delayMs: number): void {
    // A concurrent heartbeat may have set a timer already.
    this.#timer?.cancel();
    this.#timer = this.#dependencies.timers.after(delayMs, () => void this.#runHeartbeat());
  }

  /** Renews the leader lease from the confirmations whose offsets this broker has applied. */
  #maybeRenewLease(): void {
    const appliedOffset = this.#dependencies.metadata.image.offset;
    const applied = this.#unapplied.filter(
      ({ offset, generation }) => offset <= appliedOffset && generation === this.#leaseGeneration,
    );
    this.#unapplied = this.#unapplied.filter(({ offset }) => offset > appliedOffset);
    // Expired confirmations cannot renew the lease. Keep only the last, for `isMetadataStale`.
    while (this.#isExpired(this.#unapplied[1])) this.#unapplied.shift();
    if (applied.length === 0) return;
    for (const { sentMs, sessionMs } of applied) {
      if (sentMs < this.#confirmedMs) continue;
      this.#confirmedMs = sentMs;
      this.#leaseMs = this.#options.leaseMsOf(sessionMs);
    }
    this.onConfirmed();
  }

  #isExpired(confirmation: Confirmation | undefined): boolean {
    if (confirmation === undefined) return false;
    return this.#dependencies.clock.nowMs() - confirmation.sentMs >= confirmation.sessionMs;
  }

  #sendHeartbeat(timeoutMs: number) {
    const { metadata } = this.#dependencies;
    return metadata.submitWithOffset(BROKER_HEARTBEAT, this.#heartbeatRequest(), timeoutMs);
  }

  #heartbeatRequest() {
    const { metadata } = this.#dependencies;
    return {
      ...this.#incarnation(),
      currentMetadataOffset: metadata.image.offset,
      wantFence: false,
      wantShutDown: this.#wantsShutDown,
      // A single broker has no other replica to hand over to, so it does not report failed
      // directories.
      offlineLogDirs: metadata.image.brokers.size > 1 ? [...this.#offlineDirectories()] : [],
      cordonedLogDirs: null,
    };
  }

  #incarnation() {
    const brokerEpoch = must(this.#brokerEpoch, "broker must be registered first");
    return { brokerId: this.#options.nodeId, brokerEpoch };
  }
}

/** Settles like `request`, or resolves with null once `condition` no longer holds. */
function waitWhile<T>(
  clock: Clock,
  condition: () => boolean,
  request: Promise<T>,
): Promise<T | null> {
  const ended = Promise.withResolvers<null>();
  const poll = (): Timer =>
    clock.after(SHUTDOWN_POLL_MS, () =>
      condition() ? void (timer = poll()) : ended.resolve(null),
    );
  let timer = poll();
  return Promise.race([request, ended.promise]).finally(() => timer.cancel());
}

function throwIfError({ errorCode }: { readonly errorCode: number }): void {
  if (errorCode !== 0) throw new KafkaError(errorName(errorCode));
}

/** Whether a registration error is permanent, so that retrying cannot help. */
function isFatalRegistrationError({ errorName: name }: KafkaError): boolean {
  return name === "INCONSISTENT_CLUSTER_ID" || name === "UNSUPPORTED_VERSION";
}

/** Whether the error is the controller's definite rejection rather than a retriable failure. */
function isDefiniteError({ errorName: name }: KafkaError): boolean {
  return !RETRIABLE_ERRORS.has(name);
}
