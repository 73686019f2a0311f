import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startConsoleServer } from "../../../src/console/server/server.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { ConsoleClient } from "../../support/console-client.ts";
import { User } from "./user.ts";

// One three-node cluster that loses node after node, in its own console and in one without a supervisor.
// The tests build on each other.

const WAIT = { timeoutMs: WAIT_MS };
const QUORUM_LOST = "The controller quorum is lost";

let cluster: Cluster;

const client = () =>
  new Kafka({
    brokers: cluster.brokers,
    logLevel: logLevel.NOTHING,
    retry: { retries: 120, maxRetryTime: 1000 },
  });
const open = async (url: string, link: string) =>
  new User((await openUrl(`${url.replace(/\/?$/, "/")}#/${link}`)).page);
const mainOf = ({ page }: User) => page.getByRole("main");
const bannerOf = ({ page }: User) => page.getByRole("banner");

/** Starts a console that has only the Kafka protocol, and returns its address. */
async function startPlainConsole(): Promise<string> {
  const bootstrapServers = cluster.brokers.map((broker) => {
    const { hostname, port } = new URL(`kafka://${broker}`);
    return { host: hostname, port: Number(port) };
  });
  const server = await startConsoleServer({ bootstrapServers, security: {} }, { token: "secret" });
  onTestFinished(() => server.close());
  return server.url;
}

describe.skipIf(!hasBrowser)("the console in an outage", () => {
  beforeAll(async () => {
    cluster = await startCluster({
      profile: "durable",
      nodes: 3,
      config: { "offsets.topic.num.partitions": 1, "holdfast.disk.page.cache.age.ms": 3_600_000 },
      topics: {
        clicks: { config: { "flush.messages": "1000000" } },
        orders: { partitions: 3 },
        doomed: {},
      },
      ...WAIT,
    });
  });
  afterAll(() => cluster.close());

  test("marks a lag as incomplete, and lists the partitions without a commit", async () => {
    const api = new ConsoleClient(cluster.controlUrl);
    for (const partition of [0, 1, 2])
      await api.call("produce", { topic: "orders", partition, value: "v" });
    const admin = client().admin();
    onTestFinished(() => admin.disconnect());
    for (const groupId of ["slow", "doomed"])
      await admin.setOffsets({
        groupId,
        topic: "orders",
        partitions: [{ partition: 0, offset: "1" }],
      });

    const user = await open(cluster.controlUrl, "groups");
    await user.sees(user.rows("Groups").last(), /^slow .* 0 Incomplete$/);
    await user.follow("slow");
    await user.sees(user.tile("Lag"), /^0 Incomplete$/);
    await user.sees(user.rows("Partitions"), "orders-0 – 1 1 0 orders-1 – – 1 – orders-2 – – 1 –");
  });

  test("a deleted topic or group loses its badges", async () => {
    const topic = await open(cluster.controlUrl, "topics/doomed/partitions/0");
    const group = await open(cluster.controlUrl, "groups/doomed");
    await topic.sees(mainOf(topic), "Healthy");
    await group.sees(mainOf(group), "Empty");
    const admin = client().admin();
    onTestFinished(() => admin.disconnect());
    await admin.deleteGroups(["doomed"]);
    await new ConsoleClient(cluster.controlUrl).call("deleteTopic", { topic: "doomed" });
    for (const user of [topic, group]) {
      await user.sees(mainOf(user), "does not exist");
      expect(await mainOf(user).locator(".badge, .notice.good").count()).toBe(0);
    }
  });

  test("keeps the newer ISR and promises nothing when only an isolated replica is left", async () => {
    await cluster.moveLeader("clicks", 0, { to: cluster.node(1), ...WAIT });
    const link = "topics/clicks/partitions/0";
    const own = await open(cluster.controlUrl, link);
    const plain = await open(await startPlainConsole(), link);
    await cluster.isolate(cluster.node(3));
    for (const user of [own, plain]) await user.sees(user.tile("ISR"), /^1, 2$/);
    await own.submit("Produce a record", { Value: "click" });
    await own.sees(mainOf(own), "can take 1 committed record");

    await Promise.all([cluster.node(1).kill(), cluster.node(2).kill()]);
    // The supervisor knows at once, without another sample.
    expect(await new ConsoleClient(cluster.controlUrl).call("overview", {})).toMatchObject({
      outage: { isQuorumLost: true },
      problemCounts: null,
    });
    await own.sees(bannerOf(own), /quorum is lost.* Node 1 was killed\. Node 2 was killed\./);
    await plain.sees(bannerOf(plain), /quorum is lost.* Node 1 is offline\. Node 2 is offline\./);
    expect(await bannerOf(plain).getByRole("button").count()).toBe(0);
    // This event is from a sample in which node 3 has responded.
    await new ConsoleClient(cluster.controlUrl).until("timeline", {}, ({ events }) =>
      events.some(({ description }) => description === "Broker 1 is offline"),
    );
    await own.sees(mainOf(own), "Cannot tell what a power loss would take");
    for (const user of [own, plain]) {
      await user.sees(user.tile("ISR (last known)"), /^1, 2$/);
      await user.sees(user.page.locator(".replica-name .badge"), /^(Role unknown ?){3}$/);
      expect(await user.page.locator(".badge.good, .notice.good").count()).toBe(0);
    }
    await own.checksAccessibility();
    await cluster.heal();
  });

  test("says on every page that the quorum is lost, and which nodes to start", async () => {
    const user = await open(cluster.controlUrl, "");
    await user.sees(user.tile("Offline"), "Unknown");
    for (const section of ["Topics", "Groups", "Transactions", "Faults"]) {
      await bannerOf(user).getByRole("link", { name: section }).click();
      await user.sees(bannerOf(user), new RegExp(`No quorum ${QUORUM_LOST}.* Start nodes 1, 2$`));
    }
    await user.visit("Topics");
    await user.sees(user.rows("Topics"), /^clicks Unknown .* orders Unknown/);
  });

  test("knows no list and no count if it is opened while all nodes are down", async () => {
    await cluster.node(3).kill();
    const user = await open(await startPlainConsole(), "");
    await user.sees(bannerOf(user), "no broker responds");
    await user.sees(mainOf(user), "Topics: – · Groups: – · Open transactions: –");
    await user.sees(user.page.locator(".tiles dd"), /^(Unknown ?)+$/);
    for (const section of ["Topics", "Groups", "Transactions"]) {
      await user.visit(section);
      await user.sees(mainOf(user).locator(".empty"), /^Unknown/);
    }
    for (const tab of ["records", "config", "durability"]) {
      const { page } = await open(cluster.controlUrl, `topics/orders/${tab}`);
      await user.sees(page.getByRole("main"), "Unknown until a broker responds.");
    }
  });

  test("shows that the first node waits for a second, and starts the others with a button", async () => {
    const user = await open(cluster.controlUrl, "faults");
    await user.sees(bannerOf(user), /quorum is lost.* Start nodes 1, 2, 3$/);
    await user.press("Start node 1");
    await user.sees(bannerOf(user), /quorum is lost.* Node 1 is waiting for the quorum\./);
    await user.sees(mainOf(user), "Node 1 Waiting for the quorum");
    await user.press("Start nodes 2, 3");
    await user.sees(bannerOf(user), /Live$/);
  });

  test("a closed cluster loses its badges", async () => {
    await cluster.waitUntilHealthy(WAIT);
    const users = await Promise.all(
      ["", "topics", "topics/orders/partitions/0", "faults"].map((link) =>
        open(cluster.controlUrl, link),
      ),
    );
    for (const user of users) await mainOf(user).locator(".badge.good").first().waitFor();
    await cluster.close();
    for (const user of users) {
      await user.sees(bannerOf(user), "If the cluster was closed");
      expect(
        await user.page.locator(".badge.good, .notice.good, .badge.accent").allInnerTexts(),
      ).toEqual([]);
    }
  });
});
