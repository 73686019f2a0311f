// Runs Apache Kafka's integration tests on Holdfast. Exits with 1 if a result contradicts expected.ts.
//
//   npm run test:kafka -- [OPTION]... [AREA | CLASS | CLASS#METHOD]...
//
// README.md lists the options.
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { z } from "zod";
import { type Release, releaseOf, select, type Selection, simpleNameOf } from "./classes.ts";
import { type ClassCounts, countsOf, readCounts, recordCounts } from "./counts.ts";
import { install, type Installation } from "./install.ts";
import { confineToLoopback } from "./loopback.ts";
import { figureOf, isComplete, missingTests, problemOf, type TestResult } from "./results.ts";
import { Worker } from "./worker.ts";

/** The tests mostly wait, so a core serves two jobs. Each job gets 2 GiB of memory. */
const DEFAULT_JOBS = Math.min(2 * availableParallelism(), Math.ceil(totalmem() / 2 ** 31));
/** A failed assertion can quote whole responses. The log has its full text. */
const MAX_PROBLEM_LENGTH = 400;

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    jobs: { type: "string", default: String(DEFAULT_JOBS) },
    "max-seconds": { type: "string", default: "600" },
    results: { type: "string", default: "test-results/kafka" },
    control: { type: "boolean", default: false },
    record: { type: "boolean", default: false },
  },
});
if (options.record && (options.control || positionals.some((name) => name.includes("#"))))
  throw new Error(
    "--record saves only whole classes on Holdfast. Remove --control and any names of tests.",
  );
const positiveInteger = z.coerce.number().int().positive();
const jobCount = positiveInteger.parse(options.jobs);
const limitMs = 1000 * positiveInteger.parse(options["max-seconds"]);
const queue = inRunOrder(select(positionals));
const installations = new Map<Release, Installation>();
for (const release of new Set(queue.map(({ className }) => releaseOf(className))))
  installations.set(release, await install(release, options.control));
await confineToLoopback();

const resultsFile = join(options.results, "results.jsonl");
mkdirSync(options.results, { recursive: true });
writeFileSync(resultsFile, "");
const dataFolder = mkdtempSync(join(tmpdir(), "holdfast-kafka-tests-"));
process.on("exit", () => rmSync(dataFolder, { recursive: true, force: true, maxRetries: 3 }));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

const allResults: TestResult[] = [];
const allProblems: string[] = [];
const allCounts: Record<string, ClassCounts> = {};
const incompleteClasses: string[] = [];
await Promise.all(Array.from({ length: jobCount }, runJob));
// The tests that did not run would be missing from the total.
if (options.record && incompleteClasses.length === 0) recordCounts(allCounts);
else if (options.record)
  console.log(`Not recorded, because tests of ${incompleteClasses.join(", ")} did not run.`);

console.log(`\n${summaryOf(allResults)} in ${(process.uptime() / 60).toFixed(1)} minutes`);
if (!options.control) console.log(figureOf(allResults));
console.log(`Unexpected results: ${allProblems.length}. The logs are in ${options.results}.`);
printProblems(allProblems);
process.exitCode = allProblems.length === 0 ? 0 : 1;

/** Runs classes from the queue until it is empty. */
async function runJob(): Promise<void> {
  let worker: Worker | undefined;
  for (let selection = queue.shift(); selection !== undefined; selection = queue.shift()) {
    const installation = installations.get(releaseOf(selection.className))!;
    if (!worker?.isReusable || worker.installation !== installation) {
      await worker?.close();
      worker = await Worker.start(installation, dataFolder);
    }
    await runClass(worker, selection);
  }
  await worker?.close();
}

async function runClass(worker: Worker, selection: Selection): Promise<void> {
  const name = simpleNameOf(selection.className);
  const startSeconds = process.uptime();
  const results: TestResult[] = [];
  for await (const result of worker.run(selection, limitMs, join(options.results, `${name}.log`))) {
    results.push(result);
    appendFileSync(resultsFile, `${JSON.stringify(result)}\n`);
  }
  const seconds = Math.round(process.uptime() - startSeconds);
  const problems = [
    ...results.map(options.control ? problemOnKafka : problemOf).filter((each) => each !== null),
    ...missingTests(selection, results).map((test) => `${test} did not run`),
  ];
  console.log(`${name}: ${summaryOf(results)} in ${seconds} s`);
  printProblems(problems);
  allResults.push(...results);
  allProblems.push(...problems);
  allCounts[name] = countsOf(seconds, results);
  if (!isComplete(selection, results)) incompleteClasses.push(name);
}

function problemOnKafka(result: TestResult): string | null {
  return result.kind === "failed" ? `${result.test} failed on Kafka: ${result.message}` : null;
}

/**
 * Orders classes by release, because a job needs a new JVM for another release. Within one, the
 * longest come first, so that all jobs end at about the same time.
 */
function inRunOrder(selections: readonly Selection[]): Selection[] {
  const counts = readCounts();
  const secondsOf = ({ className }: Selection) => counts[simpleNameOf(className)]?.seconds ?? 0;
  return selections.toSorted(
    (a, b) =>
      releaseOf(a.className).localeCompare(releaseOf(b.className)) || secondsOf(b) - secondsOf(a),
  );
}

function summaryOf(results: readonly TestResult[]): string {
  return ["passed", "failed", "skipped"]
    .map((kind) => `${results.filter((result) => result.kind === kind).length} ${kind}`)
    .join(", ");
}

function printProblems(problems: readonly string[]): void {
  for (const problem of problems) console.log(`  FAIL ${problem.slice(0, MAX_PROBLEM_LENGTH)}`);
}
