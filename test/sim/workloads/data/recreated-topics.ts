import type { Uuid } from "../../../../src/base/ids.ts";
import { randomBelow } from "../../../../src/base/random.ts";
import type { NewFaultRule } from "../../../../src/storage/disk/fault-rules.ts";
import { partitionsOf, pick } from "../../../../src/sim/clients/cluster-client.ts";
import { SimConsumer } from "../../../../src/sim/clients/consumer.ts";
import { type ProducerWorld, SimProducer } from "../../../../src/sim/clients/producer.ts";
import { HistoryRecorder } from "../../../../src/sim/clients/recorder.ts";
import { waitFor } from "../../../../src/sim/cluster/convergence.ts";
import type { PlannedTopic } from "../../../../src/sim/cluster/plan.ts";
import { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import type { Fault, FaultSchedule } from "../../cluster/faults.ts";
import { withReadChecks } from "./cleanup-clients.ts";
import type { DataCluster } from "./data-cluster.ts";
import { makeLastInSync } from "./lost-files.ts";
import { SMALL_SEGMENTS } from "./storage-plan.ts";

/** By topic name: the config that changes, and its values. */
const TOPICS = {
  fleeting: { key: "min.insync.replicas", values: ["1", "2", "3"] },
  unflushed: { key: "flush.messages", values: ["1", "5", "1000000"] },
};
const NAMES = Object.keys(TOPICS);
const MAX_RESET_MS = 10_000;
/** The time that it takes to provoke a loss and to recover from it. */
const LOSS_MS = 20_000;

/** One life of a topic, from its creation to its deletion. */
interface Incarnation {
  readonly topic: PlannedTopic;
  /** Deletes the topic, and stops its clients. */
  readonly delete: () => Promise<void>;
}

/**
 * Topics that are deleted and created again at about the same time, as by a test suite. In between,
 * their configs change and their records are deleted. Each incarnation is checked against its own
 * committed log, so it must inherit nothing (invariant `deleted-topic-stays-deleted`).
 */
export class RecreatedTopics {
  readonly #world: ClusterWorld;
  readonly #cluster: DataCluster;
  readonly #clients: ProducerWorld;
  readonly #admin: TopicAdmin;
  /** The clients of all incarnations. */
  readonly #runs: Promise<void>[] = [];
  #resetCount = 0;
  #nextResetMs = 0;

  constructor(world: ClusterWorld, cluster: DataCluster) {
    this.#world = world;
    this.#cluster = cluster;
    this.#clients = cluster.producerWorld("recreated topics");
    this.#admin = new TopicAdmin(world, "test suite");
  }

  /** Runs until the cluster's producers are stopped. */
  async run(): Promise<void> {
    const { clock, random, isOver } = this.#clients;
    const isDue = (): boolean => clock.nowMs >= this.#nextResetMs || isOver();
    let current = await Promise.all(NAMES.map((name) => this.#create(name)));
    for (;;) {
      this.#nextResetMs = clock.nowMs + 4_000 + randomBelow(random, 25_000);
      while (!(await waitFor(this.#world, isDue, 1_000 + randomBelow(random, 4_000))))
        await this.#change(current);
      if (isOver()) break;
      await Promise.all(current.map(({ topic }) => this.#deleteRecords(topic)));
      current = await Promise.all(current.map((each) => this.#recreate(each)));
      this.#resetCount += 1;
    }
    await Promise.all(current.map((each) => each.delete()));
    await Promise.all(this.#runs);
  }

  /** The faults that are aimed at these topics, by name. */
  get faults(): Readonly<Record<string, Fault>> {
    return {
      "crash after topics were recreated": (schedule) => this.#crashAfterReset(schedule),
      "loss that a config allows": (schedule) =>
        schedule.below(2) === 0 ? this.#loseUnflushed(schedule) : this.#loseOnlyCopy(schedule),
    };
  }

  /** Powers nodes off while committed records, and often deleted ones, are not fsynced. */
  async #loseUnflushed(schedule: FaultSchedule): Promise<void> {
    const topic = "unflushed";
    this.#nextResetMs = this.#world.clock.nowMs + LOSS_MS;
    await this.#admin.setConfig(topic, "flush.messages", "1000000");
    await this.#world.sleep(1_000 + schedule.below(2_000));
    await this.#admin.deleteAnyRecords({ topic, partitionIndex: 0 });
    await schedule.rebootSeveral(schedule.shuffled(this.#world.nodes).slice(schedule.below(3)));
  }

  /** Kills a leader that has committed records alone. The topic may allow an unclean election. */
  async #loseOnlyCopy(schedule: FaultSchedule): Promise<void> {
    const topic = "fleeting";
    this.#nextResetMs = this.#world.clock.nowMs + LOSS_MS;
    await this.#admin.setConfig(topic, "min.insync.replicas", "1");
    const leader = await makeLastInSync(schedule, { topic, partitionIndex: 0 });
    await schedule.reboot(leader, (node) => node.kill());
  }

  /**
   * Recreates the topics while renames are slow, so that the steps of deletions and creations
   * interleave. Brokers then crash, and must recover from the files that those steps have left.
   */
  async #crashAfterReset(schedule: FaultSchedule): Promise<void> {
    const world = this.#world;
    const slow = (path: string, ms: number): NewFaultRule => {
      const fault = { kind: "delay", ms } as const;
      return { operations: ["rename"], path, times: Infinity, fault };
    };
    const nodes = schedule.shuffled(world.brokers).slice(schedule.below(3));
    for (const { process } of nodes) {
      // One topic's logs disappear while the other one's creation rewrites the checkpoints.
      const writeMs = 100 + schedule.below(300);
      const directories = slow(`${schedule.pick(NAMES)}-?*`, writeMs + schedule.below(2 * writeMs));
      process?.faults.setRules([directories, slow("*-offset-checkpoint*", writeMs)]);
    }
    const before = this.#resetCount;
    this.#nextResetMs = 0;
    const hasRecords = (topic: string): boolean =>
      (this.#cluster.checks.trackerOf({ topic, partitionIndex: 0 })?.committedEndOffset ?? 0) > 0;
    await waitFor(world, () => this.#resetCount > before && NAMES.every(hasRecords), MAX_RESET_MS);
    for (const node of nodes) {
      if (schedule.below(2) === 0) node.kill();
      else node.powerOff();
      world.start(node);
    }
  }

  #change(current: readonly Incarnation[]): Promise<void> {
    const { random } = this.#clients;
    if (randomBelow(random, 3) === 0) return this.#deleteRecords(pick(random, current).topic);
    const [name, { key, values }] = pick(random, Object.entries(TOPICS));
    return this.#admin.setConfig(name, key, pick(random, values));
  }

  async #deleteRecords(topic: PlannedTopic): Promise<void> {
    await Promise.all(partitionsOf([topic]).map((each) => this.#admin.deleteAnyRecords(each)));
  }

  async #recreate(old: Incarnation): Promise<Incarnation> {
    await this.#world.sleep(randomBelow(this.#clients.random, 100));
    await old.delete();
    return await this.#create(old.topic.name);
  }

  async #create(name: string): Promise<Incarnation> {
    const partitionCount = 1 + randomBelow(this.#clients.random, 3);
    const isUnclean = randomBelow(this.#clients.random, 2) === 0;
    const config = { ...SMALL_SEGMENTS, "unclean.leader.election.enable": String(isUnclean) };
    const topic = { name, partitionCount, replicationFactor: 3, config };
    const topicId = await this.#createFresh(topic);
    let isDeleted = false;
    const world = {
      ...this.#clients,
      topics: [topic],
      topicIds: new Map([[name, topicId]]),
      history: new HistoryRecorder(),
      // Deleted records take the producer state with them. The trackers know what must survive.
      mayLose: true,
      isOver: () => isDeleted,
    };
    const options = { name: `${name}.${topicId}`, isIdempotent: true, batchesPerSecond: 1.5 };
    const producer = new SimProducer(world, { acks: -1, ...options });
    const consumer = new SimConsumer(withReadChecks(world, this.#cluster.checks), options);
    this.#runs.push(producer.run(), consumer.run(world.isOver));
    return {
      topic,
      delete: async () => {
        isDeleted = true;
        // Delete while the producer still waits for acknowledgements, even if some nodes are down.
        await this.#admin.delete(name);
        producer.abandon();
      },
    };
  }

  /**
   * Creates the topic and returns its id, deleting and retrying if it already exists. Clients need
   * the id, because lagging brokers report earlier incarnations and a delayed request may create
   * another.
   */
  async #createFresh(topic: PlannedTopic): Promise<Uuid> {
    for (;;) {
      const topicId = await this.#admin.create(topic, randomBelow(this.#clients.random, 3));
      if (topicId !== null) return topicId;
      await this.#admin.delete(topic.name);
    }
  }
}
