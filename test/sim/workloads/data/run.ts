import { type Random, randomBelow, SeededRandom } from "../../../../src/base/random.ts";
import type { Report } from "../../../../src/sim/checker/report.ts";
import { pick } from "../../../../src/sim/clients/cluster-client.ts";
import { SimConsumer } from "../../../../src/sim/clients/consumer.ts";
import { SimProducer } from "../../../../src/sim/clients/producer.ts";
import { type AckedRecord, FINAL_READER } from "../../../../src/sim/clients/recorder.ts";
import { CONVERGENCE_MS, isInSync, until } from "../../../../src/sim/cluster/convergence.ts";
import {
  createWorld,
  type WorldRunResult,
  driveWorld,
  type SeedOptions,
} from "../../../../src/sim/cluster/drive.ts";
import { FaultSchedule } from "../../cluster/faults.ts";
import { checkMajorityServes } from "../../cluster/firewall.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import { checkNonMemberIsIgnored } from "../../cluster/non-member.ts";
import { addFaults, type FaultMix } from "../../cluster/swarm.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import { adminFaults } from "./admin-faults.ts";
import { runCleanupClients } from "./cleanup-clients.ts";
import { DataCluster } from "./data-cluster.ts";
import { crashWithoutCheckpoints, OPENING_FAULTS } from "./faults.ts";
import { checkFinalLogs } from "./final-logs.ts";
import { checkLargeBatch } from "./large-batch.ts";
import { liveFileFaults } from "./live-file-faults.ts";
import { type DataPlan, planOf } from "./plan.ts";
import { RecreatedTopics } from "./recreated-topics.ts";
import { withStorageVariations } from "./storage-plan.ts";
import { checkUnopenableLogIsBypassed } from "./unopenable-log.ts";

/** Faults continue until this many produce operations have been acknowledged. */
const MIN_ACKED = 500;
/**
 * Time allowed to fence a killed broker: two refused connections within 300 ms, plus the
 * controller's commit.
 */
const MAX_DETECTION_MS = 1_500;
/** Only every so many seeds replicate a large batch, because that takes as long as a third of a run. */
const LARGE_BATCH_PERIOD = 12;

/**
 * A scripted scenario that replaces the random faults. All faults are repaired when it resolves.
 */
export type DataScript = (controls: {
  readonly world: ClusterWorld;
  readonly faults: FaultSchedule;
}) => Promise<void>;

export interface DataRunOptions extends SeedOptions {
  /** Adjusts the plan drawn from the seed. Default: use it unchanged. */
  readonly plan?: (drawn: DataPlan) => DataPlan;
  /** The scenario to run. Default: random faults, on a plan with `withStorageVariations`. */
  readonly script?: DataScript;
}

export interface DataRunResult extends WorldRunResult {
  readonly plan: DataPlan;
  /** Duration of the fault phase, in virtual milliseconds. */
  readonly faultyMs: number;
  readonly faults: Readonly<Record<string, number>>;
  /** Number of produce operations acknowledged with acks=1 or acks=all. */
  readonly ackedOperationCount: number;
  readonly acked: readonly AckedRecord[];
  /** Acknowledged records that the final read did not find. That is legal with acks=1 or `mayLose`. */
  readonly lost: readonly AckedRecord[];
  /** Number of client operations by kind and outcome. */
  readonly operations: ReadonlyMap<string, number>;
  /** The history checker's report, or null if the run ended before that check. */
  readonly report: Report | null;
}

/** Runs the data workload in a world of its own. The same seed, plan and script give the same result. */
export async function runDataSeed(options: DataRunOptions): Promise<DataRunResult> {
  const random = new SeededRandom(`data-${options.seed}`);
  const basic = planOf(random.fork("plan"));
  const drawn = options.script ? basic : withStorageVariations(basic, random.fork("storage"));
  const plan = options.plan?.(drawn) ?? drawn;
  const world = createWorld(plan, random, options);
  const scenario = new DataScenario(world, plan, random.fork("scenario"), options.seed);
  const result = await driveWorld(world, random.fork("stalls"), () => scenario.run(options.script));
  const { report, faultyMs, faults } = scenario;
  const { history, partitions } = world;
  return {
    ...result,
    plan,
    faultyMs,
    report,
    faults: Object.fromEntries(faults.counts),
    ackedOperationCount: history.ackedOperationCount,
    acked: history.acked,
    lost: report === null ? [] : history.lost(partitions.map(({ key }) => key)),
    operations: history.counts,
  };
}

/**
 * One run of the data workload. Clients produce and consume while faults are injected. Then the
 * faults are repaired, and all data is read back and checked.
 */
class DataScenario {
  readonly faults: FaultSchedule;
  readonly #world: ClusterWorld;
  readonly #plan: DataPlan;
  readonly #random: Random;
  readonly #seed: number;
  readonly #cluster: DataCluster;
  readonly #recreated: RecreatedTopics;
  faultyMs = 0;
  report: Report | null = null;
  #isOver = false;

  constructor(world: ClusterWorld, plan: DataPlan, random: Random, seed: number) {
    this.#world = world;
    this.#seed = seed;
    this.#plan = plan;
    this.#random = random;
    this.#cluster = new DataCluster(world, plan, random);
    this.#recreated = new RecreatedTopics(world, this.#cluster);
    const opening = OPENING_FAULTS.at((seed - 1) % OPENING_FAULTS.length);
    this.faults = new FaultSchedule(
      world,
      { ...this.#drawFaults(), opening },
      random.fork("faults"),
    );
  }

  async run(script: DataScript | undefined): Promise<void> {
    const world = this.#world;
    const { clock, brokers, result } = world;
    if (!(await this.#cluster.start())) return;
    if (script === undefined) await this.#checkWithoutFaults();
    const clients = this.#startClients();
    const beganMs = clock.nowMs;
    if (script === undefined) await this.#injectFaults();
    else await script({ world, faults: this.faults });
    this.faultyMs = clock.nowMs - beganMs;
    await this.faults.repairAll();
    this.#restartStruckBrokers();
    this.#isOver = true;
    await Promise.all([...clients, this.#cluster.stopProducers()]);
    if (!(await until(world, isInSync, "all replicas to be in sync"))) return;
    await checkKillIsDetected(
      world,
      pick(
        this.#random,
        brokers.filter((node) => node !== world.leader),
      ),
    );
    if (this.#plan.losesFiles) await this.#maybeCheckUnopenableLog();
    await new SimConsumer(this.#cluster.producerWorld(FINAL_READER), {
      name: FINAL_READER,
    }).readAll(CONVERGENCE_MS);
    await this.#cluster.groups.checkCommitted();
    await checkFinalLogs(world, this.#cluster.checks);
    this.report = world.history.check(result, this.#plan);
  }

  /** Adds the faults that only this workload's clients and checks allow for. */
  #drawFaults(): FaultMix {
    const { admin, triggers, checks } = this.#cluster;
    const { losesFiles, isElrEnabled, hasRecreatedTopics } = this.#plan;
    const random = this.#random.fork("added faults");
    let mix = this.#cluster.drawFaults();
    if (randomBelow(random, 3) > 0) mix = addFaults(mix, adminFaults(this.#plan, admin), 1 / 3);
    if (hasRecreatedTopics) mix = addFaults(mix, this.#recreated.faults, 1 / 3);
    if (losesFiles && isElrEnabled && randomBelow(random, 4) > 0)
      mix = addFaults(mix, liveFileFaults({ admin, triggers, losses: checks.losses }), 1);
    if (this.#plan.topics.some(({ hasCleanup }) => hasCleanup === true))
      mix = addFaults(mix, { "crash without checkpoints": crashWithoutCheckpoints }, 1 / 4);
    return mix;
  }

  /** Restarts the brokers that may still use removed files, so that the final checks read the disk. */
  #restartStruckBrokers(): void {
    const { losses } = this.#cluster.checks;
    const nodes = this.#world.partitions.flatMap((each) => losses.nodeWithBadFiles(each) ?? []);
    for (const node of new Set(nodes)) {
      node.kill();
      this.#world.start(node);
    }
  }

  /** Checks that the cluster serves despite certain inputs, which would not show among random faults. */
  async #checkWithoutFaults(): Promise<void> {
    await checkNonMemberIsIgnored(this.faults);
    if (this.#seed % LARGE_BATCH_PERIOD === 0)
      await checkLargeBatch(this.faults, this.#cluster.admin);
    await checkMajorityServes(this.#world, this.faults.firewallRule());
  }

  async #injectFaults(): Promise<void> {
    const { result, history } = this.#world;
    if (await this.faults.run(() => history.ackedOperationCount >= MIN_ACKED)) return;
    const { ackedOperationCount } = history;
    result.report(
      "workload",
      `The run did too little: ${ackedOperationCount} acknowledged operations and ${this.faults.count} faults`,
    );
  }

  async #maybeCheckUnopenableLog(): Promise<void> {
    const random = this.#random.fork("unopenable log");
    const partition = pick(random, this.#world.partitions);
    const { losses } = this.#cluster.checks;
    if (losses.nodeWithBadFiles(partition) !== null) return;
    if (losses.tracksTwoCopies(partition) && randomBelow(random, 3) > 0)
      await checkUnopenableLogIsBypassed(this.#world, partition, random);
  }

  #startClients(): Promise<void>[] {
    const { topics, producers, readerCount, hasRecreatedTopics } = this.#plan;
    const isOver = (): boolean => this.#isOver;
    return [
      ...producers.map((options) =>
        new SimProducer(this.#cluster.producerWorld(options.name), options).run(),
      ),
      ...Array.from({ length: readerCount }, (_, index) => {
        const name = `reader-${index}`;
        return new SimConsumer(this.#cluster.producerWorld(name), { name }).run(isOver);
      }),
      this.#cluster.groups.run(() => isOver),
      ...topics
        .filter(({ hasCleanup }) => hasCleanup === true)
        .map((topic) =>
          runCleanupClients(this.#cluster.producerWorld(topic.name), topic, this.#cluster.checks),
        ),
      ...(hasRecreatedTopics ? [this.#recreated.run()] : []),
    ];
  }
}

/**
 * Kills a broker of an otherwise healthy cluster, checks that the controller fences it promptly (rule
 * `fast-failure-detection`), restarts it, and waits until all replicas are in sync again.
 */
export async function checkKillIsDetected(world: ClusterWorld, node: ClusterNode): Promise<void> {
  const { controllers, reference, clock, result } = world;
  const isFenced = (): boolean => reference.image.brokers.get(node.id)?.isFenced === true;
  result.logEvent(`kill -9 of node ${node.id}, with no other fault active`);
  node.kill();
  let sinceMs = clock.nowMs;
  while (!isFenced() && clock.nowMs < sinceMs + MAX_DETECTION_MS) {
    // A disk that is still stalled by the last fault may keep the quorum from committing, so
    // restart the timer.
    if (controllers.some(({ process }) => process?.faults.isDelaying)) sinceMs = clock.nowMs;
    await world.sleep(20);
  }
  result.check(
    "fast-failure-detection",
    isFenced(),
    () => `Node ${node.id} was not fenced promptly after it was killed`,
  );
  world.start(node);
  await until(world, isInSync, "all replicas to be in sync after a kill");
}
