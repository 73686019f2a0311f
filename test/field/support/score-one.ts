// Usage: score-one.ts CASE/VARIANT FOLDER COMMIT [--bail] [--quick]
// Plays one variant for score.ts, and writes FOLDER/result.json. It is a process of its own, because a run takes the
// working directory and the variables of its process, and because CPU time is counted by process.
import { readFileSync } from "node:fs";
import { variantsOf } from "./cases.ts";
import { gradeOf, type Result } from "./grade.ts";
import { interruptSignal, writeJson } from "./study.ts";
import { runChecked } from "./truth-reporter.ts";
import { inWorkspace } from "./workspace.ts";

const TICKS_PER_SECOND = 100;

const [name, folder, commit] = process.argv.slice(2) as [string, string, string];
const bail = process.argv.includes("--bail");
const quick = process.argv.includes("--quick") ? { faults: ["quick"] } : {};
const [variant] = variantsOf(name);
const signal = interruptSignal();

await inWorkspace(variant, folder, async (description) => {
  const startMs = performance.now();
  const startTicks = cpuTicks();
  const options = { ...description, ...quick, bail, report: "holdfast-report", signal };
  const run = await runChecked(variant.truth, "run.log", options);
  writeJson("result.json", {
    ...gradeOf(variant, run, options),
    seconds: Math.round((performance.now() - startMs) / 1000),
    cpuSeconds: Math.round((cpuTicks() - startTicks) / TICKS_PER_SECOND),
    steps: run.report.steps?.map(
      (step) => `${step.name} ${step.result} ${(step.durationMs / 1000).toFixed(1)}`,
    ),
    commit,
  } satisfies Result);
});

/** The CPU time of this process and of its descendants that have exited: utime, stime, cutime and cstime of proc(5). */
function cpuTicks(): number {
  const fields = readFileSync("/proc/self/stat", "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0);
}
