import { Command } from "commander";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { startHoldfast, THIS_CHECKOUT } from "./clusters.ts";
import { type Load, measure, type Timing } from "./load.ts";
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
  .parse();
const options = command.opts<Load & Timing & { checkout: string }>();

await buildClient();
await withTemporaryFolder(async (folder) => {
  const cluster = await startHoldfast(folder, options.checkout, command.args);
  console.log(await measure(cluster, "load", options, options));
  // Node.js writes its profiles only at a clean exit.
  await cluster.stop("SIGTERM");
});
