// The study of current releases. README.md describes the stages.
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { checkWords, chosenOf, countOption, Study, targetsOption } from "../support/study.ts";
import { BUGS_PAGE, currentBugsPage } from "./support/page.ts";
import { loadProgram, type Program, programNames } from "./support/programs.ts";
import { confirm } from "./support/confirm.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    finding: { type: "string" },
    target: { type: "string" },
    runs: { type: "string", default: "2" },
    out: { type: "string", default: "test-results/study" },
  },
});
const study = new Study(resolve(values.out));
const targets = targetsOption(values.target);
const maxRuns = countOption("runs", values.runs);

const STAGES = ["confirm", "page"];
checkWords(positionals, [...STAGES, ...programNames()]);

const stages = chosenOf(positionals, STAGES) ?? STAGES;
if (stages.includes("confirm"))
  for (const name of chosenOf(positionals, programNames()) ?? programNames())
    await study.attempt(name, () => confirmFindings(loadProgram(name)));
if (stages.includes("page")) writeFileSync(BUGS_PAGE, currentBugsPage());

async function confirmFindings(program: Program): Promise<void> {
  const findings = program.findings.filter((each) =>
    values.finding === undefined ? each.class === "bug" : each.id === values.finding,
  );
  for (const finding of findings)
    for (const target of targets) await confirm(study, program, finding, { target, maxRuns });
}
