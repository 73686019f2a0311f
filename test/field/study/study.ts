// The study "What Holdfast has found". README.md describes the stages.
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import {
  budgetOption,
  checkWords,
  chosenOf,
  countOption,
  Study,
  targetsOption,
} from "../support/study.ts";
import { currentFoundPage, FOUND_PAGE } from "./support/page.ts";
import { loadProgram, type Program, programNames } from "./support/programs.ts";
import { confirm, explore } from "./support/stages.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    budget: { type: "string", default: "10m" },
    finding: { type: "string" },
    target: { type: "string" },
    runs: { type: "string", default: "2" },
    out: { type: "string", default: "test-results/study" },
  },
});
const study = new Study(resolve(values.out));
const targets = targetsOption(values.target);

const STAGES: Readonly<Record<string, (program: Program) => Promise<void>>> = {
  explore: (program) => explore(study, program, budgetOption(values.budget)),
  async confirm(program) {
    const maxRuns = countOption("runs", values.runs);
    const findings = program.findings.filter((each) =>
      values.finding === undefined ? each.class === "bug" : each.id === values.finding,
    );
    for (const finding of findings)
      for (const target of targets) await confirm(study, program, finding, { target, maxRuns });
  },
};

const stageNames = [...Object.keys(STAGES), "page"];
checkWords(positionals, "program", [...stageNames, ...programNames()]);

const stages = chosenOf(positionals, stageNames) ?? stageNames;
for (const name of chosenOf(positionals, programNames()) ?? programNames())
  for (const [stage, perform] of Object.entries(STAGES))
    if (stages.includes(stage)) await study.attempt(name, () => perform(loadProgram(name)));
if (stages.includes("page")) writeFileSync(FOUND_PAGE, currentFoundPage());
