import { existsSync } from "node:fs";
import { cp, mkdtemp, readdir, readFile, writeFile } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { PackedProject } from "../../support/packed-package.ts";

// holdfast-kafka/test, from the packed package.

const STRICT_PROJECT = {
  "package.json": '{ "type": "module" }',
  "tsconfig.json": JSON.stringify({
    compilerOptions: {
      strict: true,
      exactOptionalPropertyTypes: true,
      module: "nodenext",
      noEmit: true,
      skipLibCheck: true,
      types: ["node"],
      typeRoots: [resolve("node_modules/@types")],
    },
  }),
  "vitest.config.ts": `
    import { defineConfig } from "vitest/config";
    export default defineConfig({ test: { provide: { clusterOptions: { nodes: 1 } } } });
    // @ts-expect-error: there is no such profile.
    defineConfig({ test: { provide: { clusterOptions: { profile: "fast" } } } });`,
  "orders.test.ts": `
    import { expect, test } from "holdfast-kafka/test";
    import { Kafka } from "kafkajs";

    // @ts-expect-error: the option is named topics.
    test.override({ clusterOptions: { topic: "orders" } });
    test.override({ clusterOptions: { topics: { orders: {} } } });

    test.concurrent.for([1, 2])("stores %i", { timeout: 120_000 }, async (count, { cluster }) => {
      const producer = new Kafka({ brokers: cluster.brokers, logLevel: 0 }).producer();
      await producer.connect();
      const send = (value: string) => producer.send({ topic: "orders", messages: [{ value }] });
      await using traffic = cluster.keepSending("orders", send);
      await traffic.waitForAcks(count);
      await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
      // @ts-expect-error: a cluster has no such property.
      expect(cluster.broker).toBeUndefined();
    });`,
};

interface TestResult {
  readonly title: string;
  readonly status: string;
  readonly failureMessages: readonly string[];
}

let project: PackedProject;

beforeAll(async () => {
  const manifest = await readFile("examples/kill-tests/package.json", "utf8");
  const { devDependencies } = JSON.parse(manifest) as { devDependencies: { vitest: string } };
  project = await PackedProject.install([`vitest@${devDependencies.vitest}`]);
  await cp("test/e2e/package/fixtures/fixture", join(project.directory, "javascript"), {
    recursive: true,
  });
});

afterAll(() => project.remove());

/** Runs Vitest, and returns its output, its results by title, and the folders that Holdfast has left. */
async function runVitest(folder: string, file: string) {
  const temporary = await mkdtemp(join(project.directory, "tmp-"));
  const json = join(temporary, "results.json");
  const args = ["--no", "--", "vitest", "run", file, "--reporter=default", "--reporter=json"];
  const options = { folder, env: { TMPDIR: temporary } };
  const output = await project.run("npx", [...args, `--outputFile=${json}`], options);
  const { testResults } = JSON.parse(await readFile(json, "utf8")) as {
    testResults: [{ assertionResults: TestResult[] }];
  };
  const tests = Object.fromEntries(
    testResults[0].assertionResults.map((each) => [each.title, each]),
  );
  const left = (await readdir(temporary)).filter((name) => name.startsWith("holdfast"));
  return { ...output, tests, left };
}

test("gives each test its own cluster, with the options of its suite, its file and the config", async () => {
  const { stdout, stderr, left } = await runVitest("javascript", "passing");
  expect({ stderr, left }).toEqual({ stderr: "", left: [] });
  expect(stdout).toMatch(/Tests +6 passed \(6\)/);
});

describe("a test that fails", () => {
  let result: Awaited<ReturnType<typeof runVitest>>;
  const printedFor = (title: string) =>
    result.stderr.split(" FAIL ").find((part) => part.includes(`> ${title}\n`))!;

  beforeAll(async () => {
    result = await runVitest("javascript", "failing");
  });

  test("shows the leaders, the ISRs and the faults", () => {
    const printed = printedFor("fails under faults");
    expect(printed).toContain("to have a length of 4 but got 3");
    expect(printed).toMatch(/^orders\/0 +2 +2,3,1 /m);
    expect(printed).toMatch(/^1 -> 2 +delayed by 5 ms$/m);
    expect(printed).toMatch(/request +0 +action=blackhole api=Produce/);
  });

  test("says where the logs of its nodes are", async () => {
    const [, folder] = /The nodes' logs are in (.+)/.exec(printedFor("fails under faults"))!;
    expect(await readdir(folder!)).toEqual(["node-1.log", "node-2.log", "node-3.log"]);
    expect(await readFile(join(folder!, "node-3.log"), "utf8")).toContain("Server started");
  });

  test("still has its cluster in onTestFailed and in aroundEach", () => {
    expect(result.stdout).toContain("The hook sees 1 fault");
    expect(result.stdout).toContain("aroundEach sees 1 node");
  });

  test("also shows its cluster after a timeout", () => {
    expect(printedFor("times out")).toMatch(/Test timed out in 100ms.*^orders\/0 +1 /ms);
  });

  test("leaves only those logs, also if it times out during the start", () => {
    expect(printedFor("times out during the start")).toContain("Test timed out in 1ms");
    expect(result.left.filter((name) => !name.startsWith("holdfast-logs-"))).toEqual([]);
    expect(result.stderr).not.toContain("Unhandled");
  });

  test("is the concurrent test that has not awaited its matcher, and no other", () => {
    for (const subject of ["cluster", "traffic"]) {
      expect(result.tests[`lacks await: ${subject}`]!.failureMessages).toEqual([
        expect.stringContaining("The test has ended before toHaveNoDataLoss() had its result"),
      ]);
    }
    expect(result.tests["passes beside them"]!.status).toBe("passed");
  });
});

test("compiles and runs in a project with strict TypeScript", async () => {
  const folder = await mkdtemp(join(project.directory, "strict-"));
  for (const [name, text] of Object.entries(STRICT_PROJECT))
    await writeFile(join(folder, name), text);
  const name = basename(folder);
  await project.outputOf(resolve("node_modules/.bin/tsc"), [], { folder: name });
  expect((await runVitest(name, "orders")).stdout).toMatch(/Tests +2 passed \(2\)/);
});

test("the package does not install Vitest, and its other entry points load without it", async () => {
  const bare = await PackedProject.install();
  onTestFinished(() => bare.remove());
  expect(existsSync(join(bare.directory, "node_modules/vitest"))).toBe(false);
  const script = `for (const entry of ["", "/matchers", "/vitest", "/jest"]) await import("holdfast-kafka" + entry);`;
  expect(await bare.outputOf("node", ["--input-type=module", "--eval", script])).toBe("");
});
