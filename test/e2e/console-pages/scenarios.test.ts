import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { consolePathOf } from "../../../src/console/api/operations.ts";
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

/** Sends one write, which may fail. */
async function send(): Promise<void> {
  const kafka = new Kafka({
    brokers: cluster.brokers,
    logLevel: logLevel.NOTHING,
    retry: { retries: 0 },
  });
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "order" }] }).catch(ignore);
  await producer.disconnect();
}

describe.skipIf(!hasBrowser)("scenarios and outages", () => {
  beforeAll(async () => {
    cluster = await startCluster({ topics: { orders: {} }, timeoutMs: WAIT_MS });
    api = new ConsoleClient(cluster.controlUrl);
  });
  afterAll(() => cluster.close());

  test("the card says which faults a scenario ends", async () => {
    const { user, card } = await open();
    await user.sees(
      card,
      /healing the network .* ends your own faults.* Cancel takes back only the scenario's/,
    );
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

  test("a second Enter starts no second scenario", async () => {
    const { user, card } = await open();
    onTestFinished(() => cluster.cancelScenarios());
    await user.fill({ Topic: "orders" }, card);
    await user.page.keyboard.press("Enter");
    await user.sees(card, "lost-ack, orders In progress");
    const button = card.getByRole("button", { name: "Run", disabled: false });
    await button.waitFor();
    await user.page.keyboard.press("Enter");
    await button.waitFor();
    expect((await api.call("activeFaults", {})).scenarios).toHaveLength(1);
  });

  test("the card shows what a scenario has done so far, and that it was cancelled", async () => {
    const { user, card } = await open();
    await user.fill({ Name: "long-outage" }, card);
    await user.press("Run", card);
    await user.sees(card, "long-outage In progress");
    await send();
    await user.sees(card, /In progress\. So far:( Node \d was killed\.){3}$/);
    await user.checksAccessibility();
    await user.fill({ Name: "lost-ack" }, card);
    await user.press("Run", card);
    await user.sees(card, "lost-ack In progress");
    await user.press("Cancel scenarios");
    await user.sees(
      card,
      /long-outage( Node \d was killed\.){3} The scenario was cancelled\. lost-ack .* nothing was injected\.$/,
    );
  });

  test("the card says that a cancellation is in progress", async () => {
    const { user, card } = await open();
    await user.press("Run", card);
    await user.sees(card, "lost-ack In progress");
    // A cancellation may end between two of the page's requests, so the page never gets the result.
    await user.page.route(`**${consolePathOf("activeFaults")}`, async (route) => {
      const { scenarios, ...others } = await api.call("activeFaults", {});
      const unfinished = scenarios.map((each) => ({ ...each, result: undefined }));
      await route.fulfill({ json: { ...others, scenarios: unfinished } });
    });
    await user.press("Cancel scenarios");
    await user.sees(card, /lost-ack Cancelling\.$/);
    await user.page.unrouteAll({ behavior: "wait" });
  });

  test("Restore ends a scenario beside a disk fault, and the card lists the kills", async () => {
    const { user, card } = await open();
    await user.fill({ Name: "long-outage" }, card);
    await user.press("Run", card);
    await user.sees(card, "long-outage In progress");
    await send();
    await user.sees(card, /( Node \d was killed\.){3}$/);
    await cluster.node(3).injectDiskFault({ fault: { kind: "error" }, sticky: true });
    await user.press("Restore the cluster", user.page.getByRole("main"));
    await user.sees(card, /killed\. The scenario was cancelled\./);
    await user.sees(user.page.getByRole("banner"), /Live$/);
    await cluster.waitUntilHealthy({ timeoutMs: WAIT_MS });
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
