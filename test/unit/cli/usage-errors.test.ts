import { inspect } from "node:util";
import type { Command } from "commander";
import { expect, onTestFinished, test, vi } from "vitest";
import { runCommandLine } from "../../../src/cli/common/run.ts";
import { holdfastProgram } from "../../../src/cli/program.ts";
import { explore, run, type RunOptions } from "../../../src/index.ts";
import { readCommandLine } from "../../../src/server/process/command-line.ts";

const SECRET = "s3cr3t";
const URL = `http://127.0.0.1:1/${SECRET}`;
const FLAGS = [
  `--db-password=${SECRET}`,
  `--db-password=it's\n${SECRET}`,
  `--db-password ${SECRET}`,
  `--db-password:${SECRET}`,
  `-Z${SECRET}`,
  `-Z=${SECRET}`,
];

/** Returns all that a command line prints, which must be a usage error. */
async function usageErrorOf(args: readonly string[]): Promise<string> {
  const spies = [process.stdout, process.stderr].map((stream) =>
    vi.spyOn(stream, "write").mockReturnValue(true),
  );
  onTestFinished(() => void (process.exitCode = undefined));
  try {
    await runCommandLine(holdfastProgram(), args);
    expect(process.exitCode, args.join(" ")).toBe(2);
    return spies.flatMap((spy) => spy.mock.calls.map(([text]) => String(text))).join("");
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}

/** Returns the words that select each command. `broker` is another program. */
function pathsOf(command: Command): string[][] {
  const subcommands = command.commands.filter((each) => each.name() !== "broker");
  return [
    [],
    ...subcommands.flatMap((each) => pathsOf(each).map((path) => [each.name(), ...path])),
  ];
}

test("no command repeats the value of an unknown flag", async () => {
  for (const path of pathsOf(holdfastProgram()))
    expect(await usageErrorOf([...path, `--db-password=${SECRET}`])).not.toContain(SECRET);
});

test.for([
  ...FLAGS.map((flag) => ["audit", flag]),
  ["run", `--db-password=${SECRET}`],
  ["run", `--bail=${SECRET}`],
  ["audit", URL],
  ["audit", `a\n${SECRET}`, SECRET],
  ["cluster", "status", URL],
  ["replay", "report", SECRET],
  [URL],
  [SECRET],
  ["cluster", URL],
])("a usage error does not repeat the secret in %j %j", async (args) => {
  for (const json of [[], ["--json"]]) {
    const text = await usageErrorOf([...args, ...json]);
    expect(text).toMatch(/unknown|too many/);
    expect(text).not.toContain(SECRET);
  }
});

const DATABASE = `postgres://shop:${SECRET}@127.0.0.1/shop`;

test.for([
  ["run", "--list", "--feed", "topic:orders", "--expect", `psql ${DATABASE} -Atc "select 1"`],
  ["run", "--list", "--expect", "topic:invoices", "--feed", `shop:${SECRET}@127.0.0.1:8080/orders`],
  ["run", "--recovery-timeout", DATABASE],
  ["explore", "--jobs", DATABASE],
  ["audit", "--failed-writes", DATABASE],
])("a usage error hides the password in %j %j %j %j", async (args) => {
  for (const json of [[], ["--json"]]) {
    const text = await usageErrorOf([...args, ...json, "--", "node", "service.js"]);
    expect(text).toContain("shop:[hidden]@127.0.0.1");
    expect(text).not.toContain(SECRET);
  }
});

test.for([{ expect: `psql ${DATABASE}` }, { profile: DATABASE }, { [DATABASE]: true }])(
  "run() and explore() hide the password in %j",
  async (invalid) => {
    const options = { command: ["node"], feed: "topic:orders", ...invalid } as RunOptions;
    for (const start of [run, explore]) {
      const error: unknown = await start(options).catch((thrown: unknown) => thrown);
      expect(error).toMatchObject({ code: "INVALID_ARGUMENT" });
      expect(inspect(error)).not.toContain(SECRET);
    }
  },
);

test.for([
  [["audit", `--urll=${SECRET}`], "error: unknown option '--urll'\n"],
  [["audit", `-Z${SECRET}`], "error: unknown option '-Z'\n"],
  [["audit", "--jsno"], "error: unknown option '--jsno'\n(Did you mean --json?)\n"],
  [["audti"], "error: unknown command\n(Did you mean audit?)\n"],
  [["audit", URL], "error: too many arguments for 'audit'. Expected 0 arguments but got 1.\n"],
] as const)("the error of %j still says what is wrong", async ([args, expected]) => {
  expect(await usageErrorOf(args)).toBe(expected);
});

test.for([
  ...FLAGS.map((flag) => [flag]),
  [`--help=${SECRET}`],
  ["server.properties", `ssl.key.password=${SECRET}`],
  ["--override", "ssl.key.password", SECRET],
  ["--override", `ssl.key.password:${SECRET}`],
])("the broker does not repeat the secret in %j %j", (args) => {
  expect(readCommandLine(args, {})).toEqual({
    kind: "exit",
    code: 2,
    text: expect.not.stringContaining(SECRET) as string,
  });
});

test("the broker does not repeat a config that lacks --override", () => {
  expect(readCommandLine([`ssl.key.password=${SECRET}`], {})).toMatchObject({
    kind: "exit",
    text: expect.not.stringContaining(SECRET) as string,
  });
});
