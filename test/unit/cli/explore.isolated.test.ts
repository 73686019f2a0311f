import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { expect, onTestFinished, test, vi } from "vitest";
import { replayCommand } from "../../../src/cli/run/command.ts";
import { exploreInTerminal } from "../../../src/cli/run/execute.ts";
import { exploreCommand, mergeCommand } from "../../../src/cli/run/explore-command.ts";
import { writeReports } from "../../../src/audit/report/formats/files.ts";
import { FAILED_EXPLORATION, PASSED_EXPLORATION } from "../../support/exploration-reports.ts";

vi.mock(import("../../../src/cli/run/execute.ts"), async (original) => ({
  ...(await original()),
  exploreInTerminal: vi.fn<typeof exploreInTerminal>(),
}));

function parse(command: Command, line: string): Promise<Command> {
  command.exitOverride().configureOutput({ outputError: () => undefined });
  return command.parseAsync(line.split(" ").filter(Boolean), { from: "user" });
}

async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "holdfast-explore-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  return directory;
}

test("explore passes on its own flags and those that it shares with run", async () => {
  const own =
    "--budget 2m --jobs 3 --depth 1 --shard 2/4 --bail --fresh --faults Produce,lost-response --outage 20s";
  await parse(
    exploreCommand(),
    `${own} --feed topic:in --timeout 5 --report out --json -- app --jobs 9`,
  );
  expect(exploreInTerminal).toHaveBeenLastCalledWith(
    {
      command: ["app", "--jobs", "9"],
      feed: "topic:in",
      commandTimeoutMs: 5_000,
      budgetMs: 120_000,
      jobs: 3,
      depth: 1,
      shard: { index: 2, count: 4 },
      bail: true,
      fresh: true,
      faults: ["Produce", "lost-response"],
      outageMs: 20_000,
      report: "out",
    },
    true,
  );
});

test("explore ignores the keys of holdfast.yaml that only run has", async () => {
  const file = join(await temporaryDirectory(), "holdfast.yaml");
  await writeFile(
    file,
    "{ command: [app], profile: kafka, plan: a.json, faults: lost-ack, seed: 1, duration: 1m, report: run }",
  );
  await parse(exploreCommand(), `--file ${file}`);
  expect(exploreInTerminal).toHaveBeenLastCalledWith(
    { command: ["app"], profile: "kafka", report: "holdfast-exploration" },
    false,
  );
});

test.for([
  ["--shard 0/4 -- app", "Add 1 to an index that starts at 0"],
  ["--shard 5/4 -- app", "Expected I/N with I from 1 to N"],
  ["--shard 2 -- app", "Expected I/N with I from 1 to N"],
  ["--depth 3 -- app", "Expected 1 or 2"],
  ["--jobs 0 -- app", "Expected an integer above 0"],
  ["--budget soon -- app", "Expected a time"],
  ["--plan a.json -- app", "unknown option '--plan'"],
  ["--bail", "There is no command to run"],
] as const)("explore rejects %s", async ([line, message]) => {
  await expect(parse(exploreCommand(), line)).rejects.toThrow(message);
});

test("merge needs a directory", async () => {
  await expect(parse(mergeCommand(), "")).rejects.toThrow("missing required argument");
});

test("replay names the failures of an exploration", async () => {
  const directory = await temporaryDirectory();
  await writeReports(directory, FAILED_EXPLORATION);
  await expect(parse(replayCommand(), directory)).rejects.toThrow(
    `holds the report of several runs. Pass one of them: ${directory}/failures/1`,
  );
  await writeReports(directory, PASSED_EXPLORATION);
  await expect(parse(replayCommand(), directory)).rejects.toThrow("None of them has failed");
});
