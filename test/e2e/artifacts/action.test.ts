// Runs the step of action.yml as a runner does, with the runner's variables.
import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join, relative } from "node:path";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { installProducer, LOSSY, SAFE, SECRET } from "./producer.ts";
import { artifact, UserWithoutNode } from "./user.ts";

interface Action {
  readonly inputs: Record<string, { readonly default?: string }>;
  readonly outputs: Record<string, unknown>;
  readonly runs: { readonly steps: [{ run: string; env: Record<string, string> }] };
}

const ACTION = parse(readFileSync("action.yml", "utf8")) as Action;
const RUN_FILES = "junit.xml plan.json report.html report.json report.md run.json".split(" ");

let user: UserWithoutNode;
let archive: string;

beforeAll(async () => {
  user = await UserWithoutNode.create();
  archive = await user.copy(artifact(/(x64|arm64)\.tar\.gz$/));
  await user.copy("scripts/action.sh", "action/scripts/action.sh");
  await installProducer(user);
});
afterEach(() => user.expectNothingRunning());
afterAll(() => user.remove());

async function runAction(given: Readonly<Record<string, string>>) {
  const inputs: Record<string, string> = { archive, ...given };
  const [step] = ACTION.runs.steps;
  const evaluate = (text: string) =>
    text.replace(
      /\$\{\{ inputs\.(\S+) \}\}/,
      (_, name: string) => inputs[name] ?? ACTION.inputs[name]!.default ?? "",
    );
  const env = {
    ...Object.fromEntries(Object.entries(step.env).map(([name, text]) => [name, evaluate(text)])),
    GITHUB_ACTION_PATH: join(user.home, "action"),
    GITHUB_OUTPUT: await user.write("output", ""),
    GITHUB_STEP_SUMMARY: await user.write("summary", ""),
    RUNNER_TEMP: user.env["TMPDIR"]!,
  };
  const result = await user.run("bash", ["-eo", "pipefail", "-c", step.run], { env });
  const lines = readFileSync(env.GITHUB_OUTPUT, "utf8").trimEnd().split("\n");
  const outputs = Object.fromEntries(lines.map((line) => line.split("=") as [string, string]));
  return { ...result, outputs, summary: readFileSync(env.GITHUB_STEP_SUMMARY, "utf8") };
}

function filesIn(directory: string, text = ""): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((path) => readFileSync(path).includes(text))
    .map((path) => relative(directory, path))
    .toSorted();
}

test("fails for a lossy application, and hands over the report without the evidence", async () => {
  const { exitCode, outputs, summary } = await runAction({ args: `run ${LOSSY}` });
  expect(summary).toMatch(/^<h3>Holdfast FAILED: .*Fix: Set acks=all/s);
  expect(summary).toContain("Replay: holdfast replay holdfast-report\n");
  expect(exitCode).toBe(3);
  expect(outputs).toMatchObject({ verdict: "failed", "exit-code": "3" });
  expect(Object.keys(outputs)).toEqual(Object.keys(ACTION.outputs));
  expect(filesIn(outputs["report"]!)).toEqual(RUN_FILES);
  expect(filesIn(join(user.home, "holdfast-report"), SECRET)).not.toEqual([]);
  expect(filesIn(outputs["report"]!, SECRET)).toEqual([]);
});

test("passes for a safe application, with the archive from a URL", async () => {
  const bytes = readFileSync(archive);
  const server = createServer((_, response) => response.end(bytes)).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { exitCode, outputs, summary } = await runAction({
    args: `run \\\n  ${SAFE}\n`,
    archive: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    sha256: createHash("sha256").update(bytes).digest("hex"),
  });
  expect(summary).toMatch(/^<h3>Holdfast PASSED: /);
  expect(outputs).toMatchObject({ verdict: "passed", "exit-code": "0" });
  expect(exitCode).toBe(0);
});

test("leaves out the evidence of an exploration's failures, and merge accepts the rest", async () => {
  const args = `explore --bail --depth 1 ${LOSSY}`;
  const { exitCode, outputs, summary } = await runAction({ args, report: "my exploration" });
  expect(summary).toMatch(/^<h3>Holdfast FAILED: .*\(failure 1\)/s);
  expect(exitCode).toBe(3);
  const shared = outputs["report"]!;
  expect(filesIn(join(shared, "failures/1"))).toEqual(RUN_FILES);
  expect(filesIn(join(user.home, "my exploration"), SECRET)).not.toEqual([]);
  expect(filesIn(shared, SECRET)).toEqual([]);
  const merged = await runAction({ args: `merge '${shared}'`, report: "merged" });
  expect(merged.outputs["verdict"], merged.stderr).toBe("failed");
});

test("fails for an inconclusive run", async () => {
  // The fault is aimed at a consumer, and so never hits.
  const command = "sh -c 'echo 1 | venv/bin/python producer/producer.py all'";
  const args = `run --faults leader-move-under-consumer -- ${command}`;
  const { exitCode, outputs, summary } = await runAction({ args });
  expect(summary).toMatch(/^<h3>Holdfast INCONCLUSIVE: /);
  expect(outputs["verdict"]).toBe("inconclusive");
  expect(exitCode).toBe(4);
});

test("passes the arguments on without evaluating them", async () => {
  const args =
    "run --verbose -- printf '[%s]' \"$(touch injected)\" '`touch injected`' $HOME * ; touch injected";
  const { exitCode, outputs, stdout } = await runAction({ args });
  expect(stdout).toContain("[$(touch injected)][`touch injected`][$HOME][*][;][touch][injected]");
  expect(existsSync(join(user.home, "injected"))).toBe(false);
  // The command never connects to the cluster.
  expect(outputs["verdict"]).toBe("broken");
  expect(exitCode).toBe(1);
});

test.each([
  [{ args: "" }, "must start with run"],
  [{ args: "run -- 'unclosed" }, "quote that is not closed"],
  [{ args: String.raw`run --value "{\"id\":{id}}" -- true` }, "in single quotes"],
  [{ args: "run --report elsewhere -- true" }, "Set the input report"],
  [{ args: "run --no-such-flag" }, "wrote no report"],
  [{ args: "run --help" }, "code 0 and wrote no report"],
  [{ args: "run", archive: "missing.tar.gz" }, "names no file"],
  [{ args: "run", archive: "producer/producer.py" }, "not Holdfast's archive"],
  [{ args: "run", archive: "" }, "set up Node"],
  [{ args: "run", sha256: "0".repeat(64) }, "does not have the checksum"],
  [{ args: "run", archive: "", sha256: "0".repeat(64) }, "no archive to check"],
  [{ args: "run", "working-directory": "missing" }, "names no directory"],
])("is broken with %j, whatever an earlier step has reported", async (inputs, message) => {
  await user.write("holdfast-report/report.md", "<h3>Holdfast PASSED</h3>");
  const { exitCode, outputs, summary } = await runAction(inputs);
  expect(summary).toContain(message);
  expect(summary).not.toContain("PASSED");
  expect(outputs["verdict"]).toBe("broken");
  expect(exitCode).toBeGreaterThan(0);
});
