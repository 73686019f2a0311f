import { must } from "../../../../src/base/assert.ts";
import { type Random, randomBelow, SeededRandom } from "../../../../src/base/random.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { isInternalTopic } from "../../../../src/protocol/topic-names.ts";
import {
  partitionsOf,
  pick,
  type TopicPartition,
} from "../../../../src/sim/clients/cluster-client.ts";
import { SimConsumer } from "../../../../src/sim/clients/consumer.ts";
import { FINAL_READER } from "../../../../src/sim/clients/recorder.ts";
import { RetryingClient, unlessFailed } from "../../../../src/sim/clients/retrying-client.ts";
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
import { DataCluster } from "../data/data-cluster.ts";
import { checkFinalLogs } from "../data/final-logs.ts";
import { TransactionChecks } from "./checks.ts";
import { transactionFaults } from "./faults.ts";
import {
  MAX_TIMEOUT_MS,
  TIMEOUT_SCAN_MS,
  type TransactionPlan,
  transactionPlanOf,
} from "./plan.ts";
import { fetchInputOffset, type ProcessorWorld, runProcessor } from "./processor.ts";
import { Writer } from "./writer.ts";

const FAULTY_MS = 14_000;
/** Faults continue until this many commits have been acknowledged. */
const MIN_COMMITS = 15;
/** Allowance for loading a coordinator, and for retrying markers that went to a failed broker. */
const MARKER_SLACK_MS = 10_000;
const LATEST_TIMESTAMP = -1n;

export interface TransactionRunOptions extends SeedOptions {
  /** Adjusts the plan drawn from the seed. Default: use it unchanged. */
  readonly plan?: (drawn: TransactionPlan) => TransactionPlan;
}

export interface TransactionRunResult extends WorldRunResult {
  readonly plan: TransactionPlan;
  /** Duration of the fault phase, in virtual milliseconds. */
  readonly faultyMs: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly transactionCount: number;
  /** Number of acknowledged commits. */
  readonly committedCount: number;
  /** Number of classic transactions that a delayed request broke (KAFKA-17754). */
  readonly brokenCount: number;
}

/** Runs the transactions workload in a world of its own. The same seed gives the same result. */
export async function runTransactionSeed(
  options: TransactionRunOptions,
): Promise<TransactionRunResult> {
  const random = new SeededRandom(`transactions-${options.seed}`);
  const drawn = transactionPlanOf(random.fork("plan"));
  const plan = options.plan?.(drawn) ?? drawn;
  const world = createWorld(plan, random, options);
  const scenario = new TransactionScenario(world, plan, random.fork("scenario"));
  const result = await driveWorld(world, random.fork("stalls"), () => scenario.run());
  const { faultyMs, faults, history, checks } = scenario;
  return {
    ...result,
    plan,
    faultyMs,
    faults: Object.fromEntries(faults.counts),
    transactionCount: history.transactions.length,
    committedCount: history.committedCount,
    brokenCount: checks.brokenByStrays.size,
  };
}

/**
 * One run of the transactions workload. Writers, a processor and a read_committed consumer run
 * while faults are injected. Then all transactions must end, and the processor must catch up.
 */
class TransactionScenario {
  readonly history = new TransactionHistory();
  readonly checks: TransactionChecks;
  readonly faults: FaultSchedule;
  faultyMs = 0;
  readonly #world: ClusterWorld;
  readonly #plan: TransactionPlan;
  readonly #cluster: DataCluster;
  #phase: "faults" | "draining" | "over" = "faults";

  constructor(world: ClusterWorld, plan: TransactionPlan, random: Random) {
    this.#world = world;
    this.#plan = plan;
    this.#cluster = new DataCluster(world, plan, random);
    this.checks = new TransactionChecks(world, this.history);
    const general = this.#cluster.drawFaults();
    const { admin, triggers } = this.#cluster;
    const aimed = transactionFaults({ admin, triggers, checks: this.checks });
    // About two in three faults are aimed at a transaction.
    const names = Object.keys(aimed);
    const mix = general.mix.flatMap((name) => [name, pick(random, names), pick(random, names)]);
    this.faults = new FaultSchedule(
      world,
      {
        faults: { ...general.faults, ...aimed },
        mix,
        faultyMs: FAULTY_MS,
        maxGapMs: 1_200,
      },
      random.fork("faults"),
    );
  }

  get #topics() {
    return this.#plan.topics.filter(({ name }) => !isInternalTopic(name));
  }

  async run(): Promise<void> {
    const world = this.#world;
    if (!(await this.#cluster.start())) return;
    this.checks.watch(this.#cluster);
    const { transactionVersion, processor } = this.#plan;
    if (transactionVersion < 2)
      await this.#cluster.admin.downgrade("transaction.version", transactionVersion);
    const clients = this.#startClients();
    const processing = runProcessor(this.#clientWorld("processor"), processor);
    await this.#injectFaults();
    this.#phase = "draining";
    await Promise.all([...clients, this.#cluster.stopProducers()]);
    if (!(await until(world, isInSync, "all replicas to be in sync"))) return;
    await this.#checkAllEnd();
    await this.#checkAllProcessed();
    this.#phase = "over";
    await processing;
    await this.#checkAllEnd();
    this.checks.checkOutcomes();
    if (!(await until(world, isInSync, "all replicas to be in sync"))) return;
    await this.#consumer(FINAL_READER).readAll(CONVERGENCE_MS);
    await checkFinalLogs(world, this.#cluster.checks);
    for (const partition of partitionsOf(this.#topics)) await this.#checkReplicas(partition);
  }

  #startClients(): Promise<void>[] {
    const isOver = (): boolean => this.#phase !== "faults";
    const partitions = partitionsOf(this.#topics);
    for (const options of this.#plan.producers) this.#cluster.startProducer(options);
    return [
      ...this.#plan.writers.map((options) => {
        const world = { ...this.#clientWorld(options.transactionalId), partitions, isOver };
        return new Writer(world, options).run();
      }),
      this.#read(isOver),
      this.#probe(isOver),
    ];
  }

  async #injectFaults(): Promise<void> {
    const { clock, result } = this.#world;
    const beganMs = clock.nowMs;
    const isEnough = await this.faults.run(() => this.history.committedCount >= MIN_COMMITS);
    result.check(
      "workload",
      isEnough,
      () => `The run did too little: ${this.history.committedCount} acknowledged commits`,
    );
    this.faultyMs = clock.nowMs - beganMs;
    await this.faults.repairAll();
  }

  /** Reads from the beginning again and again, so that old ranges are read from new leaders too. */
  async #read(isOver: () => boolean): Promise<void> {
    const { clock } = this.#world;
    for (let round = 1; !isOver(); round += 1) {
      const endMs = clock.nowMs + FAULTY_MS / 2;
      await this.#consumer(`reader.${round}`).run(() => isOver() || clock.nowMs > endMs);
    }
  }

  /** Keeps requesting last stable offsets and the processor's committed offset. */
  async #probe(isOver: () => boolean): Promise<void> {
    const world = this.#clientWorld("probe");
    const { random, sleep } = world;
    const client = new RetryingClient(world, "probe");
    while (!isOver()) {
      await sleep(randomBelow(random, 1_200));
      await unlessFailed(fetchInputOffset(world, client, randomBelow(random, 4) === 0));
      const partition = pick(random, partitionsOf(this.#topics));
      const offset = await unlessFailed(listLastStableOffset(client, partition));
      if (offset !== null) this.checks.checkLastStableOffset(partition, offset);
    }
    await client.close();
  }

  /** Checks that every transaction that has begun by now ends within its timeout. */
  async #checkAllEnd(): Promise<void> {
    const { checks } = this;
    const timeoutMs = MAX_TIMEOUT_MS + TIMEOUT_SCAN_MS + MARKER_SLACK_MS;
    this.#world.result.check(
      "no-hanging-transactions",
      await waitFor(this.#world, () => checks.describeUnfinished().length === 0, timeoutMs),
      () => `Still open in a healthy cluster: ${checks.describeUnfinished().join(", ")}`,
    );
  }

  async #checkAllProcessed(): Promise<void> {
    const { checks } = this;
    this.#world.result.check(
      "exactly-once-processing",
      await waitFor(this.#world, () => checks.unprocessedInputs().length === 0, CONVERGENCE_MS),
      () => `The inputs at offsets ${checks.unprocessedInputs().join()} have no committed output`,
    );
  }

  /** Checks that each replica would serve read_committed consumers correctly as the leader. */
  async #checkReplicas(partition: TopicPartition): Promise<void> {
    const world = this.#world;
    for (const node of world.nodes) {
      const replica = world.replica(node, partition);
      if (replica !== undefined && world.partition(partition)?.replicas.includes(node.id) === true)
        await this.checks.checkReplica(node, partition, replica);
    }
  }

  #consumer(name: string): SimConsumer {
    return new SimConsumer(
      {
        ...this.#world.clientWorld(name),
        topics: this.#topics,
        onRead: (partition, range) => this.checks.onRead(partition, range),
      },
      { name },
    );
  }

  #clientWorld(name: string): ProcessorWorld {
    return {
      ...this.#world.clientWorld(name),
      transactions: this.history,
      checks: this.checks,
      isDraining: () => this.#phase !== "faults",
      isOver: () => this.#phase === "over",
    };
  }
}

async function listLastStableOffset(
  client: RetryingClient,
  partition: TopicPartition,
): Promise<number> {
  const { topic: name, partitionIndex } = partition;
  const { topics } = await client.send({
    to: { kind: "leader", partition },
    api: APIS.listOffsets,
    version: 7,
    body: {
      replicaId: -1,
      isolationLevel: 1,
      topics: [{ name, partitions: [{ partitionIndex, timestamp: LATEST_TIMESTAMP }] }],
    },
    errorOf: (response) => response.topics[0]?.partitions[0]?.errorCode,
    expectedErrors: [],
  });
  return must(topics[0]?.partitions[0], "a successful response has the partition").offset;
}
