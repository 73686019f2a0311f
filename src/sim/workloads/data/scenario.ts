import { must } from "../../../base/assert.ts";
import { type Random, randomBelow } from "../../../base/random.ts";
import { checkHistory } from "../../../lab/checker/check.ts";
import { describeCase, type Report } from "../../../lab/checker/report.ts";
import { CONVERGENCE_MS, formCluster, until } from "../../cluster/convergence.ts";
import { FAULTS, type Fault, FaultSchedule } from "../../cluster/faults.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { DataCluster } from "./cluster.ts";
import { DataHistory } from "./history.ts";
import { DataProducer, type ProducerWorld } from "./producer.ts";
import { DataReader } from "./reader.ts";
import { leaderFaults } from "./leader-faults.ts";
import type { DataPlan } from "./plan.ts";
import { ReplicaChecks } from "./replica-checks.ts";
import { FleetingTopic } from "./fleeting-topic.ts";
import { TopicAdmin } from "./topic-admin.ts";
import { DataGroups } from "./groups.ts";
import { secondDiskFaults } from "./disk-faults.ts";
import { compareReplicas } from "./replica-comparison.ts";

/** Faults go on for so long at least, and until so many operations are acked. */
const FAULTY_MS = 60_000;
const MIN_ACKED = 500;
const MIN_FAULTS = 3;
/** Longer, and the cluster does not get on. */
const MAX_FAULTY_MS = 240_000;
/** Of a broker whose process has died: two refused connections within 300 ms, and a decision. */
const MAX_DETECTION_MS = 1_500;
/** Findings that one history makes at most. */
const MAX_CASES = 10;

/** What a run's script can lay hands on. */
export interface DataControls {
  readonly cluster: DataCluster;
  readonly faults: FaultSchedule;
  readonly history: DataHistory;
}

/** What goes wrong instead of the random faults. All heals when it resolves. */
export type DataScript = (controls: DataControls) => Promise<void>;

/** A disk that is lost for good is the metadata workload's; here it matters what a replica had on it. */
const OF_THIS_WORKLOAD: Readonly<Record<string, Fault>> = {
  ...Object.fromEntries(Object.entries(FAULTS).filter(([name]) => !/wiped|vote/.test(name))),
  "power cut of a slow disk": (it) => it.cutPowerOfSlowDisk(it.any()),
  "power cut of a broken disk": (it) => it.breakDisk(it.any(), (node) => node.cutPower()),
};

/** One run: clients produce and consume while all goes wrong; then nothing does, and all is read and compared. */
export class DataScenario {
  readonly cluster: DataCluster;
  readonly history = new DataHistory();
  readonly faults: FaultSchedule;
  readonly #world: ClusterWorld;
  readonly #plan: DataPlan;
  readonly #random: Random;
  readonly #groups: DataGroups;
  readonly #checks: ReplicaChecks;
  readonly #admin: TopicAdmin;
  #fleeting: FleetingTopic | null = null;
  faultyMs = 0;
  report: Report | null = null;
  #isOver = false;

  constructor(world: ClusterWorld, plan: DataPlan, random: Random) {
    this.#world = world;
    this.#plan = plan;
    this.#random = random;
    this.cluster = new DataCluster(world, plan, random.fork("clients"));
    this.#groups = new DataGroups(this.cluster, this.history, {
      memberCount: plan.memberCount,
      isOver: () => this.#isOver,
      judgeRange: (isThere, detail) => this.#judgeRange(isThere, detail),
    });
    const checks = new ReplicaChecks(world, plan);
    this.#checks = checks;
    world.observer = {
      look: (nodes) => {
        checks.look(nodes);
        this.#groups.look();
      },
      watchRpc: (node, rpc) => checks.watchRpc(node, rpc),
      onApplied: (before, after) => {
        checks.onApplied(before, after);
        this.#groups.onApplied(before, after);
      },
    };
    this.#admin = new TopicAdmin(this.cluster, "admin");
    const ofLeaders = leaderFaults(this.cluster, this.#admin);
    const ofDisks = plan.hasSecondDisk === true ? secondDiskFaults(this.#admin) : {};
    const faults = { ...OF_THIS_WORKLOAD, ...this.#admin.changes, ...ofLeaders, ...ofDisks };
    this.faults = new FaultSchedule(world, { faults, mayWipe: false }, random.fork("faults"));
  }

  async run(script: DataScript | null): Promise<void> {
    const { clock } = this.#world;
    await formCluster(this.#world, this.#random);
    await this.#admin.createAll();
    if (!(await this.#untilInSync("topics in sync"))) return;
    const clients = this.#clients().map((client) => client.run());
    const beganMs = clock.nowMs;
    if (script === null) await this.#goWrong(beganMs);
    else await script(this);
    this.faultyMs = clock.nowMs - beganMs;
    await this.faults.mend();
    this.#isOver = true;
    await Promise.all(clients);
    if (!(await this.#untilInSync("all replicas in sync"))) return;
    await this.#missKilled();
    const last = new DataReader(this.#readerWorld("last"), "last");
    const isAllRead = await last.readAll(clock.nowMs + CONVERGENCE_MS);
    if (!isAllRead) this.#world.verdict.report("convergence", "not all can be read");
    if (this.#plan.memberCount > 0) await this.#groups.judge();
    await compareReplicas(this.cluster);
    this.#judge();
  }

  async #goWrong(beganMs: number): Promise<void> {
    const { clock, verdict } = this.#world;
    const isEnough = (): boolean =>
      this.history.ackedOperationCount >= MIN_ACKED && this.faults.count >= MIN_FAULTS;
    await this.faults.run(() => {
      const passedMs = clock.nowMs - beganMs;
      return (passedMs >= FAULTY_MS && isEnough()) || passedMs >= MAX_FAULTY_MS;
    });
    if (isEnough()) return;
    const { ackedOperationCount } = this.history;
    verdict.report("workload", `${ackedOperationCount} acks, ${this.faults.count} faults`);
  }

  /** R16: with nothing else wrong, a process that dies is missed at once. */
  async #missKilled(): Promise<void> {
    const { brokers, controllers, leader, reference, clock, verdict } = this.#world;
    const others = brokers.filter((node) => node !== leader);
    const node = must(others[randomBelow(this.#random, others.length)], "several brokers");
    const isMissed = (): boolean => reference.image.brokers.get(node.id)?.isFenced === true;
    verdict.tell(`node ${node.id} is killed, and nothing else`);
    node.kill();
    let sinceMs = clock.nowMs;
    while (!isMissed() && clock.nowMs < sinceMs + MAX_DETECTION_MS) {
      // While a disk of the last fault still stalls there may be no majority to decide it.
      if (controllers.some(({ process }) => process?.faults.isDelaying)) sinceMs = clock.nowMs;
      await this.#world.sleep(20);
    }
    verdict.that("R16", isMissed(), () => `node ${node.id} is not fenced`);
    this.#world.start(node);
    await this.#untilInSync("all replicas in sync after a kill");
  }

  #clients(): { run(): Promise<void> }[] {
    const { producers, readerCount, hasFleetingTopic } = this.#plan;
    if (hasFleetingTopic) {
      const clients = { producer: this.#producerWorld("fleeting"), reader: this.#readerWorld("") };
      this.#fleeting = new FleetingTopic(this.cluster, clients);
    }
    return [
      ...producers.map((options) => new DataProducer(this.#producerWorld(options.name), options)),
      ...Array.from({ length: readerCount }, (_, index) => {
        const name = `reader-${index}`;
        return new DataReader(this.#readerWorld(name), name);
      }),
      ...this.#groups.members(),
      ...(this.#fleeting === null ? [] : [this.#fleeting]),
    ];
  }

  #producerWorld(name: string): ProducerWorld {
    return {
      ...this.cluster.clientWorld(name),
      history: this.history,
      topics: this.#plan.topics,
      isOver: () => this.#isOver,
      report: (detail) => {
        if (!this.#plan.mayLose) this.#world.verdict.report("X1", detail);
      },
      onAck: (ack) => this.#checks.onAck(ack),
    };
  }

  #readerWorld(name: string) {
    const { verdict } = this.#world;
    return {
      ...this.cluster.clientWorld(name),
      history: this.history,
      topics: this.#plan.topics,
      isOver: () => this.#isOver,
      fetch: verdict,
      judgeRange: (isThere: boolean, detail: () => string) => this.#judgeRange(isThere, detail),
    };
  }

  #judgeRange(isThere: boolean, detail: () => string): void {
    if (!this.#plan.mayLose) this.#world.verdict.that("R-19", isThere, detail);
  }

  #untilInSync(what: string): Promise<boolean> {
    const describe = (): string => this.cluster.describe();
    return until(this.#world, () => this.cluster.isInSync(), what, describe);
  }

  /** What must not be by reliability.md, section 4. */
  #judge(): void {
    const gone = this.#fleeting?.keys ?? [];
    const keys = new Map(gone.map((key) => [key, { logStartOffset: Infinity }]));
    this.report = checkHistory(this.history.operations, { keys });
    if (this.#plan.mayLose) return;
    const cases = [...this.report.cases.values()].flat().filter(({ isTolerated }) => !isTolerated);
    for (const each of cases.slice(0, MAX_CASES)) {
      this.#world.verdict.report("history", describeCase(each));
    }
  }
}
