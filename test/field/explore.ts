// Explores one variant from its description alone, and compares each run with the truth. See README.md.
import { writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parseArgs } from "node:util";
import * as z from "zod";
import type { Plan } from "../../src/index.ts";
import { type Variant, variantsOf } from "./support/cases.ts";
import { holdfast } from "./support/library.ts";
import { ACCEPTED_LOG } from "./support/servers.ts";
import { budgetOption, countOption, Study } from "./support/study.ts";
import { runChecked, TruthReporter } from "./support/truth-reporter.ts";
import { type Harm, hasHarm } from "./support/truth.ts";
import { inWorkspace } from "./support/workspace.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    budget: { type: "string", default: "10m" },
    jobs: { type: "string", default: "1" },
    depth: { type: "string" },
    out: { type: "string", default: "test-results/explore" },
  },
});
const [variant] = variantsOf(positionals[0] ?? "");
const limits = {
  budgetMs: budgetOption(values.budget),
  jobs: countOption("jobs", values.jobs),
  depth: values.depth === undefined ? undefined : z.literal([1, 2]).parse(Number(values.depth)),
};
const study = new Study(resolve(values.out));
const confirmed = new Set<Harm>();
const problems: string[] = [];
let runCount = 0;

await study.attempt(variant.name, async () => {
  const report = await inWorkspace(variant, resolve(values.out, variant.name), (options) =>
    holdfast().explore({
      ...options,
      ...limits,
      report: "holdfast-exploration",
      reporters: [{ onRun }],
      signal: study.signal,
    }),
  );
  study.signal.throwIfAborted();
  if (report.exploration.end === "broke") problems.push("The application broke without any fault.");
  // A fixed twin may fail, because some clients cannot be used safely.
  if (variant.name.endsWith("/correct") && report.verdict === "failed")
    problems.push("A correct application has failed.");
  if (variant.verdict === "failed" && variant.exploration === "found") {
    const harms = variant.harm.filter((harm) => confirmed.has(harm));
    const [twin] = variantsOf(`${dirname(variant.name)}/fixed`);
    const plans = report.exploration.failures.map(({ plan }) => plan);
    if (harms.length === 0 || !(await survivesAny(twin, plans, harms)))
      problems.push("The bug was not found.");
  }
  if (problems.length > 0) throw new Error(problems.join(" "));
  study.log(`${variant.name}: ${report.verdict} after ${runCount} runs`);
});

function onRun(): TruthReporter {
  const log = `run-${++runCount}.log`;
  // Each run has its own input.
  writeFileSync(ACCEPTED_LOG, "");
  return new TruthReporter(variant.truth, log, (run) => {
    for (const harm of run.confirmed) confirmed.add(harm);
    for (const harm of run.unconfirmed)
      problems.push(`The truth of ${log} does not confirm "${harm}".`);
    study.log(`${variant.name}: ${log}: ${run.report.verdict}, ${JSON.stringify(run.truth)}`);
  });
}

/** A failure that the twin shares is not the reported bug. */
async function survivesAny(twin: Variant, plans: readonly Plan[], harms: readonly Harm[]) {
  for (const [index, plan] of plans.entries()) {
    const folder = resolve(study.directory, `${twin.name}-${index + 1}`);
    const { truth } = await inWorkspace(twin, folder, (options) =>
      runChecked(twin.truth, "run.log", { ...options, plan, signal: study.signal }),
    );
    study.signal.throwIfAborted();
    if (truth !== null && truth.accepted > 0 && harms.some((harm) => !hasHarm(truth, harm)))
      return true;
  }
  return false;
}
