import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { consumerScenarios, run } from "holdfast-kafka";
import { expect, test as base } from "holdfast-kafka/test";
import pg from "pg";
import { connectProducer, startTraffic } from "./helpers.js";

const { DATABASE_URL } = process.env;
if (!DATABASE_URL) throw new Error("Set DATABASE_URL to a PostgreSQL database for tests.");
const db = new pg.Pool({ connectionString: DATABASE_URL });

// Each test that names `table` gets its own.
const test = base.extend("table", async ({ onTestFinished }) => {
  const table = `invoices_${randomBytes(4).toString("hex")}`;
  await db.query(`create table ${table} (id text unique)`);
  onTestFinished(() => db.query(`drop table ${table}`));
  return table;
});
test.afterAll(() => db.end());

test("each order gets one invoice if the service dies", { timeout: 900_000 }, async ({ table }) => {
  const report = await run({
    command: ["node", "invoicing.js", table],
    cwd: import.meta.dirname,
    feed: "topic:orders",
    expect: [`exec:psql "$DATABASE_URL" -Atc "select * from ${table}"`],
    dependencies: ["DATABASE_URL"],
    faults: ["quick"],
    failOn: ["duplicated"],
  });
  await expect(report).toHaveNoDataLoss();
});

const scenarios = [...consumerScenarios, "application-crash-before-commit", "application-crash"];
test.concurrent.for(scenarios)(
  "each order gets one invoice in %s",
  async (name, { cluster, table, expect, onTestFinished }) => {
    await cluster.createTopic("orders");
    const env = { ...process.env, KAFKA_BOOTSTRAP_SERVERS: cluster.brokers.join() };
    const options = { env, cwd: import.meta.dirname, stdio: "inherit" };
    let service = spawn("node", ["invoicing.js", table], options);
    onTestFinished(() => service.kill());
    const sink = async () => (await db.query(`select * from ${table}`)).rows;
    await using producer = await connectProducer(cluster);
    const traffic = startTraffic(cluster, producer, "orders", { sink });
    await expect.poll(sink).not.toHaveLength(0); // The service is at work.

    function crash() {
      service.kill("SIGKILL");
      service = spawn("node", ["invoicing.js", table], options);
    }
    await cluster.scenario(name, { crash });
    await traffic.waitForAcks(100);

    await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
  },
);
