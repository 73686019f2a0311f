import { Command } from "commander";
import { collectPair } from "../../../src/cli/common/arguments.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { causesTable, type Pause, recordWriteback } from "./causes.ts";
import { startHoldfast, THIS_CHECKOUT } from "./clusters.ts";
import { type Load, measure, removeTopic, type Timing } from "./load.ts";
import { probeFlags, startProbes } from "./probes.ts";
import { buildClient } from "./tools.ts";

const command = new Command("node --import tsx test/bench/open-loop/one-load.ts")
  .description("Start three Holdfast nodes, run one open-loop load, and print the result")
  .argument("[node-flags...]", "flags for the nodes' Node.js, such as: -- --cpu-prof")
  .option("--checkout <folder>", "a built checkout", THIS_CHECKOUT)
  .option("--rate <n>", "records per second", Number, 5000)
  .option("--partitions <n>", "partitions of the topic", Number, 100)
  .option("--flush", "set flush.messages=1", false)
  .option("--min-isr <n>", "min.insync.replicas", Number, 2)
  .option("--commit-interval-ms <n>", "produce in transactions", Number)
  .option("--warm-up-seconds <n>", "load before the measured interval", Number, 5)
  .option("--seconds <n>", "the measured interval", Number, 10)
  .option("--drain-seconds <n>", "how long to wait for the last records", Number, 10)
  .option("--after-partitions <n>", "first run 10,000 records/s on a topic of this size", Number)
  .option("--config <key=value>", "a broker config; may be repeated", collectPair)
  .option("--causes", "line up the slowest records with the pauses of the nodes", false)
  .parse();
const options = command.opts<
  Load &
    Timing & {
      checkout: string;
      causes: boolean;
      afterPartitions?: number;
      config?: Record<string, string>;
    }
>();

await buildClient();
await withTemporaryFolder(async (folder) => {
  const nodeFlags = [...(options.causes ? probeFlags(folder) : []), ...command.args];
  const cluster = await startHoldfast(folder, options.checkout, {
    nodeFlags,
    configs: options.config ?? {},
  });
  if (options.afterPartitions !== undefined) {
    const earlier = { rate: 10_000, partitions: options.afterPartitions, flush: false };
    await measure(cluster, "earlier", earlier, { ...options, warmUpSeconds: 0, seconds: 15 });
    await removeTopic(cluster, "earlier");
  }
  const stopProbes = options.causes ? await startProbes<Pause[]>(folder, cluster, "pauses") : null;
  const writebacks = recordWriteback();
  const load = { ...options, listsWaits: options.causes };
  const { slowWaits = [], ...measurement } = await measure(cluster, "load", load, options);
  const measured = [Date.now() - options.seconds * 1000, Date.now()] as const;
  console.log(JSON.stringify(measurement));
  if (stopProbes !== null) {
    const pauses = [...(await stopProbes()).flat(), ...writebacks()];
    console.log(causesTable(pauses, slowWaits, measured));
  }
  // Node.js writes its profiles only at a clean exit.
  await cluster.stop("SIGTERM");
});
