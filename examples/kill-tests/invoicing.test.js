import { spawn } from "node:child_process";
import { consumerScenarios, run } from "holdfast-kafka";
import pg from "pg";
import { afterAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { connectProducer, startTestCluster, startTraffic } from "./helpers.js";

const { DATABASE_URL } = process.env;
if (!DATABASE_URL) throw new Error("Set DATABASE_URL to a PostgreSQL database for tests.");
const db = new pg.Pool({ connectionString: DATABASE_URL });
beforeEach(() => db.query("drop table if exists invoices; create table invoices (id text unique)"));
afterAll(() => db.end());

test("each order gets one invoice if the service dies", { timeout: 900_000 }, async () => {
  const report = await run({
    command: ["node", "invoicing.js"],
    cwd: import.meta.dirname,
    feed: "topic:orders",
    expect: [`exec:psql "$DATABASE_URL" -Atc "select * from invoices"`],
    dependencies: ["DATABASE_URL"],
    faults: ["quick"],
    failOn: ["duplicated"],
  });
  await expect(report).toHaveNoDataLoss();
});

const scenarios = [...consumerScenarios, "application-crash-before-commit"];
test.for(scenarios)("each order gets one invoice in %s", async (name) => {
  const cluster = await startTestCluster({ topics: { orders: {} } });
  const env = { ...process.env, KAFKA_BOOTSTRAP_SERVERS: cluster.brokers.join() };
  const options = { env, cwd: import.meta.dirname, stdio: "inherit" };
  let service = spawn("node", ["invoicing.js"], options);
  onTestFinished(() => service.kill());
  const sink = async () => (await db.query("select * from invoices")).rows;
  const traffic = startTraffic(cluster, await connectProducer(cluster), "orders", { sink });
  await expect.poll(sink).not.toHaveLength(0); // The service is at work.

  function crash() {
    service.kill("SIGKILL");
    service = spawn("node", ["invoicing.js"], options);
  }
  await cluster.scenario(name, { crash });
  await traffic.waitForAcks(100);

  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});
