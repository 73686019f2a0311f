import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl } from "../../support/browser.ts";
import { checkReconcilingGroup } from "../../support/console-checks.ts";
import { ConsoleClient } from "../../support/console-client.ts";
import { User } from "./user.ts";

// One three-node cluster, driven through the console in Chromium. The tests build on each other.

const HOSTILE = `<img src=//127.0.0.1:1 onerror=alert(1)></code><script>alert(2)</script>`;

/** Chromium logs each such response. It means that a broker was slow, and the page repeats the request. */
const SLOW_BROKER = /^console: Failed to load resource: .* status of 50[34] /;

let cluster: Cluster;

const client = () =>
  new Kafka({
    clientId: "shop",
    brokers: cluster.brokers,
    logLevel: logLevel.NOTHING,
    retry: { retries: 120, maxRetryTime: 1000 },
  });

/** Opens the console. The test fails if the page logs an error, or reloads. */
async function openConsole(colorScheme: "light" | "dark" = "light"): Promise<User> {
  const { page, problems } = await openUrl(cluster.controlUrl, { colorScheme });
  let reloadCount = 0;
  page.on("load", () => (reloadCount += 1));
  onTestFinished(() => {
    expect(problems.filter((text) => !SLOW_BROKER.test(text))).toEqual([]);
    expect(reloadCount).toBe(0);
  });
  return new User(page);
}

/** Writes one batch. The producer is idempotent, so a retry on a slow machine does not change any count. */
async function produce(topic: string, count: number): Promise<void> {
  const producer = client().producer({ idempotent: true });
  await producer.connect();
  const messages = Array.from({ length: count }, (_, index) => ({
    key: `key-${index}`,
    value: `record ${index}`,
    partition: 0,
  }));
  await producer.send({ topic, messages });
  await producer.disconnect();
}

describe.skipIf(!hasBrowser)("the console of a three-node cluster", () => {
  beforeAll(async () => {
    cluster = await startCluster({
      profile: "durable",
      nodes: 3,
      config: {
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 1,
        "group.initial.rebalance.delay.ms": 0,
        // The members of the KIP-848 group send no heartbeats.
        "group.consumer.session.timeout.ms": 3_600_000,
        "group.consumer.max.session.timeout.ms": 3_600_000,
        // Without writeback, a power loss takes every record that was not fsynced, however slow the test is.
        "holdfast.disk.page.cache.age.ms": 3_600_000,
      },
      topics: { clicks: { config: { "flush.messages": "9223372036854775807" } } },
      timeoutMs: 180_000,
    });
  });
  afterAll(() => cluster.close());

  test("creates, configures and explains a topic", async () => {
    const user = await openConsole();
    await user.sees(user.tile("Nodes online"), "3 of 3");
    await user.sees(user.rows("Controller quorum"), "Leader");
    await user.checksAccessibility();

    await user.visit("Topics");
    await user.submit("Create topic", {
      Name: "orders",
      Partitions: "2",
      Configs: "retention.ms=7200000",
    });
    await user.sees(user.rows("Partitions"), /orders-0 Healthy .* orders-1 Healthy/);
    await user.follow("Config");
    await user.sees(user.rows("Configs"), "retention.ms 7200000 Topic");
    await user.submit("Edit retention.ms", { Value: "9000000" });
    await user.sees(user.rows("Configs"), "retention.ms 9000000 Topic");

    await user.follow("Durability");
    await user.sees(user.page.locator(".notice"), "survives every fault");
    await user.press("acks=1");
    await user.sees(user.page.locator(".notice"), /can be lost .* acks=all/);
    await user.checksAccessibility();
  });

  test("produces, tails and filters records, and shows their data as text", async () => {
    const user = await openConsole("dark");
    await user.visit("Topics", "orders", "Records");
    await user.press("Tail");
    await user.sees(user.page.getByRole("main"), "Tailing · 0 records");
    await user.submit("Produce a record", {
      Key: "<b>key</b>",
      Partition: "0",
      Value: HOSTILE,
      Headers: "trace=<i>7</i>",
    });
    await user.sees(user.rows("Records"), `<b>key</b> ${HOSTILE} trace=<i>7</i>`);
    await produce("orders", 9);
    await user.sees(user.rows("Records").first(), /^0 9 .* key-8 record 8$/);

    await user.fill({ Header: "trace" });
    await user.press("Search");
    await user.sees(user.page.getByRole("main"), "1 record, newest first");
    await user.checksAccessibility();
    await user.press("0", user.rows("Records"));
    await user.sees(user.page.getByRole("dialog"), HOSTILE);
    expect(await user.page.getByRole("main").locator("img, script, b, i").count()).toBe(0);
  });

  test("shows a group's lag grow and shrink", async () => {
    const consumer = client().consumer({ groupId: "billing", maxWaitTimeInMs: 200 });
    onTestFinished(() => consumer.disconnect());
    let gate = Promise.resolve();
    let openGate = (): void => undefined;
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    await consumer.run({ eachBatch: () => gate });

    const user = await openConsole();
    await user.visit("Groups", "billing");
    await user.sees(user.rows("Members"), /shop .* orders \[0-1\]/);
    await user.sees(user.rows("Partitions"), "orders-0 shop 10 10 0");
    gate = new Promise((resolve) => (openGate = resolve));
    onTestFinished(() => openGate());
    await produce("orders", 40);
    await user.sees(user.tile("Lag"), /^40$/);
    openGate();
    await user.sees(user.tile("Lag"), /^0$/);
    await user.page.getByRole("img", { name: "Lag over time: now 0, max 40" }).waitFor();
    await user.checksAccessibility();
  });

  test("shows the epochs and target assignments of a KIP-848 group", async () => {
    await checkReconcilingGroup(new ConsoleClient(cluster.controlUrl));
    const user = await openConsole();
    await user.visit("Groups");
    await user.sees(user.rows("Groups"), /handover Reconciling handover consumer \d 2 /);
    await user.follow("handover");
    await user.sees(user.tile("Protocol"), "consumer");
    await user.sees(user.tile("Assignment epoch"), /^\d+$/);
    await user.sees(user.rows("Members"), /handover \[0-1\] handover \[0\] \d+ consumer/);
    await user.checksAccessibility();
  });

  test("lists a transaction while it is open", async () => {
    const producer = client().producer({
      transactionalId: "checkout",
      transactionTimeout: 600_000,
      idempotent: true,
      maxInFlightRequests: 1,
    });
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    const transaction = await producer.transaction();
    await transaction.send({ topic: "orders", messages: [{ value: "paid", partition: 1 }] });

    const user = await openConsole();
    await user.visit("Transactions");
    await user.sees(user.rows("Open transactions"), "checkout Ongoing orders [1]");
    await transaction.commit();
    await user.sees(user.page.getByRole("main"), "No transaction is open");
  });

  test("shows the ISR shrink when the leader is killed, and grow when it returns", async () => {
    const user = await openConsole("dark");
    await user.visit("Topics", "orders", "orders-0");
    await user.sees(user.tile("ISR"), "1, 2, 3");
    await user.sees(user.page.locator(".notice"), "would take no committed record");
    const { id } = await cluster.leaderOf("orders", 0);
    const others = [1, 2, 3].filter((each) => each !== id);

    await user.press(`Kill node ${id}`);
    await user.sees(user.tile("ISR"), new RegExp(`^${others.join(", ")}$`));
    await user.sees(user.tile("Leader"), new RegExp(`^Node [${others.join("")}]$`));
    await user.sees(user.page.getByRole("group", { name: `Node ${id}` }), "Not in the ISR Killed");
    await user.checksAccessibility();
    await user.press(`Start node ${id}`);
    await user.sees(user.tile("ISR"), "1, 2, 3");
  });

  test("predicts what a power loss takes, and the audit finds the same", async () => {
    await cluster.waitUntilHealthy({ timeoutMs: 180_000 });
    await produce("clicks", 25);
    const user = await openConsole();
    await user.visit("Topics", "clicks", "clicks-0");
    await user.sees(user.page.locator(".notice"), "all nodes can take 25 committed records");
    await user.sees(
      user.page.getByRole("group", { name: "Node 2" }),
      "Fsynced 0 High watermark 25 Log end 25 A power loss can take 25",
    );

    await user.visit("Faults");
    await user.press("Power off all nodes");
    const banner = user.page.getByRole("banner");
    await user.sees(banner.getByRole("alert"), "The controller quorum is lost");
    await user.sees(
      user.page.locator(".lanes"),
      /Node 1 .*power-off Node 2 .*power-off Node 3 .*power-off/,
    );
    await user.visit("Overview");
    await user.sees(user.tile("Nodes online"), "0 of 3");
    await user.sees(user.tile("Active controller"), "Unknown");
    await user.sees(user.tile("Offline"), "Unknown");
    await user.visit("Topics");
    await user.sees(user.rows("Topics"), /clicks Unknown/);
    await user.visit("Faults");
    await user.press("Restore the cluster");
    await user.sees(banner, /Live$/);
    await user.page.getByRole("button", { name: "Restore the cluster", disabled: false }).waitFor();

    await user.press("Run the audit");
    await user.sees(
      user.page.getByRole("region", { name: "Audit" }),
      /25 acknowledged records lost.* clicks-0\. 0-24 .* flush\.messages=1/,
    );
    await user.checksAccessibility();
  });

  test("deletes a topic with the keyboard alone", async () => {
    const user = await openConsole();
    const { keyboard } = user.page;
    const focused = user.page.locator(":focus");
    await user.sees(focused, "Overview");
    await user.page.getByRole("link", { name: "Topics" }).press("Enter");
    await user.sees(focused.and(user.page.locator("h1")), "Topics");
    await keyboard.type("/click");
    await user.sees(user.rows("Topics"), /^clicks (?!.*orders)/);
    // The checkbox, the table, the topic's link, and its button.
    for (let step = 0; step < 4; step += 1) await keyboard.press("Tab");
    await keyboard.press("Enter");
    await user.page.getByRole("dialog").waitFor();
    await keyboard.press("Escape");
    await user.sees(focused, /^Delete$/);
    await user.page.locator("dialog").waitFor({ state: "detached" });
    await keyboard.press("Enter");
    await user.page.getByRole("dialog").waitFor();
    await keyboard.type("clicks\n");
    await user.sees(user.page.getByRole("main"), "No topic matches the filter");
  });
});
