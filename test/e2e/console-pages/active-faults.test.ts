import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { User } from "./user.ts";

// The Faults page shows what is in force, also after a change of page or a reload.

const NO_FAULT = /No fault is in force\.$/;

let cluster: Cluster;

async function openFaults(region: string) {
  const { page } = await openUrl(cluster.controlUrl);
  const user = new User(page);
  await user.visit("Faults");
  return { user, card: page.getByRole("region", { name: region }) };
}

async function send(topic: string): Promise<void> {
  const producer = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).producer();
  onTestFinished(() => producer.disconnect());
  await producer.connect();
  await producer.send({ topic, messages: [{ value: "order" }] });
}

describe.skipIf(!hasBrowser)("the state of the Faults page", () => {
  beforeAll(async () => {
    cluster = await startCluster({
      profile: "durable",
      config: { "offsets.topic.num.partitions": 1 },
      topics: { orders: {}, invoices: {} },
      timeoutMs: WAIT_MS,
    });
  });
  afterAll(() => cluster.close());

  test("an audit covers the given topics, outlasts the page, and is no longer green after a fault", async () => {
    const { user, card } = await openFaults("Audit");
    for (const topic of ["orders", "invoices", "invoices"]) await send(topic);
    await user.fill({ Topics: "invoices" }, card);
    await user.press("Run the audit");
    await user.sees(card.locator(".notice.good"), /^PASSED.* Audit of invoices at .*, \d+ s ago/);
    await user.sees(user.tile("Records acknowledged"), /^2$/);

    await user.visit("Topics");
    await cluster.moveLeader("orders", 0);
    await user.visit("Faults");
    await user.sees(card.locator(".notice.neutral"), /^PASSED.* A fault has been in force since/);
    expect(await card.getByLabel("Topics").inputValue()).toBe("invoices");
    await user.checksAccessibility();
  });

  test("a scenario can be cancelled after a change of page, and has its result after a reload", async () => {
    const { user, card } = await openFaults("Scenario");
    await user.fill({ Name: "lost-ack", Topic: "orders" }, card);
    await user.press("Run", card);
    await user.visit("Topics");
    await user.visit("Faults");
    await user.sees(card, "lost-ack, orders In progress");
    await user.press("Cancel scenarios");
    await user.sees(card, "nothing was injected");

    await user.fill({ Topic: "orders" }, card);
    await user.press("Run", card);
    await user.sees(card, "In progress");
    await user.page.reload();
    await user.sees(card, "In progress");
    await send("orders");
    await user.sees(card, /lost-ack, orders Node \d took a write to orders-0/);
    await user.checksAccessibility();
  });

  test("the timeout that a remedy names has a field", async () => {
    const { user, card } = await openFaults("Scenario");
    await user.fill({ Name: "lost-ack", "Timeout (ms)": "1" }, card);
    await user.press("Run", card);
    await user.sees(card.getByRole("alert"), /It waited 1 ms .* raise the timeout\.$/);
  });

  test("a request fault or disk fault is listed until it is spent", async () => {
    const { user, card } = await openFaults("Active faults");
    const fields = { "Delay (ms)": "1", Times: "1" };
    await user.submit("Inject a request fault", { Action: "delay-response", ...fields });
    await user.submit("Inject a disk fault", { Fault: "delay", Path: "orders-0/*.log", ...fields });
    await user.sees(card, /delay-response.*Disk of node 1/);
    await send("orders");
    await user.sees(card, NO_FAULT);
    expect((await cluster.status()).faults).toEqual([]);
  });

  test("a disk fault has only operations that it can hit", async () => {
    const { user } = await openFaults("Active faults");
    await user.press("Inject a disk fault");
    const operation = user.page.getByLabel("Operation");
    await user.fill({ Operation: "datasync", Fault: "shortWrite" });
    await user.sees(operation.locator("option"), /^any writev$/);
    expect(await operation.inputValue()).toBe("any");
    await user.fill({ Fault: "flipBit" });
    await user.sees(operation.locator("option"), /^any read writev$/);
    await expect(
      cluster.node(1).injectDiskFault({ fault: { kind: "shortWrite" }, operation: "open" }),
    ).rejects.toThrow('operation is "open", must be writev for shortWrite');
  });

  test("a skewed clock can be undone in the list", async () => {
    const { user, card } = await openFaults("Active faults");
    await cluster.node(1).skewClock(1000);
    await user.press("Undo The clock of node 1 was skewed by 1000 ms.", card);
    await user.sees(card, NO_FAULT);
  });

  test.for([
    ["faults", "Undo Node 3 is paused."],
    ["", "Resume node 3"],
    ["topics/orders/partitions/0", "Resume node 3"],
  ] as const)("a paused node can be resumed at #/%s", async ([link, button]) => {
    const user = new User((await openUrl(`${cluster.controlUrl}#/${link}`)).page);
    const main = user.page.getByRole("main");
    await cluster.node(3).pause();
    await user.sees(main, "Paused");
    await user.press(button, main);
    await cluster.waitUntilHealthy({ timeoutMs: WAIT_MS });
  });

  test("a kill stays in the timeline after a power loss", async () => {
    const { user } = await openFaults("Timeline");
    const bar = (title: string) => user.page.getByTitle(new RegExp(`^Node 3 ${title} at`));
    await user.press("Kill node 3");
    await bar("was killed").waitFor({ state: "attached" });
    await user.press("Power off node 3");
    await bar("lost power").waitFor({ state: "attached" });
    expect(await bar("was killed").count()).toBe(1);
    await user.press("Undo Node 3 is powered off.");
    await cluster.waitUntilHealthy({ timeoutMs: WAIT_MS });
  });

  test("faults on nodes are listed, and Restore ends them all", async () => {
    const { user, card } = await openFaults("Active faults");
    const { brokers } = cluster;
    const address = brokers[1]!.replace("127.0.0.1", "localhost");
    await user.submit("Advertise an address", { Node: "2", Address: address });
    await user.submit("Skew a clock", { Node: "1", "Offset (ms)": "1000" });
    await user.press("Isolate node 3");
    const nodes = user.page.getByRole("region", { name: "Nodes" }).getByRole("listitem");
    await user.sees(nodes.nth(2), "Isolated");
    await user.sees(nodes.nth(0), "Partitioned from 3");
    await user.press("Kill node 1");
    await user.press("Pause node 3");
    await user.sees(
      card,
      "The clock of node 1 was skewed by 1000 ms. Undo Node 1 was killed. Undo Node 3 is paused. Undo " +
        `Node 2 advertises ${address} instead of ${brokers[1]}`,
    );

    await user.press("Restore the cluster");
    await user.page.getByRole("button", { name: "Restore the cluster", disabled: false }).waitFor();
    await user.sees(card, NO_FAULT);
    const status = await cluster.status();
    expect(status).toMatchObject({ links: [], problems: [] });
    expect(status.nodes.map(({ advertisedAddress }) => advertisedAddress)).toEqual(brokers);
  });
});
