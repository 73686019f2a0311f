import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { ConsoleClient } from "../../support/console-client.ts";
import { User } from "./user.ts";

// What the audit's card and a group's page say about failed writes, risks and losses.

const WAIT = { timeoutMs: WAIT_MS };

let cluster: Cluster;
let api: ConsoleClient;

const kafka = () =>
  new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING, retry: { retries: 0 } });
const open = async (link: string) =>
  new User((await openUrl(`${cluster.controlUrl}#/${link}`)).page);

/** Runs the audit in a new page, and returns its card. */
async function audit(fields: Record<string, string>) {
  const user = await open("faults");
  const card = user.page.getByRole("region", { name: "Audit" });
  await user.fill(fields, card);
  await user.press("Run the audit");
  return { user, card, conclusion: await card.locator(".notice").innerText() };
}

function failOneWrite(topic: string) {
  const error = "NOT_ENOUGH_REPLICAS";
  return cluster.injectRequestFault({ api: "Produce", topic, action: "error", error, times: 1 });
}

describe.skipIf(!hasBrowser)("the console after failures", () => {
  beforeAll(async () => {
    cluster = await startCluster({
      profile: "durable",
      nodes: 1,
      config: { "offsets.topic.num.partitions": 1, "holdfast.disk.page.cache.age.ms": 3_600_000 },
      topics: {
        own: {},
        risky: {},
        a: {},
        b: {},
        clicks: { config: { "flush.messages": "1000000" } },
      },
      ...WAIT,
    });
    api = new ConsoleClient(cluster.controlUrl);
  });
  afterAll(() => cluster.close());

  test("a produce of the console that has failed is no doubt", async () => {
    await api.call("produce", { topic: "own", value: "stored" });
    await failOneWrite("own");
    await expect(api.call("produce", { topic: "own", value: "failed" })).rejects.toThrow(
      "was not stored",
    );
    expect((await audit({ Topics: "own" })).conclusion).toMatch(/^PASSED/);
  });

  test("the form has the options that the remedies name", async () => {
    const producer = kafka().producer();
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    const send = (value: string) =>
      producer.send({ topic: "risky", acks: 1, messages: [{ value }] });
    await send("stored");
    await failOneWrite("risky");
    await expect(send("failed")).rejects.toThrow("fewer in-sync replicas");

    const { conclusion } = await audit({ Topics: "risky" });
    expect(conclusion).toMatch(/^INCONCLUSIVE.*as failedWrites/s);
    const [, Allow = ""] =
      /add ("acks-below-all:risky") to the option allow/.exec(conclusion) ?? [];
    const followed = await audit({ Topics: "risky", Allow, "Failed writes (at most)": "1" });
    expect(followed.conclusion).toMatch(/^PASSED.*Allowed, and not tested: acks-below-all:risky/s);
    await followed.user.checksAccessibility();
    expect((await audit({ Allow: "acks" })).conclusion).toMatch(/^Allow: unknown risk "acks"/);
  });

  test("two entries for allow can be pasted from their remedy", async () => {
    const producer = kafka().producer();
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    for (const topic of ["a", "b"])
      await producer.send({ topic, acks: 1, messages: [{ value: "v" }] });
    const { conclusion } = await audit({ Topics: "a, b" });
    const [, Allow = ""] = /add (.*) to the option allow/.exec(conclusion) ?? [];
    expect((await audit({ Topics: "a, b", Allow })).conclusion).toMatch(/^PASSED/);
  });

  test("the stored records are unknown while all nodes are down", async () => {
    await api.call("produce", { topic: "clicks", value: "click" });
    const admin = kafka().admin();
    const partitions = [{ partition: 0, offset: "1" }];
    await expect
      .poll(() => admin.setOffsets({ groupId: "billing", topic: "clicks", partitions }), {
        timeout: WAIT_MS,
      })
      .toBeUndefined();
    await admin.disconnect();
    await cluster.powerOff();
    onTestFinished(() => cluster.start().then(() => cluster.waitUntilHealthy(WAIT)));
    const { user } = await audit({});
    expect(await user.tile("Records stored").innerText()).toBe("Unknown");
  });

  test("a loss has its time, and the result says that it stays", async () => {
    await api.call("configureTopic", { topic: "clicks", config: { "flush.messages": "1" } });
    const { card, conclusion } = await audit({ Topics: "clicks" });
    expect(conclusion).toMatch(/^FAILED.*stay in the result/s);
    const [time, , , , fault] = await card.locator("tbody td").allInnerTexts();
    expect(fault).toBe(`Node 1 lost power at ${time}`);
  });

  test("a group whose commit is beyond the log's end is marked", async () => {
    const user = await open("groups");
    await user.sees(user.rows("Groups"), /^billing .* – Will skip records$/);
    await user.follow("billing");
    await user.sees(user.page.getByRole("main"), "beyond the log's end in 1 partition");
    await user.sees(user.rows("Partitions"), /^clicks-0 – 1 0 –$/);
    await user.checksAccessibility();
  });
});
