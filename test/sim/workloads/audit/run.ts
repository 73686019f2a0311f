import type { AuditReport } from "../../../../src/audit/report/model/types.ts";
import { auditCluster } from "../../../../src/audit/report/audit.ts";
import { type Random, randomBelow, SeededRandom } from "../../../../src/base/random.ts";
import { partitionsOf } from "../../../../src/sim/clients/cluster-client.ts";
import { TransactionHistory } from "../../../../src/sim/clients/transaction-history.ts";
import { isInSync, isQuorumConverged, until } from "../../../../src/sim/cluster/convergence.ts";
import {
  createWorld,
  driveWorld,
  type SeedOptions,
  type WorldRunResult,
} from "../../../../src/sim/cluster/drive.ts";
import { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import { Writer } from "../transactions/writer.ts";
import { compareFindings, compareTrial } from "./compare.ts";
import { ConsumingApplication } from "./consumer.ts";
import { expectationsOf, type GroupTruth, type Truth } from "./expectations.ts";
import { AuditFaults } from "./faults.ts";
import {
  type AuditPlan,
  auditPlanOf,
  ORDERS,
  PAYMENTS,
  TRANSACTION_TIMEOUT_MS,
  trialPlanOf,
} from "./plan.ts";
import { ProducingApplication } from "./producer.ts";
import { readStoredLog, type StoredLog } from "./stored-log.ts";
import { SimSupervisor } from "./supervisor.ts";
import { SimTrial } from "./trial.ts";

const LIMITS = { sampleKeyCount: Infinity };
const WARM_UP_MS = 700;
const FAULTY_MS = 8_000;
/** Ample time for a coordinator to abort an abandoned transaction. */
const ABORT_MS = TRANSACTION_TIMEOUT_MS + 1_000;
/** The guide's time from a transaction's last write until it counts as hanging. */
const OVERDUE_MS = TRANSACTION_TIMEOUT_MS + 15_000;

export interface AuditRunResult extends WorldRunResult {
  readonly plan: AuditPlan;
  /** Duration of the fault phase, in virtual milliseconds. */
  readonly faultyMs: number;
  readonly faults: Readonly<Record<string, number>>;
  /** The number of records in the final logs. */
  readonly storedCount: number;
  /** The result of `compareFindings`. */
  readonly coverage: Readonly<Record<string, number>>;
}

/**
 * Runs applications under faults, audits them, and compares the findings with what the applications know. A first
 * cluster has clients that only the brokers observe, and a second has a trial. The same seed gives the same result.
 */
export async function runAuditSeed(options: SeedOptions): Promise<AuditRunResult> {
  const clients = await auditClients(options);
  if (clients.findings.length > 0) return clients;
  const trial = await auditTrial(options);
  return {
    ...clients,
    hash: `${clients.hash.slice(0, 8)}${trial.hash.slice(0, 8)}`,
    lines: [...clients.lines, ...trial.lines],
    eventCount: clients.eventCount + trial.eventCount,
    virtualMs: clients.virtualMs + trial.virtualMs,
    events: trial.findings.length > 0 ? trial.events : clients.events,
    findings: trial.findings,
    coverage: { ...clients.coverage, ...trial.coverage },
  };
}

async function auditTrial(
  options: SeedOptions,
): Promise<WorldRunResult & Pick<AuditRunResult, "coverage">> {
  const random = new SeededRandom(`trial-${options.seed}`);
  const plan = trialPlanOf(options.seed, random.fork("plan"));
  const world = createWorld(plan, random, options);
  const supervisor = new SimSupervisor(world, plan.profile);
  const trial = new SimTrial({ world, supervisor }, plan, random.fork("faults"));
  try {
    world.result.logEvent(`A trial of an application with the behavior ${plan.behavior}`);
    const run = await driveWorld(world, random.fork("stalls"), () => trial.run());
    const { truth } = trial;
    if (truth === null) return { ...run, coverage: {} };
    const report = await auditCluster(supervisor.source(truth.logs), {}, LIMITS);
    const coverage = compareTrial(world.result, report, truth);
    await checkKilledRun(world, supervisor);
    return { ...run, findings: world.result.findings, coverage };
  } finally {
    trial.close();
    supervisor.close();
  }
}

/** Checks that a timeline without its final logs neither passes nor shows harm. */
async function checkKilledRun({ result }: ClusterWorld, supervisor: SimSupervisor): Promise<void> {
  const { verdict, findings } = await auditCluster(supervisor.source(null));
  result.check(
    "audit-no-false-finding",
    verdict === "inconclusive",
    () => `The audit of a killed run is ${verdict}. ${findings[0]?.message ?? ""}`,
  );
}

async function auditClients(options: SeedOptions): Promise<AuditRunResult> {
  const random = new SeededRandom(`audit-${options.seed}`);
  const plan = auditPlanOf(options.seed, random.fork("plan"));
  const world = createWorld(plan, random, options);
  const supervisor = new SimSupervisor(world, plan.profile);
  try {
    const scenario = new AuditScenario({ world, supervisor }, plan, random.fork("scenario"));
    const run = await driveWorld(world, random.fork("stalls"), () => scenario.run());
    const faults: Record<string, number> = {};
    for (const { kind } of supervisor.faults) faults[kind] = (faults[kind] ?? 0) + 1;
    const { truth, faultyMs } = scenario;
    const summary = { ...run, plan, faultyMs, faults };
    if (truth === null) return { ...summary, storedCount: 0, coverage: {} };
    const source = supervisor.source(truth.logs);
    const report = await auditCluster(source, {}, LIMITS);
    const { incomplete } = source;
    world.result.check("audit-no-miss", incomplete.length === 0, () => incomplete.join(" "));
    const coverage = checkReport(world, plan, report, truth);
    await checkKilledRun(world, supervisor);
    if (plan.isSafe) await checkSafeRun(world, supervisor, truth);
    const { findings } = world.result;
    return { ...summary, findings, storedCount: report.totals.stored, coverage };
  } finally {
    supervisor.close();
  }
}

function checkReport(
  { result }: ClusterWorld,
  { deletesRecords }: AuditPlan,
  { findings }: AuditReport,
  truth: Truth,
): Record<string, number> {
  for (const { message, cause } of findings) result.logEvent(`finding: ${message} ${cause}`);
  // Only safe runs delete records, which the expectations would take for lost.
  return compareFindings(result, findings, deletesRecords ? [] : expectationsOf(truth));
}

/** Checks that an audit of a safe run finds nothing, even if it begins in the middle of the faults. */
async function checkSafeRun(
  { result }: ClusterWorld,
  supervisor: SimSupervisor,
  { logs }: Truth,
): Promise<void> {
  const timesMs = supervisor.faults.map(({ startMs }) => startMs).filter((_, at) => at % 8 === 7);
  for (const endMs of [...timesMs, supervisor.nowMs()]) {
    const { findings } = await auditCluster(supervisor.source(logs, endMs));
    result.check(
      "audit-no-false-finding",
      findings.length === 0,
      () => `An audit of a safe run at ${Math.round(endMs)} ms reports: ${findings[0]?.message}`,
    );
  }
}

/** One run of the audit workload, up to the moment at which the audit begins. */
class AuditScenario {
  /** Null until the run has finished. */
  truth: Truth | null = null;
  faultyMs = 0;
  readonly #world: ClusterWorld;
  readonly #plan: AuditPlan;
  readonly #random: Random;
  readonly #faults: AuditFaults;
  readonly #producers: readonly ProducingApplication[];
  readonly #consumers: readonly ConsumingApplication[];
  readonly #transactions = new TransactionHistory();

  constructor(
    { world, supervisor }: { readonly world: ClusterWorld; readonly supervisor: SimSupervisor },
    plan: AuditPlan,
    random: Random,
  ) {
    this.#world = world;
    this.#plan = plan;
    this.#random = random;
    this.#producers = plan.producers.map(
      (options) => new ProducingApplication(world.clientWorld(options.name), ORDERS, options),
    );
    this.#consumers = plan.consumers.map(
      (options) => new ConsumingApplication(world.clientWorld(options.name), options),
    );
    this.#faults = new AuditFaults(
      { world, supervisor, random: random.fork("faults"), consumers: this.#consumers },
      plan,
    );
  }

  async run(): Promise<void> {
    const world = this.#world;
    const { clock } = world;
    for (const node of world.nodes) world.start(node);
    await until(world, isQuorumConverged, "the cluster to form");
    await new TopicAdmin(world, "admin").createAll();
    await until(world, isInSync, "the new topics to be in sync");
    const startMs = clock.nowMs;
    const phase = { isHealed: false, isProduced: false };
    const producing = this.#produce(() => phase.isHealed);
    const consuming = this.#consumers.map((consumer) => {
      const stopMs = startMs + WARM_UP_MS + randomBelow(this.#random, FAULTY_MS);
      const { stopsEarly } = consumer.options;
      return consumer.run(() => (stopsEarly ? clock.nowMs > stopMs : phase.isProduced));
    });
    await world.sleep(WARM_UP_MS);
    await this.#faults.run(clock.nowMs + FAULTY_MS);
    this.faultyMs = clock.nowMs - startMs - WARM_UP_MS;
    await until(world, isInSync, "all replicas to be in sync");
    const healedMs = clock.nowMs;
    phase.isHealed = true;
    await producing;
    phase.isProduced = true;
    await Promise.all(consuming);
    const groups = await this.#groups();
    const { logs, hasWaited } = await this.#finalLogs();
    this.truth = {
      logs,
      groups,
      producers: this.#producers.map(({ options, batches }) => ({
        name: options.name,
        batches,
        mayLoseAcknowledged: this.#plan.mayLose || options.acks !== -1,
      })),
      transactions: this.#transactions.transactions,
      stableSinceMs: this.#plan.mayLose ? healedMs : 0,
      areOpenTransactionsOverdue: hasWaited,
      mayOpenTransactionsBeOverdue: clock.nowMs - startMs >= OVERDUE_MS,
    };
  }

  async #produce(isOver: () => boolean): Promise<void> {
    const { writer } = this.#plan;
    const world = {
      ...this.#world.clientWorld(writer.transactionalId),
      transactions: this.#transactions,
      partitions: partitionsOf([PAYMENTS]),
      isOver,
    };
    const producing = this.#producers.map((producer) => producer.run(isOver));
    await Promise.all([new Writer(world, writer).run(), ...producing]);
  }

  async #groups(): Promise<GroupTruth[]> {
    const groups: GroupTruth[] = [];
    for (const consumer of this.#consumers) {
      for (const consumption of consumer.consumptions) {
        const committedOffset = await consumer.committedOffset(consumption.partition);
        groups.push({ ...consumption, options: consumer.options, committedOffset });
      }
    }
    return groups;
  }

  /** Reads the logs. If a transaction is open, the plan may first wait until it is overdue. */
  async #finalLogs(): Promise<{ logs: StoredLog[]; hasWaited: boolean }> {
    const world = this.#world;
    const read = async (): Promise<StoredLog[]> => {
      await until(world, isInSync, "all replicas to be in sync");
      const partitions = partitionsOf([ORDERS, PAYMENTS]);
      return await Promise.all(partitions.map((partition) => readStoredLog(world, partition)));
    };
    let logs = await read();
    const hasOpen = (): boolean =>
      logs.some(({ records }) => [...records.values()].some(({ state }) => state === "open"));
    const hasWaited = this.#plan.waitsForOpenTransactions;
    for (const waitMs of hasWaited ? [ABORT_MS, OVERDUE_MS - ABORT_MS] : []) {
      if (!hasOpen()) break;
      await world.sleep(waitMs);
      logs = await read();
    }
    return { logs, hasWaited };
  }
}
