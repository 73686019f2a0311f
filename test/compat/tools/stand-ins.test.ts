// Runs each command with Kafka's tool and with bin/kafka-tool, and compares their stdout and exit codes.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { checked } from "../../../src/client/checked.ts";
import { Deadline } from "../../../src/client/wait.ts";
import { clientFor } from "../../../src/cli/kafka-tools/tool.ts";
import { startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { killProcessesIn } from "../../support/child-processes.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { KafkaProcess } from "../../support/kafka-process.ts";
import { KafkaTools, type ToolName } from "../../support/kafka-tools.ts";
import { type ProgramResult, runProgram } from "../../support/programs.ts";

describe("on Apache Kafka, kafka-topics matches Kafka's tool", () => {
  let folder: string;
  let bootstrap: string;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "holdfast-stand-ins-"));
    // A topic with three partitions then takes two pages.
    const properties = { "max.request.partition.size.limit": 2 };
    ({ bootstrap } = await KafkaProcess.create({ folder, properties }));
    for (const name of ["orders", "orders-retry", "payments"]) {
      const command = `--create --topic ${name} --partitions 3 --config retention.ms=60000`;
      expect(await runStandIn(bootstrap, "kafka-topics", command.split(" "))).toMatchObject({
        exitCode: 0,
      });
    }
  });

  afterAll(async () => {
    await killProcessesIn(folder);
    await rm(folder, { recursive: true });
  });

  test.for([
    "--list",
    "--list --topic=ord.*s,payments ignored",
    "--list --topic absent",
    "--describe --topic orders",
    "--describe --topic absent",
    "--create --topic orders",
    "--create --topic orders --if-not-exists",
    "--create --topic new --replication-factor 2",
    "--create --topic new --partitions 0",
    "--create --topic new --config retention.ms",
    "--create --topic new --config unknown=1",
    "--delete --topic absent",
    "--delete",
    "--list --describe",
    "--list --partitions 1",
  ])("%s", async (command) => {
    await expectSame(bootstrap, "kafka-topics", command.split(" "));
  });

  test("--create and --delete", async () => {
    const createAndDelete = async (run: typeof runOriginal) => [
      await run(bootstrap, "kafka-topics", ["--create", "--topic", "short.lived"]),
      await run(bootstrap, "kafka-topics", ["--delete", "--topic", "short.*"]),
    ];
    // Kafka's tool can create the topic only if the stand-in has deleted it.
    expect(await createAndDelete(runStandIn)).toEqual(await createAndDelete(runOriginal));
  });
});

test("both tools match Kafka's when the first bootstrap server is dead", async () => {
  await using cluster = await startCluster({ nodes: 3, timeoutMs: START_TIMEOUT_MS });
  const bootstrap = cluster.bootstrapServers;
  const deadServer = cluster.brokers[0]!;
  const create = ["--create", "--topic", "orders", "--replica-assignment", "1,2,3"];
  await new KafkaTools({ bootstrap }).run("kafka-topics", create);
  await cluster.node(1).stop();
  await startReassignment(bootstrap, { partitionIndex: 1, replicas: [1] });
  // Holdfast lists a fenced broker for five more seconds, and both tools must get the same list.
  for (const server of cluster.brokers.slice(1)) {
    const listing = async () => (await runStandIn(server, "kafka-broker-api-versions", [])).stdout;
    await expect.poll(listing, { timeout: START_TIMEOUT_MS }).not.toContain(deadServer);
  }

  const description = await expectSame(bootstrap, "kafka-topics", [
    "--describe",
    "--topic",
    "orders",
  ]);
  expect(description.stdout).toMatch(/Leader: none.*\n.*Adding Replicas: 1/);
  expect(await expectSame(bootstrap, "kafka-broker-api-versions", [])).toMatchObject({
    exitCode: 0,
  });
  expect(await expectSame(deadServer, "kafka-broker-api-versions", [])).toMatchObject({
    exitCode: 1,
  });
});

async function startReassignment(
  bootstrap: string,
  partition: { partitionIndex: number; replicas: number[] },
) {
  const client = clientFor(bootstrap, START_TIMEOUT_MS);
  const request = { topics: [{ name: "orders", partitions: [partition] }] };
  await client
    .withOneBroker(new Deadline(new AbortController().signal), async ({ send }) =>
      checked(await send(APIS.alterPartitionReassignments, 0, request)),
    )
    .finally(() => client.close());
}

async function expectSame(bootstrap: string, tool: ToolName, args: string[]) {
  const original = await runOriginal(bootstrap, tool, args);
  expect(await runStandIn(bootstrap, tool, args)).toEqual(original);
  return original;
}

async function runOriginal(bootstrap: string, tool: ToolName, args: string[]) {
  return comparable(await new KafkaTools({ bootstrap }).result(tool, args));
}

async function runStandIn(bootstrap: string, tool: ToolName, args: string[]) {
  return comparable(
    await runProgram("bin/kafka-tool", [tool, ...args, "--bootstrap-server", bootstrap]),
  );
}

/** Sorts configs and brokers, which Kafka prints in hash order, and hides the usable versions, which vary by release. */
function comparable({ exitCode, stdout }: ProgramResult) {
  const brokers = stdout
    .replaceAll(/(?<=Configs: ).*/g, (configs) => configs.split(",").sort().join(","))
    .replaceAll(/(?<=usable: )\d+/g, "N")
    .split(/(?<=\n\)\n)/);
  return { exitCode, stdout: brokers.sort().join("") };
}
