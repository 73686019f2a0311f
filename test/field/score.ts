// `npm run score`: plays cases with default options, and compares each verdict with the right one. See README.md.
import { fork } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { describeMachine } from "../support/machine.ts";
import { outputOf } from "../support/programs.ts";
import { saveFixture } from "../timelines/save.ts";
import { FIELD_FOLDER, type Variant, variantsOf } from "./support/cases.ts";
import { flawOf, needsWholePlan, regressionOf, type Result } from "./support/grade.ts";
import { BUILD } from "./support/library.ts";
import { reportOf, SCORE_PAGE, scorePage } from "./support/score-page.ts";
import { queueOf, readScores, unplayedOf, withResult, writeScores } from "./support/scores.ts";
import { countOption, readJson, Study } from "./support/study.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    out: { type: "string", default: "test-results/score" },
    parallel: { type: "string", default: "3" },
    shard: { type: "string", default: "1/1" },
    unplayed: { type: "boolean", default: false },
    bail: { type: "boolean", default: false },
    quick: { type: "boolean", default: false },
    resume: { type: "boolean", default: false },
    collect: { type: "boolean", default: false },
    timelines: { type: "boolean", default: false },
    record: { type: "boolean", default: false },
  },
});
if (values.quick && (values.record || values.timelines))
  throw new Error("Only whole runs are recorded. Use --quick without --record and --timelines.");
const recorded = readScores();
const words = positionals.length > 0 ? positionals : [values.unplayed ? "all" : "core"];
const shard = queueOf(words.flatMap(variantsOf), values.shard, recorded.latest);
const queue = values.unplayed ? unplayedOf(shard, recorded.latest) : shard;
const workerCount = countOption("parallel", values.parallel);
const variants = queue.toSorted((a, b) => a.name.localeCompare(b.name));
const describe = ["describe", "--always", "--dirty", "--abbrev=8", "--exclude=*"];
const commit = (await outputOf("git", ["-C", BUILD, ...describe])).trim();
// Quick results have a folder of their own, so that a later --collect or --resume cannot take them for those of whole runs.
const study = new Study(resolve(values.out, values.quick ? "quick" : ""));

if (!values.collect) {
  // An interrupted score must not leave older results for --resume.
  if (!values.resume) for (const each of variants) rmSync(resultFileOf(each), { force: true });
  await Promise.all(Array.from({ length: workerCount }, work));
}

// Another shard may have recorded its results in the meantime.
let scores = readScores();
const played: Record<string, Result> = {};
for (const variant of variants) {
  const result = resultOf(variant);
  if (result === undefined) continue;
  played[variant.name] = result;
  scores = withResult(scores, variant, result);
  const regression = regressionOf(recorded.latest[variant.name], result, variant.core);
  if (regression === null || values.quick) continue;
  study.log(`WORSE: ${variant.name}: ${regression}`);
  process.exitCode ??= 1;
}
const report = reportOf(variants, played);
writeFileSync(join(study.directory, "score.md"), `${report}\n`);
console.info(`\n${report}\n\nSee ${study.directory}.`);
if (values.record) {
  const hasWholeCore = variantsOf("core").every(({ name }) => name in played);
  writeScores(hasWholeCore ? { ...scores, machine: describeMachine() } : scores);
  writeFileSync(SCORE_PAGE, scorePage(variantsOf("all"), readScores()));
}
if (values.timelines)
  for (const variant of variants) await study.attempt(variant.name, () => saveTimeline(variant));

async function work(): Promise<void> {
  while (queue.length > 0) {
    const variant = queue.shift()!;
    if (resultOf(variant) === undefined) await study.attempt(variant.name, () => play(variant));
  }
}

async function play(variant: Variant): Promise<void> {
  let result = await runOnce(variant, values.bail && variant.verdict === "failed");
  if (needsWholePlan(result)) {
    study.log(`${variant.name}: ${result.outcome} with --bail, so it now gets the whole plan`);
    rmSync(resultFileOf(variant));
    result = await runOnce(variant, false);
  }
  if (variant.blind && !values.quick) keepFirst(variant, result);
  study.log(
    [`${variant.name}: ${result.outcome} in ${result.seconds} s`, ...result.errors].join("; "),
  );
}

async function runOnce(variant: Variant, bail: boolean): Promise<Result> {
  const folder = join(study.directory, variant.name);
  const script = join(FIELD_FOLDER, "support/score-one.ts");
  const args = [variant.name, folder, commit, ...(bail ? ["--bail"] : [])];
  if (values.quick) args.push("--quick");
  await once(fork(script, args, { signal: study.signal }), "exit");
  const result = lastResultOf(variant);
  if (result === undefined) throw new Error(`The run has left no result in ${folder}.`);
  return result;
}

/** This does not wait for --record, because a later run would then pass for the blind one. */
function keepFirst(variant: Variant, result: Result): void {
  const before = readScores();
  writeScores({ ...before, first: withResult(before, variant, result).first });
}

async function saveTimeline(variant: Variant): Promise<void> {
  const result = resultOf(variant);
  if (!variant.core || result === undefined) return;
  const report = join(study.directory, variant.name, "holdfast-report");
  await saveFixture(report, `core-${variant.name.replace("/", "-")}`, flawOf(variant, result));
}

/** Returns the final result. A stopped command may have left that of a bailed run, which it had yet to repeat. */
function resultOf(variant: Variant): Result | undefined {
  const result = lastResultOf(variant);
  return result !== undefined && needsWholePlan(result) ? undefined : result;
}

function lastResultOf(variant: Variant): Result | undefined {
  return readJson(resultFileOf(variant)) as Result | undefined;
}

function resultFileOf({ name }: Variant): string {
  return join(study.directory, name, "result.json");
}
