// The course of a benchmark: which workload runs on which cluster, and in which order.
import { setTimeout as delay } from "node:timers/promises";
import {
  type Cluster,
  residentMiBOf,
  setNice,
  untilAllBrokersAreLive,
  withCluster,
} from "./cluster.ts";
import { measureFailover } from "./failover.ts";
import { measureLatency } from "./latency.ts";
import { measureOperations } from "./operations.ts";
import { alternatingRounds, type Plan } from "./plan.ts";
import { addRound, type Metrics, type Row, type System, type Workload } from "./results.ts";
import { measureFirstShareRecord, measureShareLatency, measureShareThroughput } from "./share.ts";
import { measureConsumer, measureProducer } from "./throughput.ts";
import { createTopic, deleteTopic } from "./topics.ts";
import { installProject, measureKillTest, measureRun } from "./verdicts.ts";

const WORKLOADS = {
  killTest: { table: "verdicts", workload: "The README's kill test" },
  run: { table: "verdicts", workload: "The README's `holdfast run`" },
  oneNode: { table: "startup", workload: "One node" },
  threeNodes: { table: "startup", workload: "Three nodes" },
  firstLoad: { table: "latency", workload: "First load on new nodes" },
  laterLoad: { table: "latency", workload: "Later load on warm nodes" },
  fsyncProducer: { table: "throughput", workload: "Producer, with fsync" },
  producer: { table: "throughput", workload: "Producer, without fsync" },
  consumer: { table: "throughput", workload: "Consumer" },
  firstShareRecord: {
    table: "share",
    workload: "From `subscribe` to the first record, on new nodes",
  },
  shareLatency: { table: "share", workload: "From a send to its confirmed accept" },
  oneShareConsumer: { table: "share", workload: "One consumer" },
  eightShareConsumers: { table: "share", workload: "Eight consumers" },
  pausedLeader: { table: "failover", workload: "The leader is paused" },
  killedLeader: { table: "failover", workload: "The leader is killed" },
} as const satisfies Record<string, Workload>;

/** Receives the result of one workload. */
type Report = (workload: Workload, metrics: Metrics) => void;

/** Runs all workloads on both systems. Prints each result as soon as it is measured. */
export async function runRounds(plan: Plan): Promise<Row[]> {
  const rows: Row[] = [];
  const recorderOf =
    (system: System): Report =>
    (workload, metrics) => {
      log(system, workload, metrics);
      addRound(rows, system, workload, metrics);
    };
  const project = await installProject();
  try {
    for (const system of alternatingRounds(plan.rounds)) {
      const report = recorderOf(system);
      report(WORKLOADS.killTest, await measureKillTest(project, system));
      report(WORKLOADS.run, await measureRun(project, system));
      await runOnNewClusters(system, plan, report);
    }
  } finally {
    await project.remove();
  }
  await withWarmCluster("kafka", plan, (kafka) =>
    withWarmCluster("holdfast", plan, async (holdfast) => {
      for (const system of alternatingRounds(plan.rounds)) {
        await runOnWarmCluster({ kafka, holdfast }[system], plan, recorderOf(system));
      }
    }),
  );
  return rows;
}

/** Runs the workloads that need a cold cluster, or leave it without a node. */
async function runOnNewClusters(system: System, plan: Plan, report: Report): Promise<void> {
  await withCluster(system, 1, async (cluster) => {
    report(WORKLOADS.oneNode, await measureStartup(cluster, plan));
  });
  await withCluster(system, 3, async (cluster) => {
    report(WORKLOADS.threeNodes, await measureStartup(cluster, plan));
    report(WORKLOADS.firstLoad, await measureLatency(cluster, plan.latency));
    report(WORKLOADS.pausedLeader, await measureFailover(cluster, "SIGSTOP"));
    report(WORKLOADS.killedLeader, await measureFailover(cluster, "SIGKILL"));
  });
  await withCluster(system, 3, async (cluster) => {
    report(WORKLOADS.firstShareRecord, await measureFirstShareRecord(cluster));
  });
}

async function measureStartup(cluster: Cluster, { idleSeconds }: Plan): Promise<Metrics> {
  await delay(idleSeconds * 1000);
  return { "ms to Metadata": cluster.startupMs, "idle MiB": residentMiBOf(cluster) };
}

/** Runs `use` with a cluster whose JIT compilers have seen all workloads of `runOnWarmCluster`. */
function withWarmCluster(
  system: System,
  plan: Plan,
  use: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  return withCluster(system, 3, async (cluster) => {
    for (let pass = 0; pass < plan.warmUpPasses[system]; pass += 1) {
      await runOnWarmCluster(cluster, plan, (...result) => log(`${system}, warm-up`, ...result));
    }
    await use(cluster);
  });
}

async function runOnWarmCluster(cluster: Cluster, plan: Plan, report: Report): Promise<void> {
  await setNice(cluster, 0);
  // At the lowest priority, a node may have missed heartbeats. A fenced broker would lead none of the next topic's partitions.
  await delay(plan.idleSeconds * 1000);
  await untilAllBrokersAreLive(cluster.nodes);
  await measureOperations(cluster, plan.operationsShare, (workload, metrics) =>
    report({ table: "operations", workload }, metrics),
  );
  report(WORKLOADS.laterLoad, await measureLatency(cluster, plan.latency));

  const fsynced = await createTopic(cluster, { partitions: 3, minIsr: 2, hasFsync: true });
  report(WORKLOADS.fsyncProducer, await measureProducer(cluster, fsynced, plan.throughput));
  await deleteTopic(cluster, fsynced);

  const topic = await createTopic(cluster, { partitions: 3, minIsr: 2, hasFsync: false });
  const { throughput, consumerRecords } = plan;
  report(WORKLOADS.producer, await measureProducer(cluster, topic, throughput, consumerRecords));
  report(WORKLOADS.consumer, await measureConsumer(cluster, topic, consumerRecords));
  await deleteTopic(cluster, topic);

  report(WORKLOADS.shareLatency, await measureShareLatency(cluster, plan.operationsShare));
  report(WORKLOADS.oneShareConsumer, await measureShareThroughput(cluster, 1, plan.shareRecords));
  report(
    WORKLOADS.eightShareConsumers,
    await measureShareThroughput(cluster, 8, plan.shareRecords),
  );

  // An idle cluster still sends heartbeats and compiles code, which would show in the other's tail latency.
  // Pausing it would expire its broker sessions, so it gets the lowest priority instead.
  await setNice(cluster, 19);
}

function log(label: string, { workload }: Workload, metrics: Metrics): void {
  const values = Object.entries(metrics).map(([metric, value]) => `${value.toFixed(1)} ${metric}`);
  console.error(`${process.uptime().toFixed(0)} s, ${label}: ${workload}: ${values.join(", ")}`);
}
