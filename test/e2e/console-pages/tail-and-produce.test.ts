import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { ConsoleClient } from "../../support/console-client.ts";
import { User } from "./user.ts";

let cluster: Cluster;
let api: ConsoleClient;

const kafka = () => new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING });
const main = ({ page }: User) => page.getByRole("main");
const results = ({ page }: User) => page.getByRole("complementary", { name: "Results" });
const seesValues = (user: User, values: string) =>
  user.sees(user.rows("Records").locator("td.fill"), new RegExp(`^${values}$`));

async function open(path: string): Promise<User> {
  return new User((await openUrl(`${cluster.controlUrl}#/topics/${path}`)).page);
}

async function create(topic: string, config: Record<string, string> = {}): Promise<void> {
  await api.call("createTopic", { topic, partitions: 1, config });
}

async function produce(topic: string, ...values: string[]): Promise<void> {
  for (const value of values) await api.call("produce", { topic, value });
}

async function tail(topic: string): Promise<User> {
  const user = await open(`${topic}/records`);
  await user.press("Tail");
  await user.sees(main(user), "Tailing");
  return user;
}

/** Holds back the page's calls of an operation until the returned function is called. Resolves once one is held. */
async function hold({ page }: User, operation: string, trigger?: () => Promise<void>) {
  let release!: () => void;
  const released = new Promise<void>((resolve) => (release = resolve));
  let isHeld = false;
  await page.route(`**/${operation}`, async (route) => {
    isHeld = true;
    await released;
    await route.continue();
  });
  await trigger?.();
  await expect.poll(() => isHeld, { timeout: WAIT_MS }).toBe(true);
  return release;
}

/** Submits a dialog, and closes it without waiting for the result. */
async function submitAndClose(user: User, button: string, fields: Record<string, string>) {
  const dialog = user.page.getByRole("dialog");
  await user.press(button);
  await user.fill(fields, dialog);
  await dialog.locator("button.primary").click();
  await user.press("Close", dialog);
}

describe.skipIf(!hasBrowser)("the records of a topic", () => {
  beforeAll(async () => {
    cluster = await startCluster({ profile: "durable", nodes: 1, timeoutMs: WAIT_MS });
    api = new ConsoleClient(cluster.controlUrl);
  });
  afterAll(() => cluster.close());

  test("a tail shows the outcome of each transaction", async () => {
    await create("payments");
    const user = await tail("payments");
    const producer = kafka().producer({ transactionalId: "payer", transactionTimeout: 600_000 });
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    let earlier = "";
    for (const [end, outcome] of [
      ["commit", "Commit marker Committed"],
      ["abort", "Abort marker Aborted"],
    ] as const) {
      const transaction = await producer.transaction();
      await transaction.send({ topic: "payments", messages: [{ value: "paid" }] });
      await seesValues(user, `Pending paid${earlier}`);
      await transaction[end]();
      await seesValues(user, `${outcome} paid${earlier}`);
      earlier = ` ${outcome} paid`;
    }
  });

  test("a tail drops what a power loss took, although the log has grown again", async () => {
    await create("clicks");
    await produce("clicks", "kept");
    await api.call("configureTopic", { topic: "clicks", config: { "flush.messages": "1000000" } });
    const user = await tail("clicks");
    await produce("clicks", "lost");
    await seesValues(user, "lost kept");
    const release = await hold(user, "records");
    await cluster.node(1).powerOff();
    await cluster.node(1).start();
    await cluster.waitUntilHealthy({ timeoutMs: WAIT_MS });
    await produce("clicks", "a", "b");
    release();
    await seesValues(user, "b a kept");
    await user.sees(main(user), "The log of clicks-0 was truncated to offset 1.");
  });

  test("a tail starts again in a recreated topic, although it has more records", async () => {
    await create("carts");
    await produce("carts", "old");
    const user = await tail("carts");
    const release = await hold(user, "records");
    await api.call("deleteTopic", { topic: "carts" });
    await create("carts");
    await produce("carts", "a", "b");
    release();
    await seesValues(user, "b a");
    await user.sees(main(user), "The log was replaced");
  });

  test("shows each produced record, which is stored as it was typed", async () => {
    await create("typed");
    const user = await open("typed/records");
    await user.sees(main(user), "No records found.");
    await user.submit("Produce a record", { Value: "first" });
    await seesValues(user, "first");
    const fields = { Key: "cafe", Value: "6869", Headers: " x = y ", "Value format": "hex" };
    await user.submit("Produce a record", fields);
    await seesValues(user, "hi first");
    await user.submit("Produce a record", { Key: "6869", Value: "68\n69", "Key format": "hex" });
    expect(await api.readAll({ topic: "typed", from: { offset: 1 } })).toMatchObject([
      { key: { data: "cafe" }, headers: [{ name: " x ", value: { data: " y " } }] },
      { key: { data: "hi" }, value: { data: "68\n69" } },
    ]);
  });

  test("a success after its dialog was closed appears, and leaves the next dialog open", async () => {
    await create("late");
    const user = await open("late");
    const release = await hold(user, "produce", () =>
      submitAndClose(user, "Produce a record", { Value: "v" }),
    );
    await user.press("Produce a record");
    release();
    await user.sees(results(user), "Produced to late-0 at offset 0");
    await user.press("Cancel");
    await user.checksAccessibility();

    await user.visit("Topics");
    const finish = await hold(user, "create-topic", () =>
      submitAndClose(user, "Create topic", { Name: "later" }),
    );
    await user.press("Create topic");
    finish();
    await user.sees(results(user), "Create a topic Done.");
    await user.press("Cancel");
    await user.press("Dismiss");
    await user.sees(results(user), /^$/);
  });

  test.each([
    ["REQUEST_TIMED_OUT", "may have been stored"],
    ["NOT_ENOUGH_REPLICAS", "was not stored"],
  ] as const)("a late %s appears on another page: the record %s", async (error, outcome) => {
    await create(error);
    await cluster.injectRequestFault({ api: "Produce", topic: error, action: "error", error });
    const user = await open(error);
    const release = await hold(user, "produce", () =>
      submitAndClose(user, "Produce a record", { Value: "v" }),
    );
    await user.visit("Groups");
    release();
    await user.sees(results(user), `Produce to ${error} The record ${outcome}.`);
  });

  test("says that a long record is cut off, and shows all of it on request", async () => {
    await create("long");
    await produce("long", `${"word ".repeat(10_000)}the end`);
    const user = await open("long/records");
    await user.sees(user.rows("Records"), "…");
    await user.press("0", user.rows("Records"));
    const dialog = user.page.getByRole("dialog");
    await user.sees(dialog, "only a part is shown");
    await user.press("Show all");
    await user.sees(dialog, "the end 50,007 bytes");
    expect(await dialog.innerText()).not.toContain("only a part");
  });

  test("an internal topic has no button to delete it or to produce", async () => {
    const topic = "__consumer_offsets";
    const user = await open(topic);
    const buttons = main(user).getByRole("button", { name: /Delete|Produce/ });
    await user.page.getByRole("heading", { name: topic }).waitFor();
    expect(await buttons.count()).toBe(0);
    await user.page.goto(`${cluster.controlUrl}#/topics/${topic}/partitions/0`);
    await user.page.getByRole("heading", { name: `${topic}-0` }).waitFor();
    expect(await buttons.count()).toBe(0);
    await expect(produce(topic, "v")).rejects.toThrow("it is internal");
  });

  test("the address keeps a search and a tail, through Reload and Back", async () => {
    await create("found");
    await produce("found", "a&b=1", "c", "a&b=2");
    const user = await open("found/records");
    const field = (label: string) => user.page.getByLabel(label, { exact: true }).inputValue();
    await user.fill({ Text: "a&b", "Start at": "offset", Offset: "2" });
    await user.press("Search");
    await seesValues(user, "a&b=2");
    await user.page.reload();
    await seesValues(user, "a&b=2");
    await user.sees(user.page.locator("mark"), /^2$/);
    expect([await field("Text"), await field("Offset")]).toEqual(["a&b", "2"]);

    await user.press("Tail");
    await user.sees(main(user), "Tailing");
    await user.visit("Groups");
    await user.page.goBack();
    await user.sees(main(user), "Tailing");
    await produce("found", "d", "a&b=3");
    await seesValues(user, "a&b=3 a&b=2 a&b=1");
  });
});
