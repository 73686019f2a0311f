import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { type CliResult, holdfast, textWith, unwrapped } from "../../support/cli.ts";
import { axeViolations, hasBrowser, openPage } from "../../support/browser.ts";

// One cluster without fsync, audited before and after a power loss.

const CLIENT_ID = "<img src=//127.0.0.1:1 onerror=alert(1)>\u001B[2J";
const CLIENT_ID_SHOWN = String.raw`<img src=//127.0.0.1:1 onerror=alert(1)>\u{1b}[2J`;
const KEY = `"'></script><script>alert(2)</script>`;

const directory = await mkdtemp(join(tmpdir(), "holdfast-audit-"));
let cluster: Cluster;

const audit = (options: string) =>
  holdfast(`audit --url ${cluster.controlUrl} ${options}`, { folder: directory });
const client = () =>
  new Kafka({ clientId: CLIENT_ID, brokers: cluster.brokers, logLevel: logLevel.NOTHING });

async function produce(topic: string): Promise<void> {
  const producer = client().producer();
  await producer.connect();
  await producer.send({ topic, messages: [{ key: KEY, value: "order" }] });
  await producer.disconnect();
}

/** Consumes the first record of a topic, and commits it. */
async function consume(topic: string): Promise<void> {
  const consumer = client().consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic, fromBeginning: true });
  const committed = new Promise((resolve) => consumer.on("consumer.commit_offsets", resolve));
  await consumer.run({ eachMessage: () => Promise.resolve() });
  await committed;
  await consumer.disconnect();
}

beforeAll(async () => {
  cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    config: { "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0 },
    topics: { orders: { config: { "flush.messages": "9223372036854775807" } }, payments: {} },
  });
  await produce("payments");
  await consume("payments");
});

afterAll(async () => {
  await cluster.close();
  await rm(directory, { recursive: true });
});

describe("before the power loss", () => {
  let result: CliResult;
  beforeAll(async () => {
    result = await audit("--report passing");
  });

  test("holdfast audit passes, and prints where the report is", () => {
    expect(result).toMatchObject({
      code: 0,
      stdout: textWith(
        /^Report: passing\/report.html$.*\nPASSED: No acknowledged record lost \(at the brokers only\)$/ms,
      ),
    });
  });

  test.skipIf(!hasBrowser)("the page has no error, request or accessibility problem", async () => {
    const { page, problems } = await openPage(join(directory, "passing/report.html"));
    expect(await page.locator("h1").innerText()).toBe(
      "No acknowledged record lost (at the brokers only)",
    );
    expect(await page.locator("code").allTextContents()).toContain(CLIENT_ID_SHOWN);
    expect(await axeViolations(page)).toEqual([]);
    expect(problems).toEqual([]);
  });

  test.each(["passing/report.html", "/proc/report"])(
    "--report fails if the directory %s cannot be created",
    async (path) => {
      expect(await audit(`--report ${path}`)).toMatchObject({
        code: 2,
        stderr: textWith(`error: Cannot write the report to ${path}`),
      });
    },
  );

  test("a duplicate fails the audit only with --guarantee or --fail-on", async () => {
    await cluster.injectRequestFault({ action: "drop-response", api: "Produce", times: 1 });
    await cluster.createTopic("refunds");
    await produce("refunds");
    expect(await audit("--fail-on skipped")).toMatchObject({
      code: 0,
      stdout: textWith("warning [duplicated]"),
    });
    expect((await audit("--guarantee exactly-once")).code).toBe(3);
    expect(await audit("--fail-on duplicated")).toMatchObject({
      code: 3,
      stdout: textWith("error [duplicated]"),
    });
  });
});

describe("after the power loss", () => {
  let result: CliResult;
  beforeAll(async () => {
    await produce("orders");
    await cluster.powerOff();
    await cluster.start();
    result = await audit("--report failing");
  });

  test("holdfast audit exits with 3, and sends no escape from a client to the terminal", async () => {
    expect(result).toMatchObject({
      code: 3,
      stdout: textWith(/\nFAILED: 1 acknowledged record lost$/),
    });
    expect(unwrapped(result.stdout)).toContain(CLIENT_ID_SHOWN);
    expect(result.stdout).not.toContain("\u001B");
    expect(await readFile(join(directory, "failing/junit.xml"), "utf8")).toContain('failures="1"');
  });

  test.skipIf(!hasBrowser)("the page shows the hostile key and client id as text", async () => {
    const { page, problems } = await openPage(join(directory, "failing/report.html"));
    expect(await page.locator("h1").innerText()).toBe("1 acknowledged record lost");
    const codes = await page.locator("#finding-1 dd code").allTextContents();
    expect(codes).toEqual([KEY, CLIENT_ID_SHOWN]);
    expect(await page.locator(".offsets").allTextContents()).toContain("orders-0: offset 0");
    expect(await axeViolations(page)).toEqual([]);
    expect(problems).toEqual([]);
  });
});
