import { Kafka, logLevel } from "kafkajs";
import type { Locator } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { User } from "./user.ts";

/** The longest name that Kafka allows. */
const TOPIC = "orders.".padEnd(249, "x");

/** Whether the last character of the first match is on the screen, and neither clipped nor covered. */
async function isEndShown(locator: Locator): Promise<boolean> {
  await locator.first().evaluate((element: { id: string }) => void (element.id = "probed"));
  return await locator.page().evaluate<boolean>(`{
    const element = document.getElementById("probed");
    element.removeAttribute("id");
    scrollBy(0, element.getBoundingClientRect().bottom - innerHeight / 2);
    const text = document.createTreeWalker(element, NodeFilter.SHOW_TEXT).lastChild();
    const range = document.createRange();
    range.setStart(text, text.length - 1);
    range.setEnd(text, text.length);
    const { right, top, height } = range.getBoundingClientRect();
    element.contains(document.elementFromPoint(right - 1, top + height / 2));
  }`);
}

test.skipIf(!hasBrowser)("on a phone, a long name never hides a partition's number", async () => {
  const cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    config: { "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0 },
    topics: { [TOPIC]: { partitions: 11 } },
    timeoutMs: WAIT_MS,
  });
  onTestFinished(() => cluster.close());
  const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 500 });
  await consumer.subscribe({ topic: TOPIC });
  await consumer.run({ eachMessage: () => Promise.resolve() });
  onTestFinished(() => consumer.disconnect());
  const { page, problems } = await openUrl(cluster.controlUrl, {
    viewport: { width: 375, height: 800 },
  });
  const user = new User(page);
  const showsEndOf = async (name: string, locator: Locator) => {
    expect.soft(await isEndShown(locator), name).toBe(true);
    await user.checksAccessibility();
  };
  const link = page.getByRole("link", { name: `${TOPIC}-10`, exact: true });

  await user.visit("Topics", TOPIC);
  await showsEndOf("topic", link);
  await link.click();
  await showsEndOf("heading", page.getByRole("heading", { name: `${TOPIC}-10` }));
  await user.submit("Produce a record", { Value: "order" });
  await showsEndOf("produced", page.getByText("Produced to"));

  await user.visit("Groups", "billing");
  await showsEndOf("group", link);
  await showsEndOf("assignment", user.rows("Members").getByText("[0-10]"));

  await user.visit("Faults");
  await user.press("Client requests");
  const fetched = user.rows("Requests").getByText("[0-10]");
  // The table scrolls sideways in its dialog.
  await fetched.first().scrollIntoViewIfNeeded();
  await showsEndOf("requests", fetched);
  expect(problems).toEqual([]);
});
