import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, inject, onTestFinished, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { codeBlocksOf } from "../../support/markdown.ts";
import { freePorts } from "../../support/ports.ts";
import { outputOf } from "../../support/programs.ts";
import { expectExcerpts } from "./excerpts.ts";
import { follow } from "./follow.ts";

// Runs every command of the README in a copy of the repository, and compares its output with the page. Only ports and
// names are replaced, so that a developer's own cluster is left alone. test/unit/docs.test.ts checks the links, and
// test/e2e/package/guide.test.ts runs the kill test.

const blocks = codeBlocksOf("README.md");
const blocksIn = (name: string) => blocks.filter(({ language }) => language === name);
const [start, pack, kill, powerLoss, fail] = blocksIn("sh");
const [killOutput, powerLossOutput, failOutput] = blocksIn("text");
const [runCommand, testCommand, ...otherCommands] = start!.text.trimEnd().split("\n");

/** A run that stops at its first failure, and one that plays the whole quick set. */
const TWO_RUNS = { timeout: 15 * 60_000 };

let checkout: string;
let clusterOutput: string;

beforeAll(async () => {
  checkout = await mkdtemp(join(tmpdir(), "holdfast-readme-"));
  const files = (await outputOf("git", ["ls-files"])).trimEnd().split("\n");
  for (const file of files) await cp(file, join(checkout, file));

  // The first command also installs the checkout, which all later ones rely on.
  const [, typed] = /Type `(.+?)`/.exec(await readFile("README.md", "utf8"))!;
  const text = runCommand!.replace("cluster up", 'cluster up --base-port 0 <<< "$TYPED"');
  clusterOutput = await follow([{ ...start!, text }], checkout, { TYPED: `${typed!}\nquit` });
});

afterAll(() => rm(checkout, { recursive: true, force: true }));

test("the README has no other commands than those below", () => {
  const languages = blocks.map(({ language }) => language).join(" ");
  expect(languages).toBe("sh sh sh text sh text js sh text");
  expect(otherCommands).toEqual([]);
});

test("one command installs and runs a cluster, whose prompt kills a leader", () => {
  expect(clusterOutput).toContain("The cluster is ready");
  expect(clusterOutput).toMatch(/node \d: killed/);
});

test("one command installs and passes npm test", async () => {
  expect(await follow([{ ...start!, text: testCommand! }], checkout)).toMatch(/Tests +\d+ passed/);
});

test.runIf(inject("dockerProblem") === "")("kill -9 loses only acks=1 records", async () => {
  const ports = await freePorts(3);
  const name = `holdfast-readme-${ports[0]!}`;
  const file = join(checkout, "docker/compose.yaml");
  const compose = (await readFile(file, "utf8"))
    .replace(/\b9([012])92\b/g, (_, index: string) => String(ports[Number(index)]))
    .replaceAll("name: holdfast", `name: ${name}`);
  await writeFile(file, compose);
  onTestFinished(async () => {
    await follow([{ ...kill!, text: kill!.text.trimEnd().split("\n").at(-1)! }], checkout);
  });
  const output = await follow([kill!], checkout, {
    COMPOSE_PROJECT_NAME: name,
    KAFKA_BOOTSTRAP_SERVERS: ports.map((port) => `127.0.0.1:${port}`).join(),
  });

  // Every count is exact. Only the choice of leaders differs between runs.
  const withoutNodeIds = (text: string) => text.replace(/node \d/gi, "node");
  expect(withoutNodeIds(output)).toContain(withoutNodeIds(killOutput!.text));
});

test("a power loss leaves exactly the counts shown", async () => {
  expect(await follow([powerLoss!], checkout)).toContain(powerLossOutput!.text);
});

test("the kafkajs service loses records as shown, and passes with the fix", TWO_RUNS, async () => {
  expectExcerpts(await follow([fail!], checkout), failOutput!);

  const [, fix, bug] = /With `(.+?)` in place of `(.+?)`/.exec(
    await readFile("README.md", "utf8"),
  )!;
  const file = join(checkout, "examples/billing.mjs");
  await writeFile(file, (await readFile(file, "utf8")).replace(bug!, fix!));
  expect(await follow([{ ...fail!, exitCode: 0 }], checkout)).toMatch(/^PASSED: /m);
});

test("the package that a clone builds installs in another project", async () => {
  const [install] = /npm install [^`]+/.exec(await readFile("README.md", "utf8"))!;
  const text = `${pack!.text}cd "$PROJECT"\nnpm init --yes\n${install}\nnode_modules/.bin/holdfast --help`;
  await withTemporaryFolder(async (project) => {
    const output = await follow([{ ...pack!, text }], checkout, { PROJECT: project });
    expect(output).toContain("Usage: holdfast");
  });
});
