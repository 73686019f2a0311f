import { must } from "../../../../src/base/assert.ts";
import { type Random, randomBelow, SeededRandom } from "../../../../src/base/random.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import type { ErrorName } from "../../../../src/protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchNextOffset,
  batchSizeBytes,
  completeBatchesBytes,
  isBatchCrcValid,
} from "../../../../src/protocol/records/batch.ts";
import type { CheckResult } from "../../../../src/sim/runtime/check-result.ts";
import {
  checkErrorCode,
  type ClientConfig,
  ClusterClient,
  DEFAULT_CLIENT_CONFIG,
  pick,
} from "../../../../src/sim/clients/cluster-client.ts";
import { SimConsumer } from "../../../../src/sim/clients/consumer.ts";
import { journalPaths } from "../../../../src/sim/cluster/durable-journal.ts";
import type { GroupHistory } from "../../clients/group-history.ts";
import { SimProducer } from "../../../../src/sim/clients/producer.ts";
import { FINAL_READER } from "../../../../src/sim/clients/recorder.ts";
import { CONVERGENCE_MS, until } from "../../../../src/sim/cluster/convergence.ts";
import {
  createWorld,
  type WorldRunResult,
  driveWorld,
  type SeedOptions,
} from "../../../../src/sim/cluster/drive.ts";
import { GroupClients, type GroupPlan } from "../../cluster/groups.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import { type ClusterPlan, DEFAULT_PLAN } from "../../../../src/sim/cluster/plan.ts";
import { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";

/** A broker that has just started, or is shutting down, may not lead every partition. */
const NOT_LEADING: readonly ErrorName[] = [
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
  "NOT_LEADER_OR_FOLLOWER",
  "LEADER_NOT_AVAILABLE",
];
const COORDINATOR_ERRORS: readonly ErrorName[] = [
  "COORDINATOR_LOAD_IN_PROGRESS",
  "COORDINATOR_NOT_AVAILABLE",
  "NOT_COORDINATOR",
];

/** The disk never fails in this workload, so any other error is a finding. */
const EXPECTED_ERRORS: ClientConfig["expectedErrors"] = {
  [APIS.produce.name]: [
    ...NOT_LEADING,
    "REQUEST_TIMED_OUT",
    "NOT_ENOUGH_REPLICAS",
    "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
    // The producer itself checks whether these two are justified.
    "OUT_OF_ORDER_SEQUENCE_NUMBER",
    "UNKNOWN_PRODUCER_ID",
  ],
  // The leader epoch rises with every restart. The consumer itself checks OFFSET_OUT_OF_RANGE.
  [APIS.fetch.name]: [...NOT_LEADING, "FENCED_LEADER_EPOCH", "OFFSET_OUT_OF_RANGE"],
  [APIS.initProducerId.name]: COORDINATOR_ERRORS,
  [APIS.findCoordinator.name]: COORDINATOR_ERRORS,
  [APIS.createTopics.name]: [
    // The response to an earlier attempt may have been lost.
    "TOPIC_ALREADY_EXISTS",
    // As in Kafka, no replica can be placed while the only broker is shutting down. The client tries again.
    "INVALID_REPLICATION_FACTOR",
  ],
};

type Crash = "kill -9" | "power loss" | "clean restart";

export interface NodePlan extends ClusterPlan {
  readonly producerCount: number;
  readonly consumerCount: number;
  readonly recordsPerProducer: number;
  readonly maxValueBytes: number;
  readonly groups: GroupPlan;
  /** The number of actions that each group member and outsider takes. */
  readonly groupActionCount: number;
  /** The number of crashes while the clients are busy. More follow when they have finished. */
  readonly crashCount: number;
  readonly mayLosePower: boolean;
  /** Whether every batch is fsynced before it is acknowledged. */
  readonly flushesEveryBatch: boolean;
}

export interface NodeRunResult extends WorldRunResult {
  readonly plan: NodePlan;
  /** Duration of the phase with clients and crashes, in virtual milliseconds. */
  readonly faultyMs: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly sentCount: number;
  readonly ackedCount: number;
  /** Acknowledged records that the final read did not find. That is legal only with `mayLose`. */
  readonly lostCount: number;
  readonly groups: GroupHistory["counts"];
}

/** Runs the single-node workload. The same seed gives the same result. */
export async function runNodeSeed(options: SeedOptions): Promise<NodeRunResult> {
  const random = new SeededRandom(`node-${options.seed}`);
  const plan = planOf(random.fork("plan"));
  const world = createWorld(plan, random, options);
  const scenario = new NodeScenario(world, plan, random.fork("scenario"));
  const result = await driveWorld(world, random.fork("stalls"), () => scenario.run());
  const { history, partitions } = world;
  return {
    ...result,
    plan,
    faultyMs: scenario.faultyMs,
    faults: scenario.crashes,
    sentCount: scenario.producers.reduce((sum, { sentCount }) => sum + sentCount, 0),
    ackedCount: history.acked.length,
    lostCount: history.lost(partitions.map(({ key }) => key)).length,
    groups: scenario.groups.history.counts,
  };
}

/**
 * Clients produce, consume and commit offsets while the only node is killed, loses power and restarts.
 * After a last crash, everything is read back and checked.
 */
class NodeScenario {
  readonly crashes: Record<Crash, number> = { "kill -9": 0, "power loss": 0, "clean restart": 0 };
  readonly producers: SimProducer[] = [];
  readonly groups: GroupClients;
  faultyMs = 0;
  readonly #world: ClusterWorld;
  readonly #node: ClusterNode;
  readonly #plan: NodePlan;
  readonly #random: Random;
  #isBusy = true;

  constructor(world: ClusterWorld, plan: NodePlan, random: Random) {
    this.#world = world;
    this.#node = world.node(1);
    this.#plan = plan;
    this.#random = random;
    this.groups = new GroupClients(world, plan.groups);
  }

  async run(): Promise<void> {
    const { clock, history, result } = this.#world;
    await this.#start();
    const crashes = this.#crashRepeatedly();
    await new TopicAdmin(this.#world, "admin").createAll();
    const topicIds = await this.#topicIds();
    await this.#runClients();
    await crashes;
    this.faultyMs = clock.nowMs;
    // The newest records are the most at risk, so crash once more after the last acknowledgement.
    const lastCrash = this.#plan.mayLosePower ? "power loss" : "kill -9";
    await this.#crash(lastCrash);
    // A producer that starts after the crashes must not be given an id that was used before them.
    await this.#produce("late-producer", -1, 1);
    const idsNow = await this.#topicIds();
    result.check(
      "metadata-always-fsynced",
      idsNow === topicIds,
      () => `The topic ids changed from ${topicIds} to ${idsNow}`,
    );
    await this.groups.checkCommitted();
    await this.#readAll(FINAL_READER);
    await this.groups.checkExpiry(() => this.#crash(lastCrash));
    await this.#checkCleanRestart();
    history.check(result, this.#plan);
    await this.#node.stop();
    checkSegments(this.#node, result);
  }

  /** Resolves when the producers and the group clients have finished. */
  async #runClients(): Promise<void> {
    const { producerCount, consumerCount, recordsPerProducer, groupActionCount } = this.#plan;
    const consumers = Array.from({ length: consumerCount }, (_, index) =>
      this.#consumer(`consumer-${index}`).run(() => !this.#isBusy),
    );
    const producers = Array.from({ length: producerCount }, (_, index) =>
      this.#produce(`producer-${index}`, index === 2 ? 1 : -1, recordsPerProducer),
    );
    await Promise.all([...producers, this.groups.run(() => trueAfter(groupActionCount))]);
    this.#isBusy = false;
    await Promise.all(consumers);
  }

  #produce(name: string, acks: -1 | 1, maxRecords: number): Promise<void> {
    const { topics, maxValueBytes } = this.#plan;
    const producer = new SimProducer(
      { ...this.#world.clientWorld(name), topics, isOver: () => false },
      {
        name,
        acks,
        maxRecords,
        isIdempotent: true,
        retries: "forever",
        batchesPerSecond: 200,
        maxPendingBatches: 8,
        maxBatchRecords: 8,
        maxFillerBytes: maxValueBytes,
        variesRecords: true,
        compression: "random",
      },
    );
    this.producers.push(producer);
    return producer.run();
  }

  #consumer(name: string): SimConsumer {
    return new SimConsumer(
      { ...this.#world.clientWorld(name), topics: this.#plan.topics },
      { name },
    );
  }

  async #crashRepeatedly(): Promise<void> {
    const random = this.#random.fork("crashes");
    const kinds: readonly Crash[] = this.#plan.mayLosePower
      ? ["power loss", "kill -9", "power loss", "clean restart"]
      : ["kill -9", "kill -9", "kill -9", "clean restart"];
    for (let count = 0; count < this.#plan.crashCount && this.#isBusy; count += 1) {
      // Some crashes come so soon that they interrupt recovery (invariant `recovery-is-idempotent`).
      const isSoon = randomBelow(random, 4) === 0;
      await this.#world.sleep(randomBelow(random, isSoon ? 30 : 600));
      await this.#crash(pick(random, kinds));
    }
  }

  /** Ends the process and starts a new one. One time in four it returns before the new one serves. */
  async #crash(kind: Crash): Promise<void> {
    this.crashes[kind] += 1;
    this.#world.result.logEvent(kind);
    if (kind === "clean restart") await this.#node.stop();
    else if (kind === "kill -9") this.#node.kill();
    else this.#node.powerOff();
    await this.#world.sleep(randomBelow(this.#random, 100));
    const started = this.#start();
    if (randomBelow(this.#random, 4) > 0) await started;
  }

  #start(): Promise<void> {
    this.groups.history.onStart();
    return this.#node.start();
  }

  /** The ids of all topics, as a Metadata response gives them. */
  async #topicIds(): Promise<string> {
    const names = this.#plan.topics.map(({ name }) => name);
    const client = new ClusterClient(this.#world.clientWorld("admin"), "admin");
    await client.refresh(names);
    client.close();
    return names.map((name) => client.topic(name)?.topicId).join();
  }

  /** Reads every partition up to the end offset that ListOffsets reports. */
  async #readAll(name: string): Promise<void> {
    const client = new ClusterClient(this.#world.clientWorld(name), name);
    await until(this.#world, () => this.#node.process?.isStarted === true, "the node to start");
    const endOffsets = new Map<string, number>();
    for (const { topic, partitionIndex, key } of this.#world.partitions) {
      const topics = [{ name: topic, partitions: [{ partitionIndex, timestamp: -1n }] }];
      const body = { replicaId: -1, isolationLevel: 0, topics };
      const response = await client.request(await client.any(), APIS.listOffsets, {
        version: 5,
        body,
      });
      const latest = must(response.topics[0]?.partitions[0], "the response has the partition");
      checkErrorCode(this.#world.clientWorld(name), APIS.listOffsets, latest.errorCode);
      endOffsets.set(key, latest.offset);
    }
    client.close();
    await this.#consumer(name).readAll(CONVERGENCE_MS, endOffsets);
  }

  /** A clean shutdown and restart must not change any log, whatever the flush policy. */
  async #checkCleanRestart(): Promise<void> {
    const { history, result, partitions } = this.#world;
    await this.#node.stop();
    await this.#start();
    await this.#readAll("after-restart");
    for (const { key } of partitions) {
      const before = history.polledBy(FINAL_READER, key);
      const after = history.polledBy("after-restart", key);
      result.check(
        "recovery-yields-prefix",
        JSON.stringify(before) === JSON.stringify(after),
        () =>
          `${key} changed in a clean restart: ${before.length} records before, ${after.length} after`,
      );
    }
  }
}

/** Returns a function that returns false for its first `count` calls, and true from then on. */
function trueAfter(count: number): () => boolean {
  let left = count;
  return () => {
    left -= 1;
    return left < 0;
  };
}

function planOf(random: Random): NodePlan {
  const flushesEveryBatch = randomBelow(random, 2) === 0;
  const mayLosePower = flushesEveryBatch
    ? randomBelow(random, 8) > 0
    : randomBelow(random, 4) === 0;
  const mayLose = mayLosePower && !flushesEveryBatch;
  const groups = groupPlanOf(random.fork("groups"), mayLose);
  const partitionCount = 1 + randomBelow(random, 3);
  return {
    ...DEFAULT_PLAN,
    nodes: [{ nodeId: 1, isBroker: true, isController: true }],
    hasSecondDisk: randomBelow(random, 2) === 0,
    config: {
      // Segments roll by time, and by size only with large values, because the minimum segment size
      // is 1 MiB.
      "log.roll.ms": pick(random, ["604800000", "2000", "500"]),
      "log.index.interval.bytes": pick(random, ["4096", "500"]),
      ...(flushesEveryBatch && { "log.flush.interval.messages": "1" }),
      ...groupConfig(random, groups),
    },
    topics: Array.from({ length: 1 + randomBelow(random, 2) }, (_, index) => ({
      name: `topic-${index}`,
      partitionCount,
      replicationFactor: 1,
      config: {},
    })),
    clients: {
      ...DEFAULT_CLIENT_CONFIG,
      retryBackoffMs: 20,
      variesRequests: true,
      expectedErrors: EXPECTED_ERRORS,
    },
    mayLose,
    mayFailToStart: false,
    mayLogErrors: false,
    writebackAgeMs: 200 + randomBelow(random, 5000),
    maxOffloadDelayMs: 2,
    stallOneIn: 2_000,
    maxEvents: 30_000,
    producerCount: 1 + randomBelow(random, 3),
    consumerCount: 1 + randomBelow(random, 2),
    recordsPerProducer: 60 + randomBelow(random, 150),
    maxValueBytes: pick(random, [100, 100, 3000, 40_000]),
    groups,
    groupActionCount: 20 + randomBelow(random, 60),
    crashCount: 1 + randomBelow(random, 4),
    mayLosePower,
    flushesEveryBatch,
  };
}

function groupPlanOf(random: Random, mayLose: boolean): GroupPlan {
  const memberCount = 1 + randomBelow(random, 3);
  const mayExpire = randomBelow(random, 5) === 0;
  return {
    memberCount,
    staticCount: randomBelow(random, memberCount + 1),
    outsiderCount: 1 + randomBelow(random, 2),
    pauseMs: 0,
    sessionTimeoutMs: 100 + randomBelow(random, 900),
    rebalanceTimeoutMs: 100 + randomBelow(random, 900),
    expiryMs: mayExpire && !mayLose ? 60_000 : null,
  };
}

/**
 * Broker config for fast rebalances. In half of the runs, __consumer_offsets is also compacted
 * continuously.
 */
function groupConfig(random: Random, plan: GroupPlan): Record<string, string> {
  return {
    "offsets.topic.num.partitions": String(1 + randomBelow(random, 3)),
    "group.min.session.timeout.ms": "1",
    "group.initial.rebalance.delay.ms": String([0, 0, 100][randomBelow(random, 3)]),
    ...(plan.expiryMs === null
      ? {}
      : { "offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "2000" }),
    ...(randomBelow(random, 2) === 0
      ? {}
      : {
          "log.initial.task.delay.ms": "0",
          "log.cleaner.backoff.ms": "200",
          "log.cleaner.min.cleanable.ratio": "0.01",
        }),
  };
}

/**
 * Checks that after a clean shutdown every segment on disk consists of complete, valid batches with
 * increasing offsets (invariants `offsets-increase` and `batch-checksum-valid`), and that no journal
 * is left.
 */
function checkSegments({ disk, options }: ClusterNode, result: CheckResult): void {
  for (const path of journalPaths(disk.durable, options.logDirectory))
    result.report("recovery-yields-prefix", `${path} is left after a clean shutdown`);
  for (const [path, bytes] of disk.durable.files()) {
    // Stray directories and those awaiting deletion are not recovered, so they may still have torn
    // writes.
    if (!/\/\d{20}\.log$/.test(path) || /-(stray|delete)\//.test(path)) continue;
    const end = completeBatchesBytes(bytes);
    if (end !== bytes.length)
      result.report(
        "recovery-yields-prefix",
        `${path} ends with ${bytes.length - end} bytes that are not a complete batch`,
      );
    let nextOffset = Number(path.slice(-24, -4));
    for (let position = 0; position < end; position += batchSizeBytes(bytes, position)) {
      if (!isBatchCrcValid(bytes, position))
        result.report(
          "batch-checksum-valid",
          `${path}: the batch at position ${position} has an invalid checksum`,
        );
      if (batchBaseOffset(bytes, position) < nextOffset)
        result.report(
          "offsets-increase",
          `${path}: the batch at position ${position} starts below the expected offset`,
        );
      nextOffset = batchNextOffset(bytes, position);
    }
  }
}
