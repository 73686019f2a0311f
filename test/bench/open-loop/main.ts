// The part `open-loop` of `npm run bench`. Usage: main.ts RESULTS_FILE. See README.md for the options.
import { appendFileSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { outputOf } from "../../support/programs.ts";
import { type Cluster, startFloor, startHoldfast, startKafka, THIS_CHECKOUT } from "./clusters.ts";
import { type Load, measure, removeTopic, type Timing } from "./load.ts";
import { CURVE_LOADS, type Row, type System, TABLE_LOADS, titleOf, WARM_UP_LOADS } from "./plan.ts";
import { buildClient } from "./tools.ts";

const { RUNS = "3", LOAD_SECONDS = "10", WARM_UP_SECONDS = "150", PREVIOUS } = process.env;
const selectedPartitions = process.env["PARTITIONS"]?.split(",").map(Number);
const resultsFile = process.argv[2]!;
const seconds = Number(LOAD_SECONDS);
const TIMING: Timing = { warmUpSeconds: seconds * 0.4, seconds, drainSeconds: 10 };
/** V8 reaches its full speed sooner than the JVM. */
const HOLDFAST_WARM_UP_SHARE = 0.4;

const isSelected = ({ partitions }: Load) => selectedPartitions?.includes(partitions) ?? true;
const isInTable = (load: Load) => TABLE_LOADS.some((each) => isDeepStrictEqual(each, load));
const tableLoads = TABLE_LOADS.filter(isSelected);
const curveLoads = CURVE_LOADS.filter((load) => isSelected(load) && !isInTable(load));

/** A run of some loads warms up with just those. */
const warmUpLoads =
  selectedPartitions !== undefined && tableLoads.length > 0 ? tableLoads : WARM_UP_LOADS;

const clusters = new Map<System, Cluster>();
let topicCount = 0;

await buildClient();
await withTemporaryFolder(async (folder) => {
  for (const load of [...tableLoads, ...curveLoads]) await measureFloor(folder, load);
  await warmUp("kafka", await startKafka(join(folder, "kafka")));
  if (PREVIOUS) await warmUp("previous", await startHoldfast(join(folder, "previous"), PREVIOUS));
  await warmUp("holdfast", await startHoldfast(join(folder, "holdfast"), THIS_CHECKOUT));
  for (let round = 0; round < Number(RUNS); round += 1) {
    for (const load of tableLoads) await compare(load, round);
  }
  // The largest topics come last, so that the heaps they leave behind affect no other load.
  for (const [system, cluster] of [...clusters].reverse()) await finishWithCurve(system, cluster);
});

async function warmUp(system: System, cluster: Cluster): Promise<void> {
  const total = Number(WARM_UP_SECONDS) * (system === "kafka" ? 1 : HOLDFAST_WARM_UP_SHARE);
  const timing = { ...TIMING, warmUpSeconds: 0, seconds: total / warmUpLoads.length };
  for (const load of warmUpLoads) {
    const topic = nextTopic();
    log(`${system} warm-up`, load, await measure(cluster, topic, load, timing));
    await removeTopic(cluster, topic);
  }
  await setNice(cluster, 19);
  clusters.set(system, cluster);
}

/** Runs one load on every system, in an order that rotates from round to round. */
async function compare(load: Load, round: number): Promise<void> {
  const order = [...clusters];
  order.push(...order.splice(0, round % order.length));
  for (const [system, cluster] of order) {
    const topic = nextTopic();
    try {
      await setNice(cluster, 0);
      await record(system, cluster, topic, load);
      await removeTopic(cluster, topic);
      await setNice(cluster, 19);
    } catch (error) {
      console.error(`Failed to clean up ${system}; continuing without it:`, error);
      process.exitCode = 1;
      clusters.delete(system);
      await cluster.stop("SIGKILL");
    }
  }
}

/** Uses one topic that grows, because creating and deleting thousands of partitions takes minutes. */
async function finishWithCurve(system: System, cluster: Cluster): Promise<void> {
  const topic = nextTopic();
  await setNice(cluster, 0);
  for (const load of curveLoads) await record(system, cluster, topic, load);
  await cluster.stop("SIGKILL");
  await outputOf("sync", []);
}

async function measureFloor(folder: string, load: Load): Promise<void> {
  // The floor has no disk, so its result for a load without fsync also serves the load with fsync.
  if (load.flush && load.commitIntervalMs === undefined) return;
  const floor = await startFloor(folder, load.partitions);
  await record("floor", floor, nextTopic(), { ...load, flush: false });
  await floor.stop("SIGKILL");
}

async function record(system: System, cluster: Cluster, topic: string, load: Load): Promise<void> {
  const outcome = await measure(cluster, topic, load, TIMING).then(
    (measurement) => ({ measurement }),
    (error: unknown) => ({ error: String(error) }),
  );
  if ("error" in outcome) process.exitCode = 1;
  const row: Row = { bench: "open-loop", system, load, ...outcome };
  appendFileSync(resultsFile, `${JSON.stringify(row)}\n`);
  log(system, load, outcome);
}

/**
 * Sets the CPU priority of the nodes' sessions. An idle cluster still sends heartbeats and compiles
 * code. It gets the lowest priority (19), because pausing it would expire its broker sessions.
 */
async function setNice({ pids }: Cluster, nice: number): Promise<void> {
  for (const path of pids.map((pid) => `/proc/${pid}/autogroup`).filter(existsSync)) {
    writeFileSync(path, String(nice));
    // Linux allows an unprivileged process ten autogroup changes per second.
    if (process.getuid?.() !== 0) await pause(110);
  }
}

function nextTopic(): string {
  topicCount += 1;
  return `load-${topicCount}`;
}

function log(label: string, load: Load, outcome: object): void {
  const time = new Date().toTimeString().slice(0, 8);
  console.error(`${time} ${label}: ${titleOf(load)}: ${JSON.stringify(outcome)}`);
}
