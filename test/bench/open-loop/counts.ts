import { createInterface } from "node:readline";
import { Command } from "commander";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { registerProcess } from "../../support/child-processes.ts";
import { RunningProgram, spawnClient } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import { type Cluster, startHoldfast, THIS_CHECKOUT } from "./clusters.ts";
import { prepareTopic } from "./load.ts";
import { probeFlags, startProbes } from "./probes.ts";
import { buildClient, CLIENT, installIfMissing } from "./tools.ts";
import { cpuMicroseconds, sum } from "./usage.ts";

/** Stops a counter and returns its totals by name. */
type StopCounter = () => Promise<Record<string, number>>;

const TOPIC = "counts";
const LISTED_SYSTEM_CALLS = 8;

const options = new Command("node --import tsx test/bench/open-loop/counts.ts")
  .description("Count what a batch costs three Holdfast nodes together, at a fixed request shape")
  .option("--checkout <folder>", "a built checkout", THIS_CHECKOUT)
  .option("--partitions <n>", "partitions of the topic", Number, 100)
  .option("--flush", "set flush.messages=1", false)
  .option("--steps <n>", "batches per partition while CPU time is counted", Number, 200)
  .parse()
  .opts<{ checkout: string; partitions: number; flush: boolean; steps: number }>();

await installIfMissing("strace", "strace");
await buildClient();
await withTemporaryFolder(async (folder) => {
  const cluster = await startHoldfast(folder, options.checkout, { nodeFlags: probeFlags(folder) });
  await prepareTopic(cluster, TOPIC, options);
  const runSteps = startClient(folder, cluster);
  const count = async (steps: number, stop: StopCounter) => {
    const { batches } = await runSteps(Math.ceil(steps));
    for (const [name, total] of Object.entries(await stop())) {
      console.log(`| ${name} | ${Number((total / batches).toPrecision(3))} |`);
    }
  };

  const warmUp = await runSteps(2 * options.steps);
  console.log(`${(warmUp.batches / warmUp.requests).toFixed(1)} batches per Produce request\n`);
  console.log("| Cost | Per batch |\n| --- | --- |");
  // One counter at a time, the least intrusive first: a promise hook deoptimizes code.
  await count(options.steps, countCpu(cluster));
  await count(options.steps / 2, await countWithProbe(folder, cluster, "heapBytes"));
  await count(options.steps / 8, await countSystemCalls(folder, cluster));
  await count(options.steps / 8, await countWithProbe(folder, cluster, "promises"));
});

/** Starts client/lockstep.go, and returns a function that runs a number of its steps. */
function startClient(folder: string, { brokers }: Cluster) {
  const shape = { brokers, topic: TOPIC, partitions: options.partitions };
  const child = spawnClient(CLIENT, ["lockstep", JSON.stringify(shape)]);
  registerProcess(child, folder);
  child.stderr.pipe(process.stderr);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (steps: number) => {
    child.stdin.write(`${steps}\n`);
    const line = await lines.next();
    if (line.done) throw new Error("The client exited without a result");
    return JSON.parse(line.value) as { batches: number; requests: number };
  };
}

function countCpu({ pids }: Cluster): StopCounter {
  const atStart = cpuMicroseconds(pids);
  return () => Promise.resolve({ cpuMicroseconds: cpuMicroseconds(pids) - atStart });
}

async function countWithProbe(
  folder: string,
  cluster: Cluster,
  name: string,
): Promise<StopCounter> {
  const stop = await startProbes<number>(folder, cluster, name);
  return async () => ({ [name]: sum(await stop()) });
}

async function countSystemCalls(folder: string, { pids }: Cluster): Promise<StopCounter> {
  const strace = new RunningProgram(folder, "strace", [
    ...["--follow-forks", "--summary-only", "--summary-columns=name,calls"],
    ...pids.map((pid) => `--attach=${pid}`),
  ]);
  await until(
    () => pids.every((pid) => strace.stderr.includes(`Process ${pid} attached`)),
    "strace has attached to the nodes, which may need root",
    () => Promise.resolve(strace.stderr),
  );
  return async () => {
    await strace.stop();
    const rows = [...strace.stderr.matchAll(/^(\w+) +(\d+)$/gm)]
      .map(([, name, calls]) => [`system calls: ${name}`, Number(calls)] as const)
      .sort((a, b) => b[1] - a[1]);
    return Object.fromEntries(
      rows.filter(([name], rank) => rank <= LISTED_SYSTEM_CALLS || name.endsWith("sync")),
    );
  };
}
