import { must } from "../../../base/assert.ts";
import { type Random, randomBelow } from "../../../base/random.ts";
import {
  batchNextOffset,
  batchSizeBytes,
  completeBatchesBytes,
  isBatchCrcValid,
} from "../../../protocol/records/batch.ts";
import { failureHandlingOf, type Profile } from "../../../server/config/profiles.ts";
import type { PartitionImage } from "../../../server/metadata/image.ts";
import {
  type CellFault,
  faultText,
  type CellFaultKind,
  type Replica,
  REPLICAS,
  type StartIsr,
  topicConfigOf,
} from "../../../lab/matrix/cells.ts";
import { type PartitionObservation, successorOf } from "../../../lab/matrix/check-run.ts";
import type { CellTopic } from "../../../lab/matrix/grid.ts";
import type { RunHistory } from "../../../lab/matrix/results.ts";
import { replayedSegments } from "../../cluster/durable-journal.ts";
import type { MemoryDisk } from "../../runtime/memory-disk.ts";
import { DEFAULT_CLIENT_CONFIG } from "../../clients/cluster-client.ts";
import { SimConsumer } from "../../clients/consumer.ts";
import { type ProducerOptions, SimProducer } from "../../clients/producer.ts";
import { FINAL_READER } from "../../clients/recorder.ts";
import { CONVERGENCE_MS, isQuorumConverged, until, waitFor } from "../../cluster/convergence.ts";
import { type ClusterPlan, DEFAULT_PLAN } from "../../cluster/plan.ts";
import { TopicAdmin } from "../../cluster/topic-admin.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { BROKER_IDS, CONTROLLER_ID, inject, replicasOf } from "./faults.ts";
import { LeaderHistory } from "./leader-history.ts";

const FLUSH_INTERVAL_MS = 300;
const LAG_MAX_MS = 800;
const SESSION_MS = 3_000;
/** The leader lease that results from the session timeout (rule `leader-lease`). */
const LEASE_MS = SESSION_MS - 2_000;
const FORMATION_MS = 20_000;
const HEALING_MS = 90_000;
const REPAIR_WAIT_MS = 5_000;
/** Min number of acknowledged records per topic before the fault. */
const MIN_ACKS = 5;
/**
 * A leader checks for a full disk every 500 ms, and records are lost only if it resigns before they reach the
 * followers. A random delay of up to one such period lets the fault come at any phase of the brokers' timers.
 */
const MAX_START_DELAY_MS = 500;
/** Records per second to each topic: initially, just before the fault, and after it. */
const RATES = { start: 20, busy: 250, after: 5 };
/** How long the final reader retries a corrupt batch before it seeks past it. */
const SKIP_CORRUPT_MS = 3_000;

/** The parameters of one matrix run. */
export interface MatrixPlan {
  readonly profile: Profile;
  readonly startIsr: StartIsr;
  readonly isElrEnabled: boolean;
  readonly fault: CellFault;
  /** Whether replication to the followers has a high latency at the time of the fault. */
  readonly isSlow: boolean;
  readonly topics: readonly CellTopic[];
}

/** The observations about one row's partition. */
export interface PartitionOutcome extends PartitionObservation, RunHistory {
  readonly sentCount: number;
}

/** The cluster for a run: three brokers, a separate controller, and one topic per row. */
export function clusterPlanOf({
  profile,
  fault: { kind },
  isElrEnabled,
  topics,
}: MatrixPlan): ClusterPlan {
  const [leaderId, first, last] = BROKER_IDS;
  return {
    ...DEFAULT_PLAN,
    nodes: [...BROKER_IDS, CONTROLLER_ID].map((nodeId) => ({
      nodeId,
      isBroker: nodeId !== CONTROLLER_ID,
      isController: nodeId === CONTROLLER_ID,
    })),
    config: {
      "replica.lag.time.max.ms": String(LAG_MAX_MS),
      "broker.session.timeout.ms": String(SESSION_MS),
      "broker.heartbeat.interval.ms": "150",
      "default.replication.factor": "3",
      // Disable the cache so that reads hit the corrupted bytes on disk.
      ...(kind === "bit-flip" && { "holdfast.tail.cache.bytes": "0" }),
      // Before an unclean election the controller waits for the last known leader (rule
      // `best-log-election`). That wait must end before the fault does.
      ...(kind === "fsync-error" && { "holdfast.recovery.wait.ms": "1000" }),
      "holdfast.failure.handling": failureHandlingOf(profile),
    },
    topics: topics.map(({ name, config }) => ({
      name,
      partitionCount: 1,
      replicationFactor: 3,
      config: topicConfigOf(config, FLUSH_INTERVAL_MS),
      // List F2 before F1, so that an unclean election picks the stalest replica.
      replicas: [leaderId, last, first],
    })),
    isElrEnabled,
    // Stale metadata must not be the reason why writes stop: the matrix measures the cluster's availability.
    clients: {
      ...DEFAULT_CLIENT_CONFIG,
      requestTimeoutMs: 1_500,
      retryBackoffMs: 20,
      readsCommittedMetadata: true,
    },
    // Each row is checked against its own expectation afterwards.
    mayLose: true,
    mayFailToStart: false,
    // The default of Linux's dirty_expire_centisecs.
    writebackAgeMs: 30_000,
    stallOneIn: null,
    maxEvents: 400_000,
  };
}

interface StateBefore {
  readonly leaderEpoch: number;
  readonly syncedEndOffsets: Readonly<Record<Replica, number>>;
}

/**
 * Injects one fault into a cluster with one topic per row. All topics have the same ISR and are
 * being written to.
 */
export class MatrixScenario {
  /** The outcomes by topic name. Filled at the end of the run. */
  readonly outcomes = new Map<string, PartitionOutcome>();
  readonly #world: ClusterWorld;
  readonly #plan: MatrixPlan;
  readonly #random: Random;
  /** The producers by topic name. */
  readonly #producers: ReadonlyMap<string, SimProducer>;
  readonly #leaders: LeaderHistory;
  #onAck: () => void = () => undefined;
  #isOver = false;

  constructor(world: ClusterWorld, plan: MatrixPlan, random: Random) {
    this.#world = world;
    this.#plan = plan;
    this.#random = random;
    this.#leaders = new LeaderHistory(world);
    this.#producers = new Map(
      plan.topics.map(({ name, config: { acks } }) => [
        name,
        this.#producer(name, { name, acks: acks === "all" ? -1 : acks }, () => this.#isOver),
      ]),
    );
  }

  async run(): Promise<void> {
    const world = this.#world;
    const { profile, fault, topics } = this.#plan;
    for (const node of world.nodes) world.start(node);
    await until(world, isQuorumConverged, "all brokers are registered", FORMATION_MS);
    await new TopicAdmin(world, "admin").createAll();
    const producers = [...this.#producers.values()];
    const written = Promise.all(producers.map((producer) => producer.run()));
    await this.#reachStartState();
    for (const producer of producers) producer.batchesPerSecond = RATES.busy;
    await this.#waitForRandomAck();
    const { nowMs: faultMs } = world.clock;
    const before = this.#stateNow();
    const random = this.#random.fork("fault");
    const names = topics.map(({ name }) => name);
    const lasting = inject({ world, random, profile, topics: names }, fault);
    for (const producer of producers) producer.batchesPerSecond = RATES.after;
    world.result.logEvent(`injected ${faultText(fault)}`);
    await lasting;
    world.rpc.links.healAll();
    const healedMs = world.clock.nowMs;
    // A follower cannot replicate past an unrepairable batch, so the ISR may never become full
    // again.
    if (fault.kind === "bit-flip")
      await waitFor(world, () => this.#isFullyReplicated(), REPAIR_WAIT_MS);
    else
      await until(
        world,
        () => this.#isFullyReplicated(),
        "all replicas are in sync again",
        HEALING_MS,
      );
    this.#isOver = true;
    for (const producer of producers) producer.abandon();
    await written;
    await this.#collectOutcomes(before, faultMs, healedMs);
    world.history.check(world.result, world.plan);
  }

  /**
   * Creates a producer of single-record batches. It never retries, so each record is sent exactly
   * once.
   */
  #producer(
    topic: string,
    options: Pick<ProducerOptions, "name" | "acks">,
    isOver: () => boolean,
  ): SimProducer {
    const topics = [{ name: topic, partitionCount: 1 }];
    return new SimProducer(
      { ...this.#world.clientWorld(options.name), topics, isOver, onAck: () => this.#onAck() },
      {
        ...options,
        isIdempotent: false,
        retries: "never",
        batchesPerSecond: RATES.start,
        maxBatchRecords: 1,
        maxFillerBytes: 300,
        maxPendingBatches: 4,
      },
    );
  }

  #ackedOf(producer: string) {
    return this.#world.history.acked.filter((record) => record.producer === producer);
  }

  /**
   * Shrinks the ISR to the planned size by partitioning F2, then F1, from the leader while the
   * producers keep writing.
   */
  async #reachStartState(): Promise<void> {
    const world = this.#world;
    const ackedTopics = this.#plan.topics.filter(({ config }) => config.acks !== 0);
    const hasAcks = (): boolean =>
      ackedTopics.every(({ name }) => this.#ackedOf(name).length >= MIN_ACKS);
    await until(world, hasAcks, "every topic has acknowledged records", FORMATION_MS);
    await world.sleep(randomBelow(this.#random, MAX_START_DELAY_MS));
    const [leader, ...followers] = replicasOf(world);
    for (const follower of followers.reverse().slice(0, 3 - this.#plan.startIsr)) {
      world.rpc.links.partition([[leader.machine], [follower.machine]]);
      const isOut = (): boolean =>
        this.#partitions().every(({ isr }) => !isr.includes(follower.id));
      await until(world, isOut, `node ${follower.id} has left every ISR`, FORMATION_MS);
      await this.#world.sleep(100 + randomBelow(this.#random, 200));
    }
    // Delay replication, so that the leader has an unreplicated tail. In slow runs a follower takes
    // over before the tail arrives.
    const lagMs = this.#plan.isSlow ? 250 : 20 + randomBelow(this.#random, 20);
    for (const { machine } of followers) {
      this.#world.rpc.links.delay(leader.machine, machine, lagMs);
    }
  }

  /** Resolves in the same simulator event in which a producer receives a randomly chosen ack. */
  async #waitForRandomAck(): Promise<void> {
    let left = 20 + randomBelow(this.#random, 60);
    const acked = new Promise<void>((resolve) => {
      this.#onAck = () => {
        left -= 1;
        if (left === 0) resolve();
      };
    });
    // The timeout covers configurations in which few writes are acknowledged.
    await Promise.race([acked, this.#world.sleep(250)]);
    this.#onAck = () => undefined;
  }

  #stateNow(): ReadonlyMap<string, StateBefore> {
    const { brokers } = this.#world;
    return new Map(
      this.#plan.topics.map(({ name }) => {
        const ends = brokers.map(({ disk, options }) =>
          syncedEndOffset(disk.durable, `${options.logDirectory}/${name}-0`),
        );
        const syncedEndOffsets = Object.fromEntries(
          REPLICAS.map((replica, index) => [replica, ends[index] ?? 0]),
        ) as Record<Replica, number>;
        return [
          name,
          {
            syncedEndOffsets,
            leaderEpoch:
              this.#world.partition({ topic: name, partitionIndex: 0 })?.leaderEpoch ?? 0,
          },
        ];
      }),
    );
  }

  async #collectOutcomes(
    before: ReadonlyMap<string, StateBefore>,
    faultMs: number,
    healedMs: number,
  ): Promise<void> {
    const { profile, startIsr, fault, topics } = this.#plan;
    const showsAvailability = SHOWS_AVAILABILITY.has(fault.kind);
    for (const { name, config } of topics) {
      const { syncedEndOffsets, leaderEpoch } = must(
        before.get(name),
        "the state before the fault must include every topic",
      );
      const acked = this.#ackedOf(name).map((record) => ({
        ...record,
        ackedBy: replicaOf(record.brokerId),
      }));
      const leaders = this.#leaders.of(name);
      const elected = leaders.flatMap(({ isElection, leaderEpoch: epoch, leader }) =>
        isElection && epoch > leaderEpoch && leader !== null ? replicaOf(leader) : [],
      );
      this.outcomes.set(name, {
        profile,
        config,
        startIsr,
        fault,
        faultMs,
        acked,
        syncedEndOffsets,
        successor: successorOf(elected, profile),
        found: await this.#readBack(name),
        writesContinued:
          showsAvailability && config.acks !== 0
            ? acked.some(
                ({ ackedMs }) => ackedMs > healedMs - AVAILABILITY_WINDOW_MS && ackedMs <= healedMs,
              )
            : null,
        flushIntervalMs: FLUSH_INTERVAL_MS,
        leaseMs: LEASE_MS,
        sentCount: must(this.#producers.get(name), "every topic must have a producer").sentCount,
        faultEndMs: healedMs,
        leaders,
      });
    }
  }

  #partitions(): readonly PartitionImage[] {
    return this.#world.partitions.flatMap((place) => this.#world.partition(place) ?? []);
  }

  #isFullyReplicated(): boolean {
    return this.#partitions().every(
      ({ isr, replicas, leader }) => leader !== -1 && isr.length === replicas.length,
    );
  }

  /** Writes one more record to learn where the log ends, then reads up to it. Returns the values by offset. */
  async #readBack(topic: string): Promise<ReadonlyMap<number, string>> {
    const world = this.#world;
    const name = `${topic}-last`;
    const key = `${topic}-0`;
    await this.#producer(topic, { name, acks: -1 }, () => this.#ackedOf(name).length > 0).run();
    const { offset } = must(this.#ackedOf(name)[0], "the final record must have been acknowledged");
    const consumer = new SimConsumer(
      {
        ...world.clientWorld(key),
        config: { ...world.plan.clients, variesRequests: true },
        topics: [{ name: topic, partitionCount: 1 }],
      },
      { name: FINAL_READER, skipsCorruptAfterMs: SKIP_CORRUPT_MS },
    );
    await consumer.readAll(CONVERGENCE_MS, new Map([[key, offset + 1]]));
    return new Map(
      world.history.polledBy(FINAL_READER, key).map((record) => [record.offset, record.value]),
    );
  }
}

/** Writes count as available if one is acknowledged within this time before the fault ends. */
const AVAILABILITY_WINDOW_MS = 1_000;
const SHOWS_AVAILABILITY: ReadonlySet<CellFaultKind> = new Set([
  "leader-crash",
  "zombie-leader",
  "leader-pause",
  "full-disk",
  "fsync-error",
  "slow-disk",
  "leader-move",
  "leader-shutdown",
]);

function replicaOf(brokerId: number): Replica {
  return must(
    REPLICAS[BROKER_IDS.findIndex((id) => id === brokerId)],
    "the broker must be one of the three replicas",
  );
}

/**
 * Returns the end offset that the log in `directory` would have after a power loss that discards
 * all unsynced writes.
 */
function syncedEndOffset(durable: MemoryDisk, directory: string): number {
  let endOffset = 0;
  for (const bytes of replayedSegments(durable, directory).values()) {
    const end = completeBatchesBytes(bytes);
    for (let position = 0; position < end; position += batchSizeBytes(bytes, position)) {
      if (!isBatchCrcValid(bytes, position)) break;
      endOffset = Math.max(endOffset, batchNextOffset(bytes, position));
    }
  }
  return endOffset;
}
