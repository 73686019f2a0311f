import type { Random } from "../../../../src/base/random.ts";
import {
  type ProducerOptions,
  type ProducerWorld,
  SimProducer,
} from "../../../../src/sim/clients/producer.ts";
import { isInSync, until } from "../../../../src/sim/cluster/convergence.ts";
import { formCluster } from "../../cluster/formation.ts";
import { GroupClients } from "../../cluster/groups.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import { permanentTopics } from "../../cluster/planned-topics.ts";
import { addFaults, drawFaultMix, type FaultMix } from "../../cluster/swarm.ts";
import { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import { Triggers } from "../../cluster/triggers.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import { corruptSegmentsFault } from "./corrupt-segments.ts";
import { dataFaults } from "./faults.ts";
import { lostFileFaults } from "./lost-files.ts";
import type { DataPlan } from "./plan.ts";
import { ReplicaChecks } from "./replica-checks.ts";

/**
 * A cluster with replicated partitions, the replication checks that observe it, and the faults that
 * apply to it. The data and transactions workloads add their clients.
 */
export class DataCluster {
  readonly checks: ReplicaChecks;
  readonly groups: GroupClients;
  readonly admin: TopicAdmin;
  readonly triggers: Triggers;
  /** Called after each event, between the replication checks and the triggers. */
  afterEvent: (nodes: readonly ClusterNode[]) => void = () => undefined;
  readonly #world: ClusterWorld;
  readonly #plan: DataPlan;
  readonly #random: Random;
  /** The producers that `startProducer` has started. */
  readonly #producers: Promise<void>[] = [];
  #isStopping = false;

  constructor(world: ClusterWorld, plan: DataPlan, random: Random) {
    this.#world = world;
    this.#plan = plan;
    this.#random = random;
    this.groups = new GroupClients(world, plan.groups);
    this.checks = new ReplicaChecks(world);
    this.triggers = new Triggers(world.clock);
    this.admin = new TopicAdmin(world, "admin");
    const { checks, groups, triggers } = this;
    world.observer = {
      afterEvent: (nodes) => {
        checks.afterEvent(nodes);
        groups.afterEvent();
        this.afterEvent(nodes);
        triggers.afterEvent();
      },
      onError: (node, fields) => checks.losses.onError(node, fields),
      watchRpc: (node, rpc) => checks.watchRpc(node, rpc),
      onApplied: (before, after) => {
        checks.onApplied(before, after);
        groups.onApplied(before, after);
      },
    };
  }

  /** Starts the nodes and creates the plan's topics. Returns false if they do not get in sync. */
  async start(): Promise<boolean> {
    await formCluster(this.#world, this.#random);
    await this.admin.createAll();
    return await until(this.#world, isInSync, "the new topics to be in sync");
  }

  /** Returns all faults, and the mix of them that this run uses. */
  drawFaults(): FaultMix {
    const { admin, groups, triggers, checks } = this;
    const general = dataFaults(this.#plan, {
      admin,
      groups,
      triggers,
      transitions: checks.transitions,
      startProducer: (options, broker) => this.startProducer(options, broker),
    });
    const lostFiles = this.#plan.losesFiles ? lostFileFaults(checks.losses) : {};
    const mix = [
      ...drawFaultMix(Object.keys(general), this.#random.fork("mix")),
      ...drawFaultMix(Object.keys(lostFiles), this.#random.fork("lost files")),
    ];
    const faults = { ...general, ...lostFiles };
    const { corruptedTopic: topic } = this.#plan;
    if (topic === undefined) return { faults, mix };
    const corrupt = corruptSegmentsFault({ topic, partitionIndex: 0 }, checks, admin);
    return addFaults({ faults, mix }, { "corrupt segments": corrupt }, 1 / 3);
  }

  /** Starts a producer, which gets its metadata only from `broker` if that is given. */
  startProducer(options: ProducerOptions, broker?: ClusterNode): void {
    const name = `${options.name}.${this.#producers.length}`;
    const world = {
      ...this.producerWorld(name),
      ...(broker !== undefined && { bootstrapPorts: [broker.options.clientPort] }),
    };
    this.#producers.push(new SimProducer(world, { ...options, name }).run());
  }

  /** Tells all clients with a `producerWorld` to finish, and waits for those of `startProducer`. */
  async stopProducers(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#producers);
  }

  /** Returns the environment for a client of the topics that keep all their records. */
  producerWorld(name: string): ProducerWorld {
    return {
      ...this.#world.clientWorld(name),
      topics: permanentTopics(this.#plan),
      isOver: () => this.#isStopping,
      onAck: (ack) => this.checks.onAck(ack),
    };
  }
}
