import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { User } from "./user.ts";

// Every control of the Faults page, on a phone's screen and at an address without the token.

const TOKEN = "console-secret";

let cluster: Cluster;

async function openFaults(): Promise<User> {
  const { page, problems } = await openUrl(new URL(cluster.controlUrl).origin, {
    viewport: { width: 390, height: 844 },
  });
  const user = new User(page);
  // A header cannot carry typographic quotes, so the form must reject them and stay.
  await user.fill({ Token: `“${TOKEN}”` });
  await user.press("Connect");
  await user.fill({ Token: TOKEN });
  await user.press("Connect");
  await user.visit("Faults");
  // Chromium logs the responses that have asked for the token.
  onTestFinished(() =>
    expect(problems.filter((text) => !/403|ERR_CONNECTION|ERR_EMPTY|503/.test(text))).toEqual([]),
  );
  return user;
}

async function restore(user: User): Promise<void> {
  await user.press("Restore the cluster");
  await user.page.getByRole("button", { name: "Restore the cluster", disabled: false }).waitFor();
  expect(await user.page.getByRole("dialog").allInnerTexts()).toEqual([]);
}

describe.skipIf(!hasBrowser)("the Faults page", () => {
  beforeAll(async () => {
    cluster = await startCluster({
      profile: "durable",
      control: { token: TOKEN },
      config: { "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0 },
      topics: { orders: {} },
      timeoutMs: WAIT_MS,
    });
  });
  afterAll(() => cluster.close());

  test("pauses, resumes, stops, starts, restarts and wipes a node", async () => {
    const user = await openFaults();
    const node = user.page.getByRole("region", { name: "Nodes" }).getByRole("listitem").nth(2);
    const steps = { Pause: "Paused", Resume: "Running", Stop: "Stopped", Start: "Running" };
    for (const [button, state] of Object.entries(steps)) {
      await user.press(`${button} node 3`);
      await user.sees(node, `3 ${state}`);
    }
    await user.press("Restart node 2");
    await user.sees(user.page.locator(".lane").nth(1), "stop");
    await restore(user);
    await user.submit("Restart with configs", { Node: "3", Configs: "num.partitions=2" });
    await restore(user);
    await user.submit("Skew a clock", { Node: "3", "Offset (ms)": "1000" });
    await user.sees(user.page.locator(".lane").nth(2), "skew-clock");
    await user.submit("Wipe a disk", { Node: "3" });
    await user.sees(user.page.locator(".lane").nth(2), "wipe-disk");
    await restore(user);
    await user.press("Log of node 3");
    await user.sees(user.page.getByRole("dialog").locator("pre"), /\w/);
    await user.checksAccessibility();
  });

  test("partitions, delays and heals the network", async () => {
    const user = await openFaults();
    const active = user.page.getByRole("region", { name: "Active faults" });
    const heal = async () => {
      await user.press("Heal the network");
      await user.sees(active, "No fault is in force");
    };
    await user.submit("Partition the network", { Groups: "1 | 2", Direction: "left to right" });
    await user.sees(active, /Network: 1 → 2 blocked$/);
    await heal();
    await user.submit("Degrade a link", { From: "2", "Latency (ms)": "5" });
    await user.sees(active, "2 → 1 delayed by 5 ms, 2 → 3 delayed by 5 ms");
    await heal();
    await user.press("Isolate node 3");
    await user.sees(active, "3 → 1 blocked");
    await restore(user);
    await user.sees(active, "No fault is in force");
  });

  test("injects request faults and disk faults, and aims at a client", async () => {
    const user = await openFaults();
    const active = user.page.getByRole("region", { name: "Active faults" });
    const kafka = new Kafka({
      clientId: "shop",
      brokers: cluster.brokers,
      logLevel: logLevel.NOTHING,
    });
    const producer = kafka.producer();
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    const send = () => producer.send({ topic: "orders", messages: [{ value: "order" }] });

    await user.submit("Inject a request fault", {
      Action: "delay-response",
      "Delay (ms)": "1",
      Topic: "orders",
    });
    await send();
    await user.sees(active, /action=delay-response .* 1 hit/);
    await user.submit("Inject a disk fault", {
      Fault: "delay",
      "Delay (ms)": "1",
      Path: "orders-0/*.log",
    });
    await user.sees(active, /Disk of node 1: kind=delay ms=1 .*path=orders-0\/\*\.log/);
    await user.checksAccessibility();
    await user.press("Remove fault 1");
    await user.sees(active, /^(?!.*delay-response).*Disk/);
    await restore(user);

    const scenario = user.page.getByRole("region", { name: "Scenario" });
    await user.press("Run", scenario);
    await user.press("Cancel scenarios");
    await user.sees(scenario, "nothing was injected");
    await user.press("Run", scenario);
    await expect
      .poll(() => send().then(() => scenario.getByRole("listitem").count()), { timeout: WAIT_MS })
      .toBeGreaterThan(0);
    await user.press("Client requests");
    await user.sees(user.rows("Requests"), /Produce v\d+ shop orders \[0\]/);
  });

  test("moves leaders and coordinators, and rebalances a group", async () => {
    const user = await openFaults();
    const consumer = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).consumer({
      groupId: "billing",
    });
    onTestFinished(() => consumer.disconnect());
    await consumer.subscribe({ topic: "orders" });
    await consumer.run({ eachBatch: () => Promise.resolve() });

    const target = ((await cluster.leaderOf("orders", 0)).id % 3) + 1;
    await user.submit("Move a leader", { Topic: "orders", To: String(target) });
    expect((await cluster.leaderOf("orders", 0)).id).toBe(target);
    await user.submit("Rebalance a group", { Group: "billing" });
    await user.submit("Move a coordinator", { Id: "billing" });
    await user.submit("Advertise an address", { Address: cluster.brokers[0]! });
    await user.sees(user.page.locator(".lanes"), "rebalance");
    await user.sees(user.page.locator(".lanes"), "move-coordinator");
  });

  test("closes the cluster, and then shows that the server is gone", async () => {
    const user = await openFaults();
    await user.submit("Close the cluster");
    await user.sees(
      user.page.getByRole("banner").getByRole("alert"),
      /Connection lost.* does not respond/,
    );
    await user.checksAccessibility();
  });
});
