import { assert, must } from "../../base/assert.ts";
import type { Clock, Timer } from "../../base/clock.ts";
import { delay } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { type Random, randomUuid } from "../../base/random.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { type ErrorName, errorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  ALLOCATE_PRODUCER_IDS,
  BROKER_HEARTBEAT,
  BROKER_REGISTRATION,
} from "../controller/broker-commands.ts";
import { ASSIGN_REPLICAS_TO_DIRS } from "../controller/partition-commands.ts";
import type { ProducerIdBlock } from "../controller/producer-id-blocks.ts";
import { directoriesOf, type ReplicaDirectory } from "../metadata/replica-directories.ts";
import { SUPPORTED_FEATURES } from "../controller/controller.ts";
import { type EndPointImage, LOST_DIRECTORY, type MetadataImage } from "../metadata/image.ts";
import { lostReplicas } from "../metadata/image-queries.ts";
import type { MetadataManager, PublicationTarget } from "./metadata-manager.ts";
import type { Uuid } from "../../base/ids.ts";

export interface BrokerLifecycleDependencies {
  readonly metadata: MetadataManager;
  readonly clock: Clock;
  readonly random: Random;
  readonly timers: TimerQueue;
  readonly logger: Logger;
}

export interface BrokerLifecycleOptions {
  readonly nodeId: number;
  readonly clusterId: string;
  readonly heartbeatIntervalMs: number;
  /** After so long without a heartbeat the controller fences this broker. */
  readonly sessionTimeoutMs: number;
}

/** What this process is, told once at its start. */
export interface BrokerRegistration extends Omit<PublicationTarget, "assignDirectories"> {
  readonly broker: {
    readonly endPoints: readonly EndPointImage[];
    readonly rack: string | null;
    /** Ids of the directories that this process holds the locks of. */
    readonly logDirs: readonly Uuid[];
    /** Whether one of log.dirs could not be opened: what is not in `logDirs` may lie there. */
    readonly hasOfflineDirectories?: boolean;
    /** Of those, the ones that have failed since (R9). Default: none. */
    readonly offlineDirectories?: () => readonly Uuid[];
    /** From `.kafka_cleanshutdown`; null: there was none. */
    readonly previousBrokerEpoch: number | null;
  };
}

/** Kafka's initial.broker.registration.timeout.ms: for one try; a start waits for the controller. */
const REGISTRATION_TIMEOUT_MS = 60_000;
/** For one command of the broker's own. */
const REQUEST_TIMEOUT_MS = 30_000;
const RETRY_MS = 100;
/** Between two questions whether this broker may stop. */
const SHUTDOWN_POLL_MS = 50;
/** For one such question. */
const SHUTDOWN_REQUEST_MS = 1_000;
/** Nobody has decided, or what was decided may be lost. */
const UNDECIDED: ReadonlySet<ErrorName> = new Set([
  "NOT_CONTROLLER",
  "NETWORK_EXCEPTION",
  "REQUEST_TIMED_OUT",
  "KAFKA_STORAGE_ERROR",
]);
/** Items that one line of the log names. */
const MAX_NAMED = 20;

/**
 * The life of this broker as the cluster sees it: registered, alive by its heartbeats, leaving in order
 * (Kafka's BrokerLifecycleManager). A heartbeat says how far this node has applied the metadata; the
 * controller lets it lead when that holds its own registration (R5).
 */
export class BrokerLifecycle {
  readonly #dependencies: BrokerLifecycleDependencies;
  readonly #options: BrokerLifecycleOptions;
  /** Told of each heartbeat that was answered: `confirmedMs` has moved. */
  onConfirmed: () => void = () => undefined;
  #offlineDirectories: () => readonly Uuid[] = () => [];
  #brokerEpoch: number | null = null;
  #confirmedMs = -Infinity;
  #timer: Timer | null = null;
  #wantsShutDown = false;
  #isClosed = false;

  constructor(dependencies: BrokerLifecycleDependencies, options: BrokerLifecycleOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** Of this incarnation, for `.kafka_cleanshutdown`; null before `start`. */
  get brokerEpoch(): number | null {
    return this.#brokerEpoch;
  }

  /**
   * When the last heartbeat was sent that a controller has answered, and not as to one that is fenced (R15). Those of a node that
   * does not hear what is decided do not count.
   */
  get confirmedMs(): number {
    return this.#confirmedMs;
  }

  /**
   * Registers this incarnation, applies what the cluster has decided, and is let lead: resolves with the
   * broker epoch when all that this node leads is open. Waits for a controller. Rejects with KafkaError
   * when it is refused for good, or closed before.
   */
  async start(registration: BrokerRegistration): Promise<number> {
    assert(this.#brokerEpoch === null, "a process registers once");
    const { metadata, logger } = this.#dependencies;
    const { nodeId } = this.#options;
    const brokerEpoch = await this.#register(registration);
    this.#brokerEpoch = brokerEpoch;
    this.#offlineDirectories = registration.broker.offlineDirectories ?? this.#offlineDirectories;
    await metadata.whenCommitted(brokerEpoch);
    logger.info({ brokerId: nodeId, brokerEpoch }, "registered");
    await metadata.publish({
      ...registration,
      assignDirectories: (replicas) =>
        this.#insist("the place of replicas is not noted yet", isDecided, () =>
          this.assignDirectories(replicas),
        ),
    });
    this.#nameLost(metadata.image, registration.broker.hasOfflineDirectories === true);
    const isUnfenced = this.#whenUnfenced();
    void this.#beat();
    metadata.subscribe((image) => {
      if (this.#isAwaited(image)) void this.#beat();
    });
    await isUnfenced;
    return brokerEpoch;
  }

  /** A block of producer ids for this incarnation, above the known one, committed. Throws KafkaError. */
  async allocateProducerIds(greatestKnownId = -1): Promise<ProducerIdBlock> {
    const request = { ...this.#incarnation(), greatestKnownId };
    const { metadata } = this.#dependencies;
    const answer = await metadata.submit(ALLOCATE_PRODUCER_IDS, request, REQUEST_TIMEOUT_MS);
    refuseUnlessOk(answer);
    return { firstProducerId: answer.producerIdStart, count: answer.producerIdLen };
  }

  /** Notes where replicas of this node lie; resolves when that is agreed on. Throws KafkaError. */
  async assignDirectories(
    replicas: readonly ReplicaDirectory[],
    timeoutMs = REQUEST_TIMEOUT_MS,
  ): Promise<void> {
    const request = { ...this.#incarnation(), directories: directoriesOf(replicas) };
    const { metadata } = this.#dependencies;
    refuseUnlessOk(await metadata.submit(ASSIGN_REPLICAS_TO_DIRS, request, timeoutMs));
  }

  /**
   * Asks the controller to let others lead what this broker leads; resolves when it may stop, or after
   * `timeoutMs`, or as soon as there cannot be a controller any more. A broker that is alone in its cluster has nobody
   * to hand over to.
   */
  async shutDown(timeoutMs: number, hasQuorum: () => boolean = () => true): Promise<void> {
    const { metadata, clock, logger } = this.#dependencies;
    if (this.#brokerEpoch === null || this.#isClosed || metadata.image.brokers.size <= 1) return;
    this.#wantsShutDown = true;
    this.#timer?.cancel();
    const deadlineMs = clock.nowMs() + timeoutMs;
    while (clock.nowMs() < deadlineMs) {
      if (!hasQuorum()) {
        logger.info({}, "stopping without a successor: too few controllers are left to choose one");
        return;
      }
      try {
        const leftMs = Math.max(0, deadlineMs - clock.nowMs());
        const answer = await this.#heartbeat(Math.min(leftMs, SHUTDOWN_REQUEST_MS));
        if (answer.shouldShutDown) return;
        refuseUnlessOk(answer);
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        logger.warn({ error: error.errorName }, `leaving the cluster: ${error.message}`);
      }
      await delay(clock, SHUTDOWN_POLL_MS);
    }
    logger.warn(
      { timeoutMs },
      "stopping without a successor: no controller has chosen one in time",
    );
  }

  /** No heartbeat leaves any more. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  async #register({ broker }: BrokerRegistration): Promise<number> {
    const { metadata, random } = this.#dependencies;
    const { nodeId, clusterId } = this.#options;
    const { endPoints, rack, logDirs, hasOfflineDirectories, previousBrokerEpoch } = broker;
    const request = {
      brokerId: nodeId,
      clusterId,
      incarnationId: randomUuid(random),
      listeners: endPoints.map((endPoint) => ({ ...endPoint })),
      features: SUPPORTED_FEATURES.map(({ name, minVersion, maxVersion }) => ({
        name,
        minSupportedVersion: minVersion,
        maxSupportedVersion: maxVersion,
      })),
      rack,
      isMigratingZkBroker: false,
      logDirs: [...logDirs, ...(hasOfflineDirectories === true ? [LOST_DIRECTORY] : [])],
      previousBrokerEpoch: previousBrokerEpoch ?? -1,
    };
    return this.#insist("not registered yet", isStranger, async () => {
      const answer = await metadata.submit(BROKER_REGISTRATION, request, REGISTRATION_TIMEOUT_MS);
      refuseUnlessOk(answer);
      return answer.brokerEpoch;
    });
  }

  /** Asks again until it is decided, or this node closes. Rejects with KafkaError. */
  async #insist<A>(
    complaint: string,
    isFinal: (error: KafkaError) => boolean,
    ask: () => Promise<A>,
  ): Promise<A> {
    const { clock, logger } = this.#dependencies;
    const { nodeId: brokerId } = this.#options;
    let isSaid = false;
    for (;;) {
      try {
        return await ask();
      } catch (error) {
        if (!(error instanceof KafkaError) || isFinal(error)) throw error;
        const { errorName: name, message } = error;
        if (!isSaid && !this.#isClosed)
          logger.warn({ brokerId, error: name }, `${complaint}: ${message}`);
        isSaid = true;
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

  /** Another broker that stops may do so when this one has told that it knows: that is not left for the next heartbeat. */
  #isAwaited({ brokers }: MetadataImage): boolean {
    if (this.#isClosed || this.#wantsShutDown) return false;
    return [...brokers.values()].some(
      ({ brokerId, isInControlledShutdown, isFenced }) =>
        brokerId !== this.#options.nodeId && isInControlledShutdown && !isFenced,
    );
  }

  async #beat(): Promise<void> {
    const { logger, timers } = this.#dependencies;
    const { nodeId, heartbeatIntervalMs, sessionTimeoutMs } = this.#options;
    let nextMs = heartbeatIntervalMs;
    const sentMs = this.#dependencies.clock.nowMs();
    try {
      const answer = await this.#heartbeat(sessionTimeoutMs);
      refuseUnlessOk(answer);
      if (!answer.isFenced && !this.#dependencies.metadata.hasFailed) {
        this.#confirmedMs = sentMs;
        this.onConfirmed();
      }
      // It is let lead as soon as it has caught up.
      if (answer.isFenced) nextMs = Math.min(nextMs, RETRY_MS);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      nextMs = Math.min(nextMs, RETRY_MS);
      if (!this.#isClosed) {
        logger.warn({ brokerId: nodeId, error: error.errorName }, `heartbeat: ${error.message}`);
      }
    }
    if (this.#isClosed || this.#wantsShutDown) return;
    // Of another one that was under way at the same time.
    this.#timer?.cancel();
    this.#timer = timers.after(nextMs, () => void this.#beat());
  }

  #heartbeat(timeoutMs: number) {
    const { metadata } = this.#dependencies;
    const request = {
      ...this.#incarnation(),
      currentMetadataOffset: metadata.image.offset,
      wantFence: false,
      wantShutDown: this.#wantsShutDown,
      // A broker that is alone in its cluster has nobody to hand over to.
      offlineLogDirs: metadata.image.brokers.size > 1 ? [...this.#offlineDirectories()] : [],
      cordonedLogDirs: null,
    };
    return metadata.submit(BROKER_HEARTBEAT, request, timeoutMs);
  }

  #incarnation() {
    const brokerEpoch = must(this.#brokerEpoch, "a broker registers first");
    return { brokerId: this.#options.nodeId, brokerEpoch };
  }

  #nameLost(image: MetadataImage, hasOfflineDirectories: boolean): void {
    const lost = hasOfflineDirectories ? [] : lostReplicas(image, this.#options.nodeId);
    if (lost.length === 0) return;
    this.#dependencies.logger.error(
      { lostReplicas: lost.slice(0, MAX_NAMED), lostCount: lost.length },
      "the directory of these replicas is gone, and their data with it: where no other replica is " +
        "left, the partition stays offline until its topic is deleted",
    );
  }
}

function refuseUnlessOk({ errorCode }: { readonly errorCode: number }): void {
  if (errorCode !== 0) throw new KafkaError(errorName(errorCode));
}

/** Asked again, the controller would say the same of a registration. */
function isStranger({ errorName: name }: KafkaError): boolean {
  return name === "INCONSISTENT_CLUSTER_ID" || name === "UNSUPPORTED_VERSION";
}

/** It was the controller's decision. */
function isDecided({ errorName: name }: KafkaError): boolean {
  return !UNDECIDED.has(name);
}
