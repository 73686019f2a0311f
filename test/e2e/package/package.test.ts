import { cp, mkdir, mkdtemp, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { basename, join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { ConsoleClient, expectPages, startConsole } from "../../support/console-client.ts";
import { linksOf } from "../../support/markdown.ts";
import { matcherUsage } from "../../support/matcher-usage.ts";
import { PackedProject } from "../../support/packed-package.ts";
import { outputOf } from "../../support/programs.ts";

// The packed package, as a user gets it. All tests share one installation, which uses --engine-strict.

interface Manifest {
  readonly version: string;
  readonly private?: boolean;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly devDependencies: Readonly<Record<string, string>>;
}

let project: PackedProject;
/** The path of the installed package. */
let installed: string;

beforeAll(async () => {
  const examples = { vitest: "kill-tests", jest: "jest" };
  const runners = Object.entries(examples).map(async ([name, example]) => {
    const { devDependencies } = await readJson<Manifest>(`examples/${example}/package.json`);
    return `${name}@${devDependencies[name]}`;
  });
  project = await PackedProject.install(await Promise.all(runners));
  installed = join(project.directory, "node_modules/holdfast-kafka");
  await cp("test/e2e/package/fixtures", project.directory, { recursive: true });
});

afterAll(() => project.remove());

async function readJson<T>(path: string): Promise<T> {
  return JSON.parse(await readFile(path, "utf8")) as T;
}

/** Runs a test runner until it exits by itself, and checks that it has left no cluster behind. */
async function runTests(folder: string, command: string, args: string[]): Promise<string> {
  const temporary = await mkdtemp(join(project.directory, "tmp-"));
  const output = await project.outputOf(command, args, { folder, env: { TMPDIR: temporary } });
  expect((await readdir(temporary)).filter((name) => name.startsWith("holdfast"))).toEqual([]);
  expect(output).not.toMatch(/did not exit|prevents .* from exiting|close timed out/);
  return output;
}

describe("the tarball", () => {
  test("passes publint", async () => {
    await outputOf("npx", ["publint", "run", project.tarball, "--strict"]);
  });

  test("has correct types for every entry point", async () => {
    const options = ["--profile=node16", "--exclude-entrypoints", "test"];
    await outputOf("npx", ["attw", project.tarball, ...options]);
    await outputOf("npx", ["attw", project.tarball, "--profile=esm-only", "--entrypoints", "test"]);
  });

  test("is not built from bundles without their types", async () => {
    const checkout = await mkdtemp(join(project.directory, "only-bundled-"));
    await cp("dist/bundled-packages.json", join(checkout, "dist/bundled-packages.json"));
    const script = 'cd "$0" && node "$1"';
    await expect(
      outputOf("sh", ["-c", script, checkout, resolve("scripts/tarball.mjs")]),
    ).rejects.toThrow("dist is missing or has no type declarations; run `npm run build` first.");
  });

  test("is also built by npm 12, which skips the install scripts of dependencies", async () => {
    const folder = await mkdtemp(join(project.directory, "npm-12-"));
    const withNpm12 = ["--yes", "--package=npm@12.2.3", "--"];
    // With an empty CACHE, with-node.sh downloads Node again if it cannot use the installed one.
    const build = ["env", `CACHE=${folder}`, "npm", "run", "artifacts", "--", "npm"];
    await outputOf("npx", [...withNpm12, ...build, "--out", folder]);

    const { version } = await readJson<Manifest>("package.json");
    const filesOf = async (tarball: string) =>
      (await outputOf("tar", ["-tzf", tarball])).split("\n").toSorted();
    expect(await filesOf(join(folder, `holdfast-kafka-${version}.tgz`))).toEqual(
      await filesOf(project.tarball),
    );
  });

  test("depends only on the packages that are not bundled, and can be published", async () => {
    const manifest = await readJson<Manifest>(join(installed, "package.json"));
    expect(Object.keys(manifest.dependencies)).toEqual([
      "@node-rs/crc32",
      "crc-32",
      "lz4-napi",
      "uplot",
    ]);
    expect(manifest.private).toBeUndefined();
    expect((await readJson<Manifest>("package.json")).private).toBe(true);
  });

  test.each([
    ["the broker", "src/server/broker.ts"],
    ["the runner", "src/run/engine/run.ts"],
    ["fastify", "node_modules/fastify/fastify.js"],
    ["the Protobuf parser", ".*node_modules/protobufjs/src/parse.js"],
  ])("has one copy of %s", async (_, source) => {
    // esbuild starts the code of each source file with its path.
    const args = ["-rlx", ` *// ${source}`, join(installed, "dist")];
    expect((await outputOf("grep", args)).trim().split("\n")).toHaveLength(1);
  });

  test("takes less than 20 MB with its dependencies", async () => {
    // Vitest, an optional peer, is the user's own.
    const { dependencies } = await readJson<Manifest>(join(installed, "package.json"));
    const ofDependencies = Object.keys(dependencies).map(
      (name) => `[name="${name}"], [name="${name}"] *`,
    );
    const selector = ['[name="holdfast-kafka"]', ...ofDependencies].join(", ");
    const query = await outputOf("npm", ["query", "--prefix", project.directory, selector]);
    let sizeBytes = 0;
    for (const { path } of JSON.parse(query) as { path: string }[])
      for (const name of await readdir(path, { recursive: true })) {
        const stats = await stat(join(path, name));
        if (stats.isFile()) sizeBytes += stats.size;
      }
    expect(sizeBytes).toBeGreaterThan(10e6);
    expect(sizeBytes).toBeLessThan(20e6);
  });

  test("has no source maps, which are a download of their own", async () => {
    const files = await readdir(join(installed, "dist"), { recursive: true });
    expect(files.filter((name) => name.endsWith(".map"))).toEqual([]);
  });

  test("has the licenses of the bundled packages", async () => {
    const notices = await readFile(join(installed, "dist/bin/THIRD-PARTY-NOTICES.txt"), "utf8");
    const licensed = notices.split(/^-{80}$/m).filter((notice) => notice.includes("Copyright"));
    expect(licensed.map((notice) => notice.trim().split(" ")[0])).toEqual(
      expect.arrayContaining(["fastify", "pino", "zod", "commander"]),
    );
  });

  test("has no link to a file or heading that it lacks, apart from studies and sources", async () => {
    const files = await readdir(installed, { recursive: true });
    const pages = files.filter((name) => name.endsWith(".md") && !name.includes("node_modules"));
    const links = linksOf(pages.map((name) => join(installed, name)));
    expect(links.length).toBeGreaterThan(20);
    // The READMEs link to the studies, and the architecture page to the sources, for readers of the repository.
    // test/unit/docs.test.ts checks those links.
    const inRepositoryOnly = /(^|\/)studies\/|^\.\.\/\.\.\/src\//;
    const broken = links.filter(({ link, isBroken }) => isBroken && !inRepositoryOnly.test(link));
    expect(broken).toEqual([]);
  });

  test("has a current API reference", async () => {
    await outputOf("node", ["scripts/api-reference.mjs", "--check"]);
  });
});

describe("the library", () => {
  test("import and require share one implementation, and load no broker or other package", async () => {
    const script = `
      const required = require("holdfast-kafka");
      import("holdfast-kafka").then((imported) => console.log(JSON.stringify({
        differing: Object.keys(required).filter((name) => required[name] !== imported[name]),
        loaded: Object.keys(require.cache),
      })));`;
    const output = await project.outputOf("node", ["--eval", script]);
    expect(JSON.parse(output)).toEqual({
      differing: [],
      loaded: [expect.stringMatching(/holdfast-kafka\/dist\/lib\/index\.cjs$/)],
    });
  });

  test("a TypeScript program compiles and runs as an ES module and as CommonJS", async () => {
    const source = `
      import { ClusterError, createBroker, startCluster, type Cluster } from "holdfast-kafka";
      import { Kafka } from "kafkajs";

      export async function usesTypes(cluster: Cluster): Promise<number> {
        // @ts-expect-error: the types are not \`any\`.
        await cluster.injectRequestFault({ action: "explode" });
        new Kafka(cluster.clientConfig("kafkajs"));
        await using own = await startCluster({ topics: { orders: { partitions: 3 } } });
        return (await own.leaderOf("orders", 0)).pid;
      }

      async function main(): Promise<void> {
        await using broker = await createBroker();
        console.log(broker.brokers.length, new ClusterError("CLOSED", "").code);
      }
      void main();`;
    const folder = "typescript";
    const files = ["main.mts", "main.cts"];
    await mkdir(join(project.directory, folder));
    for (const file of files) await writeFile(join(project.directory, folder, file), source);
    const options = "--strict --module node16 --target es2022 --lib es2022 --types node".split(" ");
    const typeRoots = ["--typeRoots", resolve("node_modules/@types")];
    await project.outputOf(resolve("node_modules/.bin/tsc"), [...options, ...typeRoots, ...files], {
      folder,
    });
    for (const file of ["main.mjs", "main.cjs"]) {
      expect(await project.outputOf("node", [file], { folder })).toBe("1 CLOSED\n");
    }
  });

  test.each([
    ["module", 'import { ClusterError, run } from "holdfast-kafka";'],
    ["commonjs", 'const { ClusterError, run } = require("holdfast-kafka");'],
  ])("run() works from a %s, with a fault and saved reports", async (type, header) => {
    await cp("test/e2e/run/sample-producer.mjs", join(installed, "examples/producer.mjs"));
    const command = ["node", join(installed, "examples/producer.mjs"), "--count", "1"];
    const options = { command, nodes: 1, faults: ["lost-ack"], report: `report-${type}` };
    const script = `${header}
      Promise.all([run(${JSON.stringify(options)}), run({}).catch((error) => error)]).then(([report, error]) =>
        console.log(report.ok, report.run.scenarios[0].name, error instanceof ClusterError));`;
    const output = await project.outputOf("node", [`--input-type=${type}`, "--eval", script]);
    expect(output).toBe("true lost-ack true\n");
    const audit = await project.outputOf("npx", [
      "--no",
      "holdfast-kafka",
      "audit",
      "--from",
      options.report,
    ]);
    expect(audit).toContain("1 acknowledged");
  });

  test.each([
    ["vitest", "matcher.mts"],
    ["@jest/globals", "matcher.cts"],
  ])("toHaveNoDataLoss has types in %s", async (runner, file) => {
    await writeFile(join(project.directory, file), matcherUsage(runner));
    const options = "--strict --module node16 --noEmit --skipLibCheck".split(" ");
    await project.outputOf(resolve("node_modules/.bin/tsc"), [...options, file]);
  });

  test.each([
    ["vitest", ["run"], /Tests +6 passed \(6\)/],
    ["jest", [], /Tests: +6 passed, 6 total/],
  ])(
    "works in %s: timers, shared cluster, matcher, observer, broker",
    async (runner, args, passed) => {
      expect(await runTests("runners", "npx", ["--no", runner, ...args])).toMatch(passed);
    },
  );
});

describe("the examples", () => {
  test("the README's kill test passes without another file, and without kafkajs's errors", async () => {
    const folder = await mkdtemp(join(project.directory, "readme-"));
    const file = "kill-leader.test.js";
    await cp(join(installed, "examples/kill-tests", file), join(folder, file));
    const output = await runTests(basename(folder), "npx", ["--no", "vitest", "run"]);
    expect(output).toMatch(/Tests +1 passed/);
    expect(output).not.toContain('"logger":"kafkajs"');
  });

  test("the guide's test for node:test passes", async () => {
    const folder = await project.copyExample("kill-tests");
    expect(await runTests(folder, "node", ["--test", "node-runner.js"])).toMatch(/pass 1\n/);
  });

  test("the README's kill test explains the lost orders with acks=1", async () => {
    const folder = await project.copyExample("kill-tests");
    await project.edit(`${folder}/kill-leader.test.js`, {
      "acks: -1": "acks: 1",
      "idempotent: true": "idempotent: false",
    });
    const { stderr } = await project.run("npm", ["test", "kill-leader"], { folder });
    expect(stderr).toMatch(
      /\d+ were last seen in a Produce request to topic orders, such as:\n( +[\da-f-]{36}\n){3}.*Cause: With acks=1.*Fix: Set acks=-1/s,
    );
  });

  test.each([
    ["jest", /Tests: +1 passed, 1 total/],
    ["exactly-once", /pass 1\n/],
    ["security", /pass 1\n/],
  ])("%s passes", async (name, passed) => {
    expect(await runTests(await project.copyExample(name), "npm", ["test"])).toMatch(passed);
  });

  test.each([
    ["orders.mjs", ["--orders", "20"], '{"sent":20,"handled":20}'],
    ["acks.mjs", ["--seconds", "1"], / [1-9]\d* found, 0 missing/],
  ])("%s runs from the installed package", async (name, args, expected) => {
    const config = { "group.initial.rebalance.delay.ms": 0 };
    const cluster = await startCluster({ nodes: 1, config });
    try {
      const command = [join(installed, "examples", name), "--bootstrap", cluster.bootstrapServers];
      expect(await project.outputOf("node", [...command, ...args])).toMatch(expected);
    } finally {
      await cluster.close();
    }
  });
});

describe("npx holdfast-kafka", () => {
  test("prints the version", async () => {
    const { version } = await readJson<Manifest>("package.json");
    expect(await project.outputOf("npx", ["--no", "--", "holdfast-kafka", "--version"])).toContain(
      version,
    );
  });

  test("writes an HTML report that contains uPlot and its license", async () => {
    const cluster = await startCluster({ nodes: 1 });
    try {
      const args = ["holdfast-kafka", "audit", "--url", cluster.controlUrl, "--report", "audit"];
      // No client has used the cluster, so the audit is inconclusive.
      expect(await project.run("npx", ["--no", "--", ...args])).toMatchObject({ exitCode: 4 });
    } finally {
      await cluster.close();
    }
    const page = await readFile(join(project.directory, "audit/report.html"), "utf8");
    expect(page).toMatch(/Leon Sorokin[^]*var uPlot=/);
  });

  test("serves the console, for a test cluster and for any other", async () => {
    const { startCluster: startPacked } = createRequire(join(project.directory, "index.js"))(
      "holdfast-kafka",
    ) as { startCluster: typeof startCluster };
    const cluster = await startPacked({ nodes: 1, topics: { orders: {} } });
    onTestFinished(() => cluster.close());
    const program = join(installed, "bin/holdfast");
    const { api } = await startConsole(cluster.bootstrapServers, { program });
    for (const each of [api, new ConsoleClient(cluster.controlUrl)]) {
      await expectPages(each.url);
      await each.until("topics", {}, ({ items }) => items[0]?.name === "orders");
    }
  });

  const LAB = "lab --cell acks=all,min-isr=2,flush=never/leader-crash --seeds 1";

  test("runs a cell of the lab", async () => {
    const args = ["--no", "--", "holdfast-kafka", ...LAB.split(" ")];
    expect(await project.outputOf("npx", args)).toContain("as expected");
  });

  test("finishes a cell whose output pipe is closed early", async () => {
    const script = `npx --loglevel=error --no -- holdfast-kafka ${LAB} | true; echo \${PIPESTATUS[0]}`;
    const output = await project.outputOf("bash", ["-c", script]);
    // A cell that takes 10 seconds also reports its progress.
    expect(output.replace(/^0 of 1 run done .*$/gm, "").trim()).toBe("0");
  });
});
