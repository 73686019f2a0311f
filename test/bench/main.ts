// `npm run bench`: compares Holdfast with Apache Kafka, and rewrites the benchmark page. See README.md.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, totalmem } from "node:os";
import { Command } from "commander";
import { openDistribution } from "../../src/kit/targets/kafka/distribution.ts";
import { setup as buildBroker } from "../support/build.ts";
import { outputOf } from "../support/programs.ts";
import { setup as installKafkaTools } from "../support/stock-clients.ts";
import { buildLatencyClient } from "./latency.ts";
import { PAGE, tablesOf, withResults } from "./page.ts";
import { FULL_PLAN, type Plan, SMOKE_PLAN } from "./plan.ts";
import type { Environment, Results } from "./results.ts";
import { runRounds } from "./rounds.ts";

const RESULTS = "test/bench/results.json";
const SMOKE_FOLDER = "test-results/bench";

const { smoke, pageOnly } = new Command("npm run bench --")
  .description(`Compare Holdfast with Apache Kafka, and rewrite ${RESULTS} and ${PAGE}`)
  .option("--smoke", `run one short round, and write both files to ${SMOKE_FOLDER} instead`)
  .option("--page-only", "measure nothing, and generate the page from the saved results")
  .parse()
  .opts<{ smoke?: true; pageOnly?: true }>();

if (smoke) mkdirSync(SMOKE_FOLDER, { recursive: true });
const resultsFile = smoke ? `${SMOKE_FOLDER}/results.json` : RESULTS;
const pageFile = smoke ? `${SMOKE_FOLDER}/benchmarks.md` : PAGE;

if (!pageOnly) {
  writeFileSync(
    resultsFile,
    JSON.stringify(await measure(smoke ? SMOKE_PLAN : FULL_PLAN), null, 2),
  );
  if (!smoke) await outputOf("npx", ["oxfmt", resultsFile]);
}
// The file is this program's own output.
const results = JSON.parse(readFileSync(resultsFile, "utf8")) as Results;
writeFileSync(pageFile, withResults(readFileSync(PAGE, "utf8"), results));
console.log(`${tablesOf(results.rows)}\n\nGenerated ${pageFile} from ${resultsFile}`);

async function measure(plan: Plan): Promise<Results> {
  if (process.platform !== "linux")
    throw new Error("The benchmark reads /proc, so it needs Linux.");
  buildBroker();
  await installKafkaTools();
  await buildLatencyClient();
  const environment = await describeEnvironment();
  const startMs = performance.now();
  const rows = await runRounds(plan);
  const durationMinutes = Math.round((performance.now() - startMs) / 60_000);
  return { ...environment, rounds: plan.rounds, durationMinutes, rows };
}

async function describeEnvironment(): Promise<Environment> {
  const kafka = await openDistribution({ kafkaVersion: process.env["KV"] });
  const commit = await outputOf("git", ["describe", "--always", "--dirty", "--exclude=*"]);
  // The output starts with a line such as "openjdk 17.0.2 2022-01-18".
  const [, javaVersion] = (await outputOf(kafka.java, ["--version"])).split(" ");
  return {
    date: new Date().toISOString().slice(0, 10),
    commit: commit.trim(),
    cores: availableParallelism(),
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    nodeVersion: process.versions.node,
    javaVersion: javaVersion!,
    kafkaVersion: kafka.version,
  };
}
