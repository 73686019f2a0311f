import { type Random, randomBelow, SeededRandom } from "../../../../src/base/random.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import {
  CONVERGENCE_MS,
  isQuorumConverged,
  until,
} from "../../../../src/sim/cluster/convergence.ts";
import {
  createWorld,
  type WorldRunResult,
  driveWorld,
  type SeedOptions,
} from "../../../../src/sim/cluster/drive.ts";
import { FaultSchedule } from "../../cluster/faults.ts";
import { checkMajorityServes } from "../../cluster/firewall.ts";
import { formCluster } from "../../cluster/formation.ts";
import { checkIdleClusterStaysUnfenced, drawShortFault } from "../../cluster/idle-cluster.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import {
  type ClusterPlan,
  DEFAULT_PLAN,
  grownQuorumConfigOf,
  type PlannedNode,
} from "../../../../src/sim/cluster/plan.ts";
import { Triggers } from "../../cluster/triggers.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import { AdminClient } from "./admin-client.ts";
import { AdminHistory } from "./admin-history.ts";
import { OPENING_FAULTS, quorumFaults } from "./faults.ts";
import { Operator } from "./operator.ts";

/** Faults continue until this many commands have been committed. */
const MIN_COMMANDS = 200;
/** Time that each broker has to apply and serve the final committed metadata. */
const SERVED_MS = 20_000;
/** Number of faults that the idle cluster gets, one at a time. */
const IDLE_FAULT_COUNT = 2;

export interface QuorumRunResult extends WorldRunResult {
  readonly plan: QuorumPlan;
  /** Duration of the fault phase, in virtual milliseconds. */
  readonly faultyMs: number;
  readonly commandCount: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly epochCount: number;
  readonly voterChangeCount: number;
  readonly ackedCount: number;
  readonly unknownCount: number;
  readonly uncleanStartCount: number;
}

/**
 * Runs the metadata quorum workload in a new simulated cluster. The same seed gives the same
 * result.
 */
export async function runQuorumSeed(options: SeedOptions): Promise<QuorumRunResult> {
  const random = new SeededRandom(`quorum-${options.seed}`);
  const plan = planOf(random.fork("plan"));
  const world = createWorld(plan, random, options);
  const opening = OPENING_FAULTS[options.seed % OPENING_FAULTS.length];
  const scenario = new QuorumScenario(world, plan, opening, random.fork("scenario"));
  const result = await driveWorld(world, random.fork("stalls"), () => scenario.run());
  return {
    ...result,
    plan,
    faultyMs: scenario.faultyMs,
    commandCount: world.reference.commandCount,
    faults: Object.fromEntries(scenario.faults),
    epochCount: world.wire.epochCount,
    voterChangeCount: world.voters.changeCount,
    ackedCount: scenario.history.ackedCount,
    unknownCount: scenario.history.unknownCount,
    uncleanStartCount: world.images.uncleanStartCount,
  };
}

/** The cluster and clients of one run of the quorum workload. Faults are chosen separately. */
export interface QuorumPlan extends ClusterPlan {
  readonly clientCount: number;
}

/**
 * Draws the nodes: half of the time three combined ones, and otherwise three of which only the first is
 * a controller, or five with combined or separate roles.
 */
function nodesOf(random: Random): PlannedNode[] {
  const layouts = [
    { count: 3, firstBrokerId: 2, lastControllerId: 1 },
    { count: 3, firstBrokerId: 1, lastControllerId: 1 },
    { count: 5, firstBrokerId: 3, lastControllerId: 5 },
    { count: 5, firstBrokerId: 1, lastControllerId: 5 },
    { count: 5, firstBrokerId: 4, lastControllerId: 3 },
    { count: 5, firstBrokerId: 1, lastControllerId: 3 },
  ];
  const layout = layouts[randomBelow(random, 2 * layouts.length)];
  if (layout === undefined) return [...DEFAULT_PLAN.nodes];
  return Array.from({ length: layout.count }, (_, index) => {
    const nodeId = index + 1;
    return {
      nodeId,
      isBroker: nodeId >= layout.firstBrokerId,
      isController: nodeId <= layout.lastControllerId,
    };
  });
}

function planOf(random: Random): QuorumPlan {
  return {
    ...DEFAULT_PLAN,
    nodes: nodesOf(random),
    clientCount: 3 + randomBelow(random, 3),
    isQuorumDynamic: randomBelow(random, 3) === 0,
    config: {
      // Without this config, a wiped static voter races the operator to replace its old disk.
      ...(randomBelow(random, 3) > 0 && {
        "controller.quorum.auto.join.enable": String(randomBelow(random, 2) === 0),
      }),
      ...(randomBelow(random, 3) > 0 && {
        "metadata.log.max.record.bytes.between.snapshots": String(
          2_000 + randomBelow(random, 10_000),
        ),
      }),
      // A snapshot then takes several chunks, and a new replica passes through old voter sets.
      ...(randomBelow(random, 2) === 0 && { "controller.quorum.fetch.max.bytes": "2000" }),
    },
  };
}

/**
 * One run of the quorum workload. Admin clients change the metadata while faults are injected. Then
 * the faults are repaired and all nodes are compared.
 */
class QuorumScenario {
  readonly #world: ClusterWorld;
  readonly #plan: QuorumPlan;
  readonly #random: Random;
  readonly #schedule: FaultSchedule;
  readonly #operator: Operator;
  readonly history: AdminHistory;
  faultyMs = 0;
  #isOver = false;

  constructor(world: ClusterWorld, plan: QuorumPlan, opening: string | undefined, random: Random) {
    this.#world = world;
    this.#plan = plan;
    this.#random = random;
    this.#operator = new Operator(world);
    const triggers = new Triggers(world.clock);
    world.observer = { afterEvent: () => triggers.afterEvent() };
    this.#schedule = new FaultSchedule(
      world,
      { ...quorumFaults(this.#operator, triggers), opening },
      random.fork("faults"),
    );
    this.history = new AdminHistory(world.result, world.reference);
  }

  get faults(): ReadonlyMap<string, number> {
    return this.#schedule.counts;
  }

  async run(): Promise<void> {
    const { clock, reference, result } = this.#world;
    await formCluster(this.#world, this.#random);
    const isComplete = (): boolean => this.#operator.isQuorumComplete;
    const operator = this.#operator.run(() => this.#isOver && isComplete());
    await until(this.#world, isComplete, "all controllers to become voters");
    const first = this.#world.node(1);
    if (this.#plan.isQuorumDynamic) first.config = grownQuorumConfigOf(this.#plan, first.id);
    await this.#checkWithoutClients();
    const clients = Array.from({ length: this.#plan.clientCount }, (_, index) =>
      this.#client(`c${index}`).run(),
    );
    const beganMs = clock.nowMs;
    const isEnough = await this.#schedule.run(() => reference.commandCount >= MIN_COMMANDS);
    this.faultyMs = clock.nowMs - beganMs;
    await this.#schedule.repairAll();
    this.#isOver = true;
    await until(this.#world, isComplete, "all controllers to be voters again");
    await Promise.all([operator, ...clients]);
    await this.#converge();
    if (!isEnough) {
      result.report(
        "workload",
        `The run did too little: ${reference.commandCount} committed commands and ${this.#schedule.count} faults`,
      );
    }
  }

  /** Checks liveness under single faults, which would not show among overlapping ones or under load. */
  async #checkWithoutClients(): Promise<void> {
    for (let round = 0; round < IDLE_FAULT_COUNT; round += 1) {
      await checkIdleClusterStaysUnfenced(this.#schedule, drawShortFault(this.#schedule));
    }
    const rule = this.#schedule.firewallRule();
    const hasSuccessor = this.#world.controllers.some(({ machine }) => machine !== rule.machine);
    if (hasSuccessor) await checkMajorityServes(this.#world, rule);
  }

  #client(name: string): AdminClient {
    const world = this.#world.clientWorld(name);
    return new AdminClient(
      { ...world, adminHistory: this.history, isOver: () => this.#isOver },
      name,
    );
  }

  /**
   * Waits for the quorum to converge, checks that a topic can still be created, and compares the
   * metadata on all nodes.
   */
  async #converge(): Promise<void> {
    const { clock, result, reference } = this.#world;
    if (!(await until(this.#world, isQuorumConverged, "the quorum to converge"))) return;
    const client = this.#client("last");
    const isCreated = await client.createTopicBefore(clock.nowMs + CONVERGENCE_MS);
    result.check(
      "acked-metadata-survives",
      isCreated,
      () => "No topic could be created after the faults were repaired",
    );
    await until(
      this.#world,
      isQuorumConverged,
      "the quorum to converge after the last topic was created",
    );
    this.history.checkAll(reference.image, "at the end of the run");
    compareDurableLogs(this.#world);
    for (const node of this.#world.brokers) await this.#compareServed(client, node);
  }

  /**
   * Checks that the broker eventually serves the committed brokers and topics (invariants
   * `fencing-follows-log` and `acked-metadata-survives`).
   */
  async #compareServed(client: AdminClient, node: ClusterNode): Promise<void> {
    const { clock, result, reference } = this.#world;
    const committed = committedText(reference.image);
    const deadlineMs = clock.nowMs + SERVED_MS;
    let served = await this.#servedText(client, node);
    // Brokers apply committed metadata with a delay.
    while (served.text !== committed && clock.nowMs < deadlineMs) {
      await this.#world.sleep(50);
      served = await this.#servedText(client, node);
    }
    const { text, brokers } = served;
    const known = idsText(unfencedIds(reference.image));
    result.check(
      "fencing-follows-log",
      brokers === known,
      () => `Node ${node.id} lists the brokers ${brokers}, expected ${known}`,
    );
    result.check(
      "acked-metadata-survives",
      text === committed,
      () => `Node ${node.id} serves ${text}, expected ${committed}`,
    );
  }

  async #servedText(client: AdminClient, { options }: ClusterNode) {
    const { brokers, topics } = await client.fetchMetadata(options.clientPort);
    const names = topics.map(({ name, topicId, partitions }) =>
      topicText(name, topicId, partitions.length),
    );
    const ids = idsText(brokers.map(({ nodeId }) => nodeId));
    return { brokers: ids, text: [ids, ...names.toSorted()].join() };
  }
}

function committedText(image: MetadataImage): string {
  const names = [...image.topicsByName.values()].map(({ name, topicId, partitions }) =>
    topicText(name, topicId, partitions.length),
  );
  return [idsText(unfencedIds(image)), ...names.toSorted()].join();
}

function unfencedIds({ brokers }: MetadataImage): number[] {
  return [...brokers.values()].flatMap(({ brokerId, isFenced }) => (isFenced ? [] : [brokerId]));
}

function topicText(name: string | null, topicId: string, partitionCount: number): string {
  return `${name}/${topicId}/${partitionCount}`;
}

function idsText(ids: readonly number[]): string {
  return ids.toSorted((a, b) => a - b).join(" ");
}

/**
 * Checks that a metadata batch with a given offset and epoch has the same bytes on every node's
 * disk (invariant `log-matching`).
 */
function compareDurableLogs({ nodes, result }: ClusterWorld): void {
  const checksums = new Map<string, number>();
  for (const node of nodes) {
    for (const { baseOffset, leaderEpoch, checksum } of node.durableLog.batches()) {
      const position = `${baseOffset}/${leaderEpoch}`;
      const known = checksums.get(position) ?? checksum;
      result.check(
        "log-matching",
        known === checksum,
        () => `Metadata batch ${position} (offset/epoch) has different bytes on node ${node.id}`,
      );
      checksums.set(position, known);
    }
  }
}
