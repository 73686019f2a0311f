import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { ConsoleClient } from "../../support/console-client.ts";
import { User } from "./user.ts";

let cluster: Cluster;
let api: ConsoleClient;

async function open(link = "faults", width = 1280) {
  const { page } = await openUrl(`${cluster.controlUrl}#/${link}`, {
    viewport: { width, height: 720 },
  });
  const card = page.getByRole("region", { name: "Scenario" });
  return { user: new User(page), card, banner: page.getByRole("banner") };
}

describe.skipIf(!hasBrowser)("scenarios and outages", () => {
  beforeAll(async () => {
    cluster = await startCluster({ topics: { orders: {} }, timeoutMs: WAIT_MS });
    api = new ConsoleClient(cluster.controlUrl);
  });
  afterAll(() => cluster.close());

  test("the card says which faults a scenario ends", async () => {
    const { user, card } = await open();
    await user.sees(card, /healing the network .* ends your own faults/);
  });

  test("a misspelled topic or group is rejected", async () => {
    const { user, card } = await open();
    await user.fill({ Topic: "ordrs" }, card);
    await user.press("Run", card);
    await user.sees(card.getByRole("alert"), /^Topic "ordrs" does not exist\.$/);
    await user.fill({ Topic: "", Group: "biling" }, card);
    await user.press("Run", card);
    await user.sees(card.getByRole("alert"), /^Group "biling" does not exist\.$/);
    expect((await api.call("activeFaults", {})).scenarios).toEqual([]);
  });

  test("a double click starts one scenario", async () => {
    const { user, card } = await open();
    onTestFinished(() => cluster.cancelScenarios());
    const button = card.getByRole("button", { name: "Run", disabled: false });
    await button.click();
    await user.sees(card, "In progress");
    await button.waitFor();
    // The second click of a double click, after the first has had its response.
    await user.page.mouse.down({ clickCount: 2 });
    await user.page.mouse.up({ clickCount: 2 });
    expect(await button.count()).toBe(1);
    expect((await api.call("activeFaults", {})).scenarios).toHaveLength(1);
  });

  test("the card shows what a scenario has done so far, and that it was cancelled", async () => {
    const { user, card } = await open();
    await user.fill({ Name: "long-outage" }, card);
    await user.press("Run", card);
    await user.sees(card, "long-outage In progress");
    const kafka = new Kafka({
      brokers: cluster.brokers,
      logLevel: logLevel.NOTHING,
      retry: { retries: 0 },
    });
    const producer = kafka.producer();
    await producer.connect();
    await producer.send({ topic: "orders", messages: [{ value: "order" }] }).catch(ignore);
    await producer.disconnect();
    await user.sees(card, /In progress\. So far:( Node \d was killed\.){3}$/);
    await user.checksAccessibility();
    await user.press("Cancel scenarios");
    await user.sees(card, /long-outage( Node \d was killed\.){3} The scenario was cancelled\.$/);
  });

  test("the banner heals isolated nodes, and has its whole remedy on a phone", async () => {
    await cluster.waitUntilHealthy({ timeoutMs: WAIT_MS });
    const { user, banner } = await open("topics", 375);
    for (const id of [1, 2]) await cluster.isolate(cluster.node(id));
    await user.sees(banner, /reconnect enough of these nodes\. Heal the network$/);
    const details = banner.locator(".outage p");
    expect(await user.isCutOff(details)).toBe(false);
    await user.checksAccessibility();
    await user.press("Heal the network", banner);
    await user.sees(banner, /Live$/);
  });

  test("the banner restores nodes that a disk fault crashes", async () => {
    await cluster.waitUntilHealthy({ timeoutMs: WAIT_MS });
    const { user, banner } = await open("topics");
    for (const id of [1, 2]) {
      const fault = { kind: "error", code: "EIO" } as const;
      await cluster.node(id).injectDiskFault({ fault, operation: "writev", sticky: true });
    }
    api.call("createTopic", { topic: "crash" }).catch(ignore);
    await user.sees(banner, /quorum is lost.* Restore the cluster$/);
    await user.press("Restore the cluster", banner);
    await user.sees(banner, /Live$/);
    expect((await cluster.status()).faults).toEqual([]);
  });
});
