import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { User } from "./user.ts";

const START_MS = Date.UTC(2100, 0, 1);
const MINUTE_MS = 60_000;

test.skipIf(!hasBrowser)(
  "browses a topic page by page, from an offset and from a time",
  async () => {
    const orders = { config: { "message.timestamp.after.max.ms": "9223372036854775807" } };
    const cluster = await startCluster({
      profile: "durable",
      nodes: 1,
      topics: { orders },
      timeoutMs: WAIT_MS,
    });
    onTestFinished(() => cluster.close());
    const producer = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).producer({
      idempotent: true,
    });
    await producer.connect();
    const messages = Array.from({ length: 120 }, (_, index) => ({
      key: `key-${index}`,
      value: "order",
      timestamp: String(START_MS + index * MINUTE_MS),
    }));
    await producer.send({ topic: "orders", messages });
    await producer.disconnect();

    const { page, problems } = await openUrl(cluster.controlUrl, { timezoneId: "UTC" });
    const user = new User(page);
    const seesOffsets = (first: number, last: number) =>
      user.sees(user.rows("Records").getByRole("button"), new RegExp(`^${first} .* ${last}$`));
    await user.visit("Topics", "orders", "Records");
    await seesOffsets(119, 70);
    await user.press("Older");
    await seesOffsets(69, 20);
    await user.press("Older");
    await seesOffsets(19, 0);
    await user.press("Newer");
    await seesOffsets(69, 20);

    await user.fill({ "Start at": "offset", Offset: "5" });
    await user.press("Search");
    await seesOffsets(5, 54);
    await user.sees(user.rows("Records").first().locator("mark"), /^5$/);
    await user.fill({ "Start at": "time", Time: "2100-01-01T01:40" });
    await user.press("Search");
    await seesOffsets(119, 100);
    await user.fill({ "Start at": "oldest", Key: "key-11" });
    await user.press("Search");
    await seesOffsets(119, 11);
    expect(problems).toEqual([]);
  },
);
