import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { holdfast, textWith } from "../../support/cli.ts";
import { write } from "../../support/cluster-process.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";

// These tests check what each command passes to its operation, and what it prints. The other files
// in this folder check the operations' effects.

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({
    profile: "durable",
    config: { "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0 },
    topics: { orders: {} },
  });
});
afterAll(() => cluster.close());

const attempt = (line: string) => holdfast(`cluster ${line} --url ${cluster.controlUrl}`);

/** Runs a command that must succeed, and returns its output with single spaces between columns. */
async function run(line: string): Promise<string> {
  const { code, stdout, stderr } = await attempt(line);
  expect(code, stderr).toBe(0);
  return stdout.replaceAll(/ +/g, " ");
}

describe("holdfast cluster", () => {
  test("status shows the nodes and partitions, and summarizes a large topic", async () => {
    await run("create-topic wide --partitions 13 --replication-factor 2 --config flush.ms=5");
    await write(kafkaClient(...cluster.brokers), "orders", ["1"]);
    const text = await run("status");
    const { id, pid, address, adminUrl } = await cluster.controller();
    expect(text).toContain(`${id} running, active controller ${pid} ${address} ${adminUrl}`);
    expect(text).toMatch(/^orders\/0 \d \d,\d,\d - 1 0 bytes$/m);
    expect(text).toMatch(/^wide: 13 partitions, 0 offline, 0 under-replicated/m);
    expect(text).toMatch(/The cluster is healthy$/);
    expect(JSON.parse(await run("status --json"))).toMatchObject({ controller: id, problems: [] });
  });

  test("read-topic prints a line of JSON for each record", async () => {
    await run("create-topic letters");
    await write(kafkaClient(...cluster.brokers), "letters", ["a", "b"]);
    const lines = (await run("read-topic letters --encoding base64")).split("\n");
    expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([
      { offset: 0, value: "YQ==" },
      { offset: 1, value: "Yg==" },
    ]);
  });

  test("partition-network, isolate, degrade and heal", async () => {
    expect(await run("partition-network 1 2,3 --one-way")).toBe(
      "LINK TRAFFIC\n1 -> 2 blocked\n1 -> 3 blocked",
    );
    expect(await run("degrade 2 3 --latency-ms 5")).toContain("2 -> 3 delayed by 5 ms");
    expect(await run("isolate 1")).toContain("3 -> 1 blocked");
    expect(await run("heal")).toBe("All nodes can reach each other");
    expect((await cluster.status()).links).toEqual([]);
    await cluster.waitUntilHealthy();
  });

  test("inject-request-fault, wait-for-hit, requests, faults and remove-fault", async () => {
    const rule = "--error NOT_ENOUGH_REPLICAS --api Produce --topic orders --partition 0 --times 1";
    const { id } = JSON.parse(await run(`inject-request-fault error ${rule} --json`)) as {
      id: number;
    };
    await write(kafkaClient(...cluster.brokers), "orders", ["retried"]);
    expect(await run(`wait-for-hit ${id}`)).toContain(`${id} request 1 action=error`);
    expect(await run(`requests --fault ${id}`)).toMatch(
      /FAULT\n\S+ \d \S+ Produce v\d+ orders\/0 NOT_ENOUGH_REPLICAS \d+ \(error\)$/,
    );
    await run(`remove-fault ${id}`);
    await run("inject-disk-fault 2 delay --ms 1 --operation read,writev --path none/*.log");
    expect(await run("faults")).toMatch(
      /RULE\n\d+ disk 0 node=2 kind=delay ms=1 operation=read,writev path=none\/\*\.log$/,
    );
  });

  test("move-leader, move-coordinator and rebalance", async () => {
    const to = ((await cluster.leaderOf("orders")).id % 3) + 1;
    expect(await run(`move-leader orders 0 --to ${to}`)).toBe(`node ${to}: leader of orders/0`);
    const moved = await run("move-coordinator g");
    expect(moved).toBe(
      `node ${(await cluster.coordinatorOf({ group: "g" })).id}: coordinator of group g`,
    );
    expect(await run(`move-coordinator --transactional-id t --to ${to}`)).toBe(
      `node ${to}: coordinator of transactional id t`,
    );
    expect(await run(`move-leader orders 0 --to transaction-coordinator:t`)).toContain(
      `node ${to}:`,
    );

    const consumer = kafkaClient(...cluster.brokers).consumer({
      groupId: "g",
      heartbeatInterval: 100,
      maxWaitTimeInMs: 100,
    });
    let joinCount = 0;
    consumer.on(consumer.events.GROUP_JOIN, () => (joinCount += 1));
    await consumer.subscribe({ topic: "orders" });
    await consumer.run({ eachMessage: () => Promise.resolve() });
    await run("rebalance g");
    await until(() => joinCount > 1, "the consumer has rejoined");
    await consumer.disconnect();
  });

  test("the node commands, with selectors", async () => {
    const { id } = await cluster.leaderOf("orders");
    expect(await run("pause leader:orders/0")).toBe(`node ${id}: paused`);
    expect(await run(`resume ${id}`)).toBe(`node ${id}: running`);
    expect(await run("skew-clock 1 --ms -500")).toBe("node 1: running, clock 500 ms behind");
    expect(await run("stop 2")).toBe("node 2: stopped");
    expect(await attempt("wait-until-healthy --timeout-ms 1")).toMatchObject({
      code: 1,
      stderr: textWith(/node 2/i),
    });
    expect(await run("wipe-disk 2")).toMatch(/^node 2: \S+, disk wiped$/);
    expect(await run("start 2 --no-wait --config ssl.keystore.type=PEM")).toBe("node 2: starting");
    await run("wait-until-healthy");
    expect(await run("logs 2")).toContain("ssl.keystore.type");
    const address = cluster.node(3).address.replace("127.0.0.1", "localhost");
    expect(await run(`advertise 3=${address}`)).toBe(`node 3: ${address}`);
    await run("wait-until-healthy");
  });

  test.each([
    ["kill 7", 1, "NOT_FOUND", "1, 2, 3"],
    ["kill leader", 2, "INVALID_ARGUMENT", "leader:TOPIC/PARTITION"],
    ["inject-request-fault explode", 2, "INVALID_ARGUMENT", "drop-response"],
    ["kill", 2, "INVALID_ARGUMENT", "missing required argument"],
  ])("%s is an error, also with --json", async (line, exitCode, code, cause) => {
    const message = textWith(cause);
    const [plain, json] = await Promise.all([attempt(line), attempt(`${line} --json`)]);
    expect(plain).toEqual({ code: exitCode, stdout: "", stderr: message });
    expect(json).toMatchObject({ code: exitCode, stderr: "" });
    expect(JSON.parse(json.stdout)).toEqual({ error: { code, message } });
  });
});

describe("holdfast doctor", () => {
  test("passes a healthy cluster, and finds a broker that advertises another's address", async () => {
    const doctor = () => holdfast(`doctor --bootstrap-server ${cluster.node(1).address}`);
    const healthy = await doctor();
    expect(healthy.code).toBe(0);
    expect(healthy.stdout.match(/^ok +broker (\d) +\S+ +Reaches broker \1$/gm)).toHaveLength(3);

    await cluster.advertise({ 3: cluster.node(2).address });
    expect(await doctor()).toMatchObject({
      code: 1,
      stdout: textWith(
        /Reaches broker 2 instead of broker 3\n[^]*Set advertised.listeners on broker 3/,
      ),
    });
  });

  test("recognizes a node's admin and controller ports", async () => {
    const { adminUrl, controllerAddress } = cluster.node(1);
    const { stdout } = await holdfast(
      `doctor --json --bootstrap-server ${adminUrl},${controllerAddress}`,
    );
    expect(JSON.parse(stdout)).toMatchObject({
      ok: false,
      checks: [{ message: textWith("Speaks HTTP") }, { message: textWith("controller listener") }],
    });
  });
});
