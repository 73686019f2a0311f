// One holdfast.yaml for a whole system, in outbox/: a login, ids from the server, Debezium's outbox, and a consumer on the host.
import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { beforeAll, describe, expect, inject } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { holdfast } from "../../support/cli.ts";
import { freePorts } from "../../support/ports.ts";
import { reportIn, test } from "../run/support.ts";
import { buildConnectImage } from "./connect-image.ts";
import { isolatedDocker } from "./isolated-docker.ts";
import { providePostgresImage } from "./postgres-image.ts";

const PORTS = ["5432", "8080", "8083", "9092"];
const POLL_MS = 500;

/** Copies the project, with free ports in the place of those that it publishes. Resolves with that of PostgreSQL. */
async function copyProject(folder: string): Promise<number | undefined> {
  const ports = await freePorts(PORTS.length);
  const published = new RegExp(`(?<=localhost:|")(${PORTS.join("|")})`, "g");
  cpSync("test/e2e/docker/outbox", folder, { recursive: true });
  for (const file of ["compose.yaml", "holdfast.yaml", "shipping.js"]) {
    const text = readFileSync(join(folder, file), "utf8");
    const moved = text.replace(published, (port) => String(ports[PORTS.indexOf(port)]));
    writeFileSync(join(folder, file), moved);
  }
  symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  return ports[0];
}

/** Resolves with the ids of the committed orders. It polls, because the run removes the database when it ends. */
async function ordersUntil(end: Promise<unknown>, port: number | undefined): Promise<string[]> {
  const pool = new pg.Pool({ host: "127.0.0.1", port, user: "postgres", password: "example" });
  pool.on("error", ignore);
  let ids: string[] = [];
  while (await Promise.race([end.then(() => false), sleep(POLL_MS, true)])) {
    const result = await pool.query<{ id: string }>("select id::text from orders").catch(ignore);
    ids = result?.rows.map(({ id }) => id) ?? ids;
  }
  await pool.end();
  return ids;
}

/** Resolves with the report of a run, and with the committed orders that were not shipped. */
async function runShop(folder: string, line: string, outbox: string) {
  const port = await copyProject(folder);
  const running = holdfast(line, { folder, env: { OUTBOX: outbox, ...isolatedDocker(folder) } });
  const orders = await ordersUntil(running, port);
  const { code, stdout, stderr } = await running;
  expect(code, stdout + stderr).toBeOneOf([0, 3]);
  const shipped = new Set(readFileSync(join(folder, "shipments.log"), "utf8").match(/\d+/g));
  expect(orders).toEqual(expect.arrayContaining([...shipped]));
  const report = reportIn(join(folder, "holdfast-report"));
  return { report, orders, lost: orders.filter((id) => !shipped.has(id)) };
}

describe.skipIf(inject("dockerProblem") !== "")(
  "a shop with an outbox under the default faults",
  { timeout: 40 * 60_000 },
  () => {
    beforeAll(() => Promise.all([providePostgresImage(), buildConnectImage()]).then(ignore));

    test("passes if an order and its event are one transaction", async ({ folder }) => {
      const { report, orders, lost } = await runShop(folder, "run", "in-transaction");
      expect([report.verdict, lost]).toEqual(["passed", []]);
      expect(orders.length).toBeGreaterThan(100);
      expect(report.dependencies?.broken).toEqual(["db"]);
    });

    test("fails if the event is written after the commit", async ({ folder }) => {
      const { report, lost } = await runShop(
        folder,
        "run --bail --recovery-timeout 30s",
        "after-commit",
      );
      const errors = report.findings.filter(({ severity }) => severity === "error");
      expect([report.verdict, ...new Set(errors.map(({ kind }) => kind))]).toEqual([
        "failed",
        "missing",
      ]);
      // An order whose request has failed may be lost too, but is not required.
      expect(errors.reduce((sum, { count }) => sum + count, 0)).toBeLessThanOrEqual(lost.length);
      for (const { trace } of errors) expect(lost.map((id) => `id ${id}`)).toContain(trace.record);
    });
  },
);
