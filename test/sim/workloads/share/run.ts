import { type Random, SeededRandom } from "../../../../src/base/random.ts";
import { partitionsOf } from "../../../../src/sim/clients/cluster-client.ts";
import { SimProducer } from "../../../../src/sim/clients/producer.ts";
import { TransactionHistory } from "../../../../src/sim/clients/transaction-history.ts";
import {
  CONVERGENCE_MS,
  isInSync,
  isPartitionInSync,
  until,
  waitFor,
} from "../../../../src/sim/cluster/convergence.ts";
import {
  createWorld,
  driveWorld,
  type SeedOptions,
  type WorldRunResult,
} from "../../../../src/sim/cluster/drive.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import { FaultSchedule } from "../../cluster/faults.ts";
import { DataCluster } from "../data/data-cluster.ts";
import { Writer } from "../transactions/writer.ts";
import { ShareChecks } from "./checks.ts";
import type { Coverage } from "./coverage.ts";
import { shareFaults } from "./faults.ts";
import { runApplication } from "./member.ts";
import { GROUP_ID, groupConfigOf, type SharePlan, sharePlanOf, statePartitionsOf } from "./plan.ts";

const FAULTY_MS = 8_000;
/** Faults continue until this many accepts have succeeded. */
const MIN_ACCEPTS = 20;
/** How long the producers continue in the healthy cluster, so that each new leader must deliver. */
const HEALTHY_MS = 1_000;

export interface ShareRunResult extends WorldRunResult {
  readonly plan: SharePlan;
  /** Duration of the fault phase, in virtual milliseconds. */
  readonly faultyMs: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly coverage: Coverage;
}

/** Runs the share workload in a world of its own. The same seed gives the same result. */
export async function runShareSeed(options: SeedOptions): Promise<ShareRunResult> {
  const random = new SeededRandom(`share-${options.seed}`);
  const plan = sharePlanOf(random.fork("plan"));
  const world = createWorld(plan, random, options);
  const scenario = new ShareScenario(world, plan, random.fork("scenario"));
  const result = await driveWorld(world, random.fork("stalls"), () => scenario.run());
  const { faultyMs, faults, checks } = scenario;
  const { coverage } = checks;
  return { ...result, plan, faultyMs, coverage, faults: Object.fromEntries(faults.counts) };
}

/**
 * One run of the share workload. Producers write to a topic, and the members of one share group
 * consume it, while faults are injected. Then the group must finish every record.
 */
class ShareScenario {
  readonly checks: ShareChecks;
  readonly faults: FaultSchedule;
  faultyMs = 0;
  readonly #world: ClusterWorld;
  readonly #plan: SharePlan;
  readonly #cluster: DataCluster;
  #phase: "faults" | "calm" | "draining" | "over" = "faults";

  constructor(world: ClusterWorld, plan: SharePlan, random: Random) {
    this.#world = world;
    this.#plan = plan;
    this.#cluster = new DataCluster(world, plan, random);
    this.checks = new ShareChecks(world, plan, this.#cluster.checks);
    this.#cluster.afterEvent = () => this.checks.afterEvent();
    world.observer = { ...world.observer, onWarning: (text) => this.checks.onWarning(text) };
    const { admin, triggers } = this.#cluster;
    const faults = shareFaults({ admin, triggers, plan, coverage: this.checks.coverage });
    const options = { faults, faultyMs: FAULTY_MS, maxGapMs: 2_500 };
    this.faults = new FaultSchedule(world, options, random.fork("faults"));
  }

  async run(): Promise<void> {
    const world = this.#world;
    if (!(await this.#cluster.start())) return;
    await this.#cluster.admin.configureGroup(GROUP_ID, groupConfigOf(this.#plan));
    if (!(await until(world, isInSync, "all brokers to have the group's configs"))) return;
    const producers = this.#startProducers();
    const members = this.#startMembers();
    await this.#injectFaults();
    if (!(await until(world, () => this.#isHealthy(), "all replicas to be in sync"))) return;
    this.checks.isHealthy = true;
    await world.sleep(HEALTHY_MS);
    this.#phase = "draining";
    await Promise.all(producers);
    if (!this.checks.isWaived) await this.#checkDrains();
    this.#phase = "over";
    await Promise.all(members);
    this.checks.finish();
  }

  #startProducers(): Promise<void>[] {
    const { producers, writer, topic, profile } = this.#plan;
    const worldOf = (name: string) => ({
      ...this.#world.clientWorld(name),
      // Without a lease, a deposed leader responds to a producer from its stale state.
      mayLose: profile === "kafka",
      topics: [topic],
      isOver: () => this.#phase === "draining",
    });
    const running = producers.map((each) => new SimProducer(worldOf(each.name), each).run());
    if (writer === null) return running;
    const world = {
      ...worldOf(writer.transactionalId),
      transactions: new TransactionHistory(),
      partitions: partitionsOf([topic]),
      // The last transaction is abandoned, so it should time out while the cluster recovers.
      isOver: () => this.#phase !== "faults",
    };
    return [...running, new Writer(world, writer).run()];
  }

  #startMembers(): Promise<void>[] {
    return Array.from({ length: this.#plan.memberCount }, (_, index) => {
      const name = `member-${index}`;
      const world = {
        ...this.#world.clientWorld(name),
        plan: this.#plan,
        nodes: this.#world.nodes,
        checks: this.checks,
        isCalm: () => this.#phase !== "faults",
        isOver: () => this.#phase === "over",
      };
      return runApplication(world, name);
    });
  }

  async #injectFaults(): Promise<void> {
    const { clock, result } = this.#world;
    const { checks } = this;
    const beganMs = clock.nowMs;
    const isEnough = () => checks.isWaived || checks.coverage.accept >= MIN_ACCEPTS;
    result.check(
      "workload",
      await this.faults.run(isEnough),
      () => `The run did too little: ${checks.coverage.accept} accepts`,
    );
    this.faultyMs = clock.nowMs - beganMs;
    await this.faults.repairAll();
    this.#phase = "calm";
  }

  #isHealthy(): boolean {
    const world = this.#world;
    const states = statePartitionsOf(this.#plan);
    return isInSync(world) && states.every((partition) => isPartitionInSync(world, partition));
  }

  async #checkDrains(): Promise<void> {
    const { checks } = this;
    const world = this.#world;
    world.result.check(
      "share-group-drains",
      await waitFor(world, () => checks.describeBacklog() === null, CONVERGENCE_MS),
      () => `In a healthy cluster, the group does not get past ${checks.describeBacklog()}`,
    );
    world.result.check(
      "dead-letters-match",
      await waitFor(world, () => checks.describeMissingLetter() === null, CONVERGENCE_MS),
      () =>
        `In a healthy cluster, the rejected ${checks.describeMissingLetter()} has no dead letter`,
    );
  }
}
