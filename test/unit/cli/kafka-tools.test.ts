// test/compat/tools/stand-ins.test.ts compares the output with that of Kafka's tools.
import { expect, test } from "vitest";
import { addressText } from "../../../src/base/address.ts";
import { runTool } from "../../../src/cli/kafka-tools/run-tool.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { FakeBroker } from "../client/fake-broker.ts";

test.for([
  ["kafka-acls.sh --list", /kafka-acls.sh.*Kafka's own image/],
  ["kafka-topics.sh --alter", /--alter.*Kafka's own image/],
  ["kafka-broker-api-versions --command-config a", /--command-config.*Kafka's own image/],
  ["kafka-topics --list", /--bootstrap-server must be specified/],
  ["kafka-topics --list --bootstrap-server kafka", /kafka. Use HOST:PORT/],
  ["kafka-topics --delete", /Missing required argument/],
] as const)("rejects %s", async ([command, message]) => {
  const { exitCode, stderr } = await run(command);
  expect(stderr).toMatch(message);
  expect(exitCode).toBe(1);
});

test("kafka-topics waits for a starting broker, and skips a dead one that is not fenced yet", async () => {
  const dead = await deadBroker();
  const starting = await FakeBroker.start();
  let attempts = 0;
  starting
    .on(APIS.metadata, ({ socket, respond }) => {
      attempts += 1;
      if (attempts === 1) socket.destroy();
      else respond(metadataOf(attempts === 2 ? [] : [dead, starting]));
    })
    .on(APIS.createTopics, ({ respond }) =>
      respond({ topics: [{ name: "orders", errorCode: 0, errorMessage: null, configs: [] }] }),
    );

  const result = await run(`kafka-topics --create --topic orders ${flagFor(dead, starting)}`);
  expect(result).toEqual({ exitCode: 0, stdout: "Created topic orders.\n", stderr: "" });
});

test("kafka-broker-api-versions fails after one attempt if no bootstrap server responds", async () => {
  const dead = await deadBroker();
  expect(await run(`kafka-broker-api-versions ${flagFor(dead)}`)).toMatchObject({
    exitCode: 1,
    stdout: "",
  });
  expect(dead.sockets).toHaveLength(1);
});

test("kafka-broker-api-versions reports another broker that is dead, and succeeds", async () => {
  const dead = await deadBroker();
  const live = await FakeBroker.start();
  live.on(APIS.metadata, ({ respond }) => respond(metadataOf([dead, live])));

  const { exitCode, stdout } = await run(`kafka-broker-api-versions ${flagFor(live)}`);
  expect(stdout).toMatch(/id: 0 .* -> ERROR: .*\n.*id: 1 .* -> \(\n\tProduce\(0\): UNSUPPORTED,/);
  expect(exitCode).toBe(0);
});

async function run(command: string) {
  const [name, ...args] = command.split(" ");
  let stdout = "";
  let stderr = "";
  const exitCode = await runTool(name!, args, {
    log: (line) => (stdout += `${line}\n`),
    error: (line) => (stderr += `${line}\n`),
  });
  return { exitCode, stdout, stderr };
}

async function deadBroker(): Promise<FakeBroker> {
  return (await FakeBroker.start()).on(APIS.apiVersions, ({ socket }) => socket.destroy());
}

function flagFor(...brokers: FakeBroker[]): string {
  return `--bootstrap-server ${brokers.map(({ address }) => addressText(address)).join(",")}`;
}

function metadataOf(brokers: FakeBroker[]) {
  return { brokers: brokers.map(({ address }, nodeId) => ({ nodeId, ...address })), topics: [] };
}
