import { readFileSync, writeFileSync } from "node:fs";
import type { Command } from "commander";
import { expect, test } from "vitest";
import { holdfastProgram } from "../../../src/cli/program.ts";
import { wrapped } from "../../support/markdown.ts";

const PATH = "docs/reference/cli.md";
const MARKER =
  "<!-- The rest is generated from the help by test/unit/cli/page.test.ts, with UPDATE=1. -->\n";
const MIN_SHARED_OPTIONS = 3;
/** The operations behind the kit's `keepSending()` and its scenarios, which the page only names. */
const KIT_OPERATION =
  /^(read-(ids|groups)|\w+-traffic|keep-down|wait-for-disconnect|diagnose-\w+)$/;

const cell = (text: string): string => text.replaceAll("|", "\\|");

function usageOf(command: Command): string {
  const names = command.registeredArguments.map((argument) => {
    const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
    return argument.required ? `<${name}>` : `[${name}]`;
  });
  return [command.name(), ...names].join(" ");
}

/** Returns the name and the help of each argument and option. */
function optionsOf(command: Command): [name: string, text: string][] {
  const help = command.createHelp();
  return [
    ...command.registeredArguments.map((each): [string, string] => [
      each.name(),
      help.argumentDescription(each),
    ]),
    ...command.options.map((each): [string, string] => [each.flags, help.optionDescription(each)]),
  ];
}

/** Renders a command's options. If many have the same help as in `run`, it only names those. */
function optionsSection(command: Command, run: Command): string[] {
  const ofRun = new Map(command === run ? [] : optionsOf(run));
  const options = optionsOf(command);
  const same = options.filter(([name, text]) => ofRun.get(name) === text);
  if (same.length < MIN_SHARED_OPTIONS) return [optionsTable(options)];
  const own = options.filter((option) => !same.includes(option));
  const absent = [...ofRun].filter(([name]) => !options.some(([each]) => each === name));
  const namesOf = (some: typeof options) =>
    some.map(([name]) => `\`${name.split(" ")[0]}\``).join(", ");
  const shared =
    absent.length < same.length
      ? `the other options of [\`run\`](#holdfast-run), except ${namesOf(absent)}`
      : `these options of [\`run\`](#holdfast-run): ${namesOf(same)}`;
  return [
    ...(own.length === 0 ? [] : [optionsTable(own)]),
    wrapped(`It ${own.length === 0 ? "takes" : "also takes"} ${shared}.`),
  ];
}

function optionsTable(options: readonly [name: string, text: string][]): string {
  const rows = options.map(([name, text]) => `| \`${cell(name)}\` | ${cell(text)} |`);
  return ["| Option | Meaning |", "| --- | --- |", ...rows].join("\n");
}

function commandsTable(all: readonly Command[]): string {
  const ofKit = all.filter((command) => KIT_OPERATION.test(command.name()));
  const commands = all.filter((command) => !ofKit.includes(command));
  const names = ofKit.map((command) => `\`${command.name()}\``).join(", ");
  const note = wrapped(
    `The kit itself uses further commands, which \`--help\` describes: ${names}.`,
  );
  const rows = commands.map((command) => {
    const options = command.options.map(({ long }) => `\`${long}\``).join(" ");
    return `| \`${usageOf(command)}\` | ${cell(command.description())} | ${options} |`;
  });
  return ["| Command | Effect | Options |", "| --- | --- | --- |", ...rows, "", note].join("\n");
}

function generatedPart(): string {
  const { commands } = holdfastProgram();
  const run = commands.find((command) => command.name() === "run")!;
  const section = (prefix: string, command: Command): string[] => [
    `## ${prefix} ${command.name()}`,
    wrapped(command.description()),
    ...optionsSection(command, run),
  ];
  const parts = commands.flatMap((command) => {
    if (command.name() === "broker") return [];
    const [up, ...operations] = command.commands;
    const nested =
      up === undefined
        ? []
        : [commandsTable(operations), ...section(`holdfast ${command.name()}`, up)];
    return [...section("holdfast", command), ...nested];
  });
  return `\n${parts.join("\n\n")}\n`;
}

test("the CLI reference matches the help", () => {
  const [introduction] = readFileSync(PATH, "utf8").split(MARKER);
  const page = `${introduction}${MARKER}${generatedPart()}`;
  if (process.env["UPDATE"] === "1") writeFileSync(PATH, page);
  expect(readFileSync(PATH, "utf8")).toBe(page);
});
