import { must } from "../../../../src/base/assert.ts";
import { type Random, randomBelow, SeededRandom } from "../../../../src/base/random.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { Log } from "../../../../src/storage/log/log.ts";
import { RetryingClient } from "../../../../src/sim/clients/retrying-client.ts";
import { TransactionHistory } from "../../../../src/sim/clients/transaction-history.ts";
import {
  CONVERGENCE_MS,
  isInSync,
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
import type { CommittedLog } from "../data/committed-log.ts";
import { DataCluster } from "../data/data-cluster.ts";
import { runApplication } from "./application.ts";
import { type Coverage, emptyCoverage } from "./coverage.ts";
import { groupFaults, type GroupTools, topicChanges } from "./faults.ts";
import { GroupLog } from "./group-log.ts";
import { type MemberWorld, TO_COORDINATOR } from "./membership.ts";
import { type Owner, Ownership } from "./ownership.ts";
import {
  type ConsumerGroupPlan,
  GROUP_ID,
  GROUP_PARTITION,
  groupPlanOf,
  LATE_TOPIC,
  SUBSCRIBED_TOPICS,
} from "./plan.ts";

const FAULTY_MS = 14_000;
/** Faults continue until KIP-848 members have taken over this many partitions from other members. */
const MIN_HANDOVERS = 5;
/** The longest time until a migrating application is deployed with the other protocol. */
const MAX_DEPLOYMENT_MS = { rolling: 5_000, canary: 600 };

export interface GroupRunResult extends WorldRunResult {
  readonly plan: ConsumerGroupPlan;
  /** Duration of the fault phase, in virtual milliseconds. */
  readonly faultyMs: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly coverage: Coverage;
}

/** Runs the groups workload in a world of its own. The same seed gives the same result. */
export async function runGroupSeed(options: SeedOptions): Promise<GroupRunResult> {
  const random = new SeededRandom(`groups-${options.seed}`);
  const plan = groupPlanOf(random.fork("plan"));
  const world = createWorld(plan, random, options);
  const scenario = new GroupScenario(world, plan, random.fork("scenario"));
  const result = await driveWorld(world, random.fork("stalls"), () => scenario.run());
  const { faultyMs, faults, coverage } = scenario;
  return { ...result, plan, faultyMs, coverage, faults: Object.fromEntries(faults.counts) };
}

/**
 * One run of the groups workload. The members of one group come, go and commit offsets while faults
 * are injected. Then the assignment must converge, and again after topic changes and a move
 * of the coordinator.
 */
class GroupScenario {
  readonly coverage = emptyCoverage();
  readonly faults: FaultSchedule;
  faultyMs = 0;
  readonly #world: ClusterWorld;
  readonly #plan: ConsumerGroupPlan;
  readonly #cluster: DataCluster;
  readonly #log: GroupLog;
  readonly #ownership: Ownership;
  readonly #tools: GroupTools;
  #protocol: Owner["protocol"] = "consumer";
  #phase: "faults" | "calm" | "over" = "faults";

  constructor(world: ClusterWorld, plan: ConsumerGroupPlan, random: Random) {
    const { coverage } = this;
    this.#world = world;
    this.#plan = plan;
    this.#cluster = new DataCluster(world, plan, random);
    this.#log = new GroupLog(world, coverage);
    this.#ownership = new Ownership(world, coverage);
    const { admin, triggers } = this.#cluster;
    this.#tools = { admin, triggers, coverage, ownership: this.#ownership };
    const faults = groupFaults(this.#tools);
    const options = { faults, faultyMs: FAULTY_MS, maxGapMs: 3_000 };
    this.faults = new FaultSchedule(world, options, random.fork("faults"));
  }

  async run(): Promise<void> {
    const { admin, checks } = this.#cluster;
    if (!(await this.#cluster.start())) return;
    for (const topic of SUBSCRIBED_TOPICS) await admin.create(topic, 0);
    const { committed } = must(checks.trackerOf(GROUP_PARTITION), "an open partition is tracked");
    this.#watch(committed);
    const tasks = [
      this.#deploy(),
      ...Array.from({ length: this.#plan.memberCount }, (_, index) =>
        runApplication(this.#memberWorld(index), index),
      ),
    ];
    await this.#injectFaults();
    if (!(await until(this.#world, isInSync, "all replicas to be in sync"))) return;
    await this.#checkConverges();
    // Members that come and go also refresh the assignment, which would hide a missed topic change.
    await admin.create(LATE_TOPIC, 0);
    await this.#checkConverges();
    await this.faults.pick(Object.values(topicChanges(this.#tools)))(this.faults);
    await this.#moveCoordinator();
    await this.#checkDescription(committed);
    this.#phase = "over";
    await Promise.all(tasks);
  }

  #watch(committed: CommittedLog): void {
    const world = this.#world;
    let coordinator = world.partitionLeader(GROUP_PARTITION);
    this.#cluster.afterEvent = () => {
      this.#log.catchUp(committed);
      const leader = world.partitionLeader(GROUP_PARTITION);
      if (leader === null || leader === coordinator) return;
      coordinator = leader;
      world.result.logEvent(`node ${leader.id} is the coordinator`);
      this.coverage["coordinator moved"] += 1;
      const log = world.replica(leader, GROUP_PARTITION)?.log;
      if (log instanceof Log && log.sizeBytes < committed.bytesFrom(0, null))
        this.coverage["compacted log loaded"] += 1;
    };
  }

  /** Switches the protocol back and forth, often before all members have restarted. */
  async #deploy(): Promise<void> {
    const { random, sleep } = this.#world.clientWorld("deployments");
    const { migration } = this.#plan;
    while (migration !== "none" && this.#phase === "faults") {
      this.#protocol = this.#protocol === "classic" ? "consumer" : "classic";
      await sleep(randomBelow(random, MAX_DEPLOYMENT_MS[migration]));
    }
  }

  async #injectFaults(): Promise<void> {
    const { clock, result } = this.#world;
    const beganMs = clock.nowMs;
    const handoverCount = (): number => this.coverage["partition handed over"];
    const isEnough = await this.faults.run(() => handoverCount() >= MIN_HANDOVERS);
    result.check(
      "workload",
      isEnough,
      () => `The run did too little: ${handoverCount()} handovers`,
    );
    this.faultyMs = clock.nowMs - beganMs;
    await this.faults.repairAll();
    this.#phase = "calm";
  }

  async #checkConverges(): Promise<void> {
    const { memberCount } = this.#plan;
    const ownership = this.#ownership;
    const hasConverged = (): boolean =>
      ownership.owners.size === memberCount &&
      this.#log.isStableWith(memberCount) &&
      ownership.describeGaps().length === 0;
    this.#world.result.check(
      "assignment-converges",
      await waitFor(this.#world, hasConverged, CONVERGENCE_MS),
      () =>
        ownership.describeGaps().join(", ") ||
        `The log has no stable group of ${memberCount} members`,
    );
  }

  async #moveCoordinator(): Promise<void> {
    const leader = this.#world.partitionLeader(GROUP_PARTITION);
    const other = this.faults.pick(this.#world.nodes.filter((node) => node !== leader));
    await this.#cluster.admin.makeLeader(GROUP_PARTITION, other.id);
    await until(this.#world, isInSync, "the coordinator to move");
  }

  /** Compares the coordinator's state with the log, at a time when nothing is written. */
  async #checkDescription(committed: CommittedLog): Promise<void> {
    await this.#checkConverges();
    if (!this.#log.isConsumerGroup) return;
    const { endOffset } = committed;
    const client = new RetryingClient(this.#world.clientWorld(`describe-${endOffset}`), "describe");
    const { groups } = await client.send({
      to: TO_COORDINATOR,
      api: APIS.consumerGroupDescribe,
      version: 1,
      body: { groupIds: [GROUP_ID], includeAuthorizedOperations: false },
      errorOf: ({ groups: [group] }) => group?.errorCode,
      expectedErrors: [],
    });
    await client.close();
    if (committed.endOffset !== endOffset) return this.#checkDescription(committed);
    const group = must(groups[0], "a successful response has the group");
    this.#log.checkDescribed(group);
    this.coverage[
      group.assignorName === "range" ? "converged with range" : "converged with uniform"
    ] += 1;
  }

  #memberWorld(index: number): MemberWorld {
    const { migration, memberCount } = this.#plan;
    const staysClassic = migration === "canary" && index < memberCount - 1;
    return {
      ...this.#world.clientWorld(`app-${index}`),
      plan: this.#plan,
      transactions: new TransactionHistory(),
      groups: this.#cluster.groups.history,
      log: this.#log,
      ownership: this.#ownership,
      coverage: this.coverage,
      protocol: () => (staysClassic ? "classic" : this.#protocol),
      isCalm: () => this.#phase !== "faults",
      isOver: () => this.#phase === "over",
    };
  }
}
