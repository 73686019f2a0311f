import { Kafka, logLevel, type Message } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { User } from "./user.ts";

let cluster: Cluster;

const kafka = () => new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING });
const main = ({ page }: User) => page.getByRole("main");
const seesValues = (user: User, values: string) =>
  user.sees(user.rows("Records").locator("td.fill"), new RegExp(`^${values}$`));

async function connect(transactionalId?: string) {
  const options = transactionalId ? { transactionalId, transactionTimeout: 600_000 } : {};
  const producer = kafka().producer(options);
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  return producer;
}

async function fill(topic: string, batches: readonly Message[][], partitions = 1): Promise<void> {
  await cluster.createTopic(topic, { partitions });
  const producer = await connect();
  for (const messages of batches) await producer.send({ topic, messages });
}

async function open(path: string, timezoneId = "UTC"): Promise<User> {
  return new User((await openUrl(`${cluster.controlUrl}#/${path}`, { timezoneId })).page);
}

async function search(user: User, fields: Record<string, string>): Promise<void> {
  await user.fill(fields);
  await user.press("Search");
}

describe.skipIf(!hasBrowser)("a search of records", () => {
  beforeAll(async () => {
    cluster = await startCluster({ nodes: 1, topics: { orders: {} }, timeoutMs: WAIT_MS });
  });
  afterAll(() => cluster.close());

  test("finds every match, however many requests that takes, or says that it has stopped", async () => {
    // These 60 MB exceed what one request scans in either direction.
    const batches = Array.from({ length: 72 }, (_, batch) =>
      Array.from({ length: 1000 }, (): Message => ({
        value: "hay ".repeat(210),
        partition: batch % 3,
      })),
    );
    batches[0]![0] = { key: "needle", value: "first", partition: 0 };
    batches[71]![999] = { key: "needle", value: "last", partition: 2 };
    await fill("stack", batches, 3);
    const user = await open("topics/stack/records");
    for (const start of ["newest", "oldest"]) {
      await search(user, { Key: "needle", "Start at": start });
      await user.sees(main(user), "2 records, newest first · 72,000 records scanned");
      await seesValues(user, "last first");
      expect(await user.page.getByRole("button", { name: "Search on" }).count()).toBe(0);
      await user.page.goBack();
      await user.sees(main(user), "50 records, newest first · 50 records scanned");
    }

    await search(user, { Key: "", Text: "hay", Partition: "1", "Start at": "newest" });
    await user.sees(main(user), "The search has stopped here, and older records may match too.");
    await user.checksAccessibility();
    await user.press("Search on");
    await user.sees(user.rows("Records").getByRole("button"), /^23,949 .* 23,900$/);
  });

  test("a filtered tail says if it has left out older records", async () => {
    const hay = Array.from({ length: 201 }, () => ({ value: "hay" }));
    await fill("tailed", [[{ value: "needle" }, ...hay]]);
    const user = await open("topics/tailed/records?tail=on&text=hay");
    await user.sees(main(user), "Tailing · 200 records");
    expect(await main(user).innerText()).toContain("The tail has not searched the whole log");
    await user.checksAccessibility();
    await search(user, { Text: "needle" });
    await seesValues(user, "needle");
    expect(await main(user).innerText()).not.toContain("has not searched");
  });

  test("a tail resets the start, and a removed offset gets the log's first", async () => {
    await fill("trimmed", [[{ value: "a" }, { value: "b" }, { value: "c" }]]);
    const admin = kafka().admin();
    onTestFinished(() => admin.disconnect());
    // kafkajs deletes only in a topic whose metadata it has.
    await admin.fetchTopicOffsets("trimmed");
    await admin.deleteTopicRecords({
      topic: "trimmed",
      partitions: [{ partition: 0, offset: "2" }],
    });
    const user = await open("topics/trimmed/records?start=offset&offset=1");
    await seesValues(user, "c");
    expect.soft(await main(user).innerText()).toContain("The log of trimmed-0 begins at offset 2.");
    await user.press("Tail");
    await user.sees(main(user), "Tailing");
    expect(await user.page.getByLabel("Start at").inputValue()).toBe("newest");
    expect(await user.page.getByLabel("Offset", { exact: true }).count()).toBe(0);
  });

  test("finds what a cell shows, and Back returns to the previous search", async () => {
    const messages = [
      { key: Buffer.from([0, 0xab, 0xcd]), value: "key" },
      { value: Buffer.from([0xff, 0xfe, 0x01]) },
      { value: "header", headers: { id: Buffer.from([0, 0x2a]) } },
      { value: '{\n  "id": 7\n}' },
      { value: "a\u202eb" },
      { value: "ΟΔΟΣΑ" },
      { value: "Hello" },
    ];
    await fill("binary", [messages]);
    const user = await open("topics/binary/records");
    const none = { Text: "", Key: "", Header: "" };
    for (const [fields, found] of [
      [{ Key: "00ABcd" }, "key"],
      [{ Text: "u{202e}b" }, String.raw`a\\u\{202e\}b`],
      [{ Text: "hex fffe01" }, "hex fffe01"],
      [{ Key: "null", Text: "header" }, "header"],
      [{ Text: "fffe01" }, "hex fffe01"],
      [{ Text: "ΟΔΟΣ" }, "ΟΔΟΣΑ"],
      [{ Text: "48656c6c6f" }, "Hello"],
      [{ Header: "id=0x002a" }, "header"],
      [{ Text: '{ "id": 7 }' }, '\\{ "id": 7 \\}'],
    ] as const) {
      await search(user, { ...none, ...fields });
      await seesValues(user, found);
    }
    await user.page.goBack();
    await seesValues(user, "header");
    expect(await user.page.getByLabel("Header", { exact: true }).inputValue()).toBe("id=0x002a");
  });

  test("from a time has the same records in another time zone", async () => {
    const hours = [0, 6, 12, 18].map((hour) => ({
      value: `${hour}h`,
      timestamp: String(Date.UTC(2026, 0, 1, hour)),
    }));
    await cluster.createTopic("times", { config: { "retention.ms": "-1" } });
    await (await connect()).send({ topic: "times", messages: hours });
    const tokyo = await open("topics/times/records", "Asia/Tokyo");
    await search(tokyo, { "Start at": "time", Time: "2026-01-01T14:00" });
    await seesValues(tokyo, "18h 12h 6h");
    const newYork = await open(new URL(tokyo.page.url()).hash.slice(2), "America/New_York");
    await newYork.sees(main(newYork), "scanned");
    expect(await newYork.rows("Records").count()).toBe(3);
    expect(await newYork.page.getByLabel("Time", { exact: true }).inputValue()).toBe(
      "2026-01-01T00:00",
    );
  });

  test("a year with five digits is rejected at its field", async () => {
    const { page, problems } = await openUrl(`${cluster.controlUrl}#/topics/orders/records`);
    const user = new User(page);
    await search(user, { "Start at": "time", Time: "20260-01-01T00:00" });
    expect(await page.locator("[name=time]:invalid").count()).toBe(1);
    expect(problems).toEqual([]);
  });

  test("a tail shows outcomes behind an open transaction, also with a filter and in a dialog", async () => {
    await cluster.createTopic("payments");
    const all = await open("topics/payments/records?tail=on");
    const filtered = await open("topics/payments/records?tail=on&text=paid");
    const write = async (producer: Awaited<ReturnType<typeof connect>>, value: string) => {
      const transaction = await producer.transaction();
      await transaction.send({ topic: "payments", messages: [{ value }] });
      return transaction;
    };
    const blocking = await write(await connect("a"), "open");
    const b = await connect("b");
    const first = await write(b, "paid");
    await seesValues(all, "Pending paid Pending open");
    await all.press("1");
    await all.sees(all.page.getByRole("dialog"), "Transaction Pending");
    await first.commit();
    await all.sees(all.page.getByRole("dialog"), "Transaction Committed");
    await (await write(b, "unpaid")).abort();
    await seesValues(all, "Abort marker Aborted unpaid Commit marker Committed paid Pending open");
    await seesValues(filtered, "Aborted unpaid Committed paid");
    await seesValues(
      await open("topics/payments/records?text=paid"),
      "Aborted unpaid Committed paid",
    );
    await blocking.abort();
  });

  test("long ids of groups and transactions can be read in full", async () => {
    const id = `${"billing-".repeat(20)}1`;
    await fill("ids", [[{ value: "v" }]]);
    const transaction = await (await connect(id)).transaction();
    await transaction.send({ topic: "ids", messages: [{ value: "v" }] });
    const admin = kafka().admin();
    onTestFinished(() => admin.disconnect());
    await admin.setOffsets({
      groupId: id,
      topic: "ids",
      partitions: [{ partition: 0, offset: "1" }],
    });
    for (const path of ["groups", "transactions"]) {
      const user = await open(path);
      expect(await user.isCutOff(user.page.getByRole("cell", { name: id }))).toBe(false);
    }
    await transaction.abort();
  });

  test.for([
    [{ Value: "x".repeat(2_200_000) }, /^Value: .* max\.message\.bytes is 1048588,/],
    [{ Headers: "trace" }, /^Headers: the line "trace" must have the form name=value\.$/],
    [{ Headers: `${"x".repeat(10_001)}=1` }, /^Headers: must have a length of at most 10000$/],
  ] as const)(
    "an error of a produce names its field and the limit (%#)",
    async ([fields, error]) => {
      const user = await open("topics/orders/records");
      await user.press("Produce a record");
      const dialog = user.page.getByRole("dialog");
      await user.fill(fields, dialog);
      await user.press("Produce", dialog);
      expect(await dialog.getByRole("alert").innerText()).toMatch(error);
    },
  );
});
