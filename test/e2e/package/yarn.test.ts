// The packed package under Yarn's default linker, Plug'n'Play, which creates no node_modules.
import { existsSync } from "node:fs";
import { copyFile, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { PackedProject } from "../../support/packed-package.ts";

const YARN = "@yarnpkg/cli-dist@4.19.0";

/** Uses each kind of process that the kit starts, and the codecs that are not bundled. */
const SCRIPT = `
import { startCluster } from "holdfast-kafka";
import kafkajs from "kafkajs";

const codecs = ["lz4", "zstd"];
const topics = Object.fromEntries(codecs.map((name) => [name, { config: { "compression.type": name } }]));
const cluster = await startCluster({ nodes: 1, topics });
const producer = new kafkajs.Kafka({ brokers: cluster.brokers, logLevel: 0 }).producer();
await producer.connect();
for (const topic of codecs) {
  await producer.send({ topic, messages: [{ value: topic }] });
  console.log("read", (await cluster.readTopic(topic))[0].value);
}
await producer.disconnect();
console.log("audit", (await cluster.audit()).verdict);
await cluster.close();
`;

/** An npm project that provides the tarball and Yarn. */
let tools: PackedProject;
/** The Yarn project. It is outside of `tools`, whose node_modules would stand in for Yarn's resolver. */
let directory: string;
let env: Record<string, string>;

function yarn(...args: string[]): Promise<string> {
  const program = join(tools.directory, "node_modules/.bin/yarn");
  return tools.outputOf(program, args, { folder: relative(tools.directory, directory), env });
}

beforeAll(async () => {
  tools = await PackedProject.install([YARN]);
  directory = await mkdtemp(join(tmpdir(), "holdfast yarn "));
  env = {
    YARN_NPM_REGISTRY_SERVER: (await tools.run("npm", ["config", "get", "registry"])).stdout.trim(),
    YARN_GLOBAL_FOLDER: join(tools.directory, "yarn"),
    YARN_ENABLE_TELEMETRY: "false",
  };
  await writeFile(join(directory, "package.json"), '{ "name": "app" }\n');
  await writeFile(join(directory, "yarn.lock"), "");
  await copyFile(tools.tarball, join(directory, "holdfast.tgz"));
  await yarn("add", "--dev", "holdfast-kafka@file:holdfast.tgz", "kafkajs@2");
  expect(existsSync(join(directory, ".pnp.cjs"))).toBe(true);
});

afterAll(async () => {
  await tools.remove();
  await rm(directory, { recursive: true, force: true });
});

test("a cluster stores compressed records, and passes its audit", async () => {
  await writeFile(join(directory, "cluster.mjs"), SCRIPT);
  expect(await yarn("node", "cluster.mjs")).toContain("read lz4\nread zstd\naudit passed\n");
});

test("holdfast cluster up starts a cluster", async () => {
  await yarn(
    "holdfast",
    "cluster",
    "up",
    "--detach",
    "--nodes=1",
    "--base-port=0",
    "--topic=orders",
  );
  onTestFinished(async () => {
    await yarn("holdfast", "cluster", "down");
  });
  expect(await yarn("holdfast", "cluster", "status")).toContain("orders");
});
