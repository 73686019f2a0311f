// Explores `ledger.cjs` under the faults on its database that the default run leaves out.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { beforeAll, expect } from "vitest";
import { explorationIn, reportIn, test } from "../../e2e/run/support.ts";
import { holdfast } from "../../support/cli.ts";
import { PEERS_FOLDER } from "../../support/python.ts";
import { applyEdit } from "../support/mutants.ts";
import { startPostgres } from "../support/postgres.ts";
import { install } from "../support/run.ts";

const FOLDER = "test/field/mutants";
const CORRECT = readFileSync(join(FOLDER, "ledger.cjs"), "utf8");
/** It takes a query that has timed out for a slow success, so only a hang exposes it. */
const LOSSY = Object.entries({
  "DATABASE_URL }": "DATABASE_URL, query_timeout: 8000 }",
  "throw error;": "if (!/timeout/.test(error.message)) throw error;",
}).reduce(applyEdit, CORRECT);
/** It gives up on a record after three attempts, which an outage outlasts. */
const IMPATIENT = applyEdit(CORRECT, ["{ heartbeat }", "{ heartbeat, attempts: 3 }"]);

beforeAll(() => install(FOLDER));

test("a correct consumer survives each hang with a fault of Kafka's", async ({ folder }) => {
  const faults = ["reset", "slow", "hang", "hang-eviction", "hang-rebalance", "hang-restart"].map(
    (name) => `dependency-${name}`,
  );
  const command = await prepare(folder, CORRECT);
  const { code, stdout, stderr } = await command(`explore --faults ${faults.join(",")} --depth 1`);
  expect(code, stdout + stderr).toBe(0);
  const { points = [] } = explorationIn(folder) ?? {};
  expect(points.map(({ outcome, state }) => [outcome, state])).toEqual(
    faults.map((name) => [name, "survived"]),
  );
});

test("a loss at a hang is shrunk to that step, and replays on Apache Kafka", async ({ folder }) => {
  const command = await prepare(folder, LOSSY);
  const { code, stdout, stderr } = await command(
    "explore --faults dependency-reset,dependency-hang --depth 1 --recovery-timeout 10s",
  );
  expect(code, stdout + stderr).toBe(3);
  const loss = { kind: "missing", count: 1, fault: { scenario: "dependency-hang" } };
  expect(explorationIn(folder)?.failures).toMatchObject([
    {
      findings: [loss],
      plan: { steps: [{ scenario: "dependency-hang", endpoint: "DATABASE_URL" }] },
      replays: { count: 3, failed: 3 },
    },
  ]);

  const replay = await command("replay holdfast-exploration/failures/1 --target kafka");
  expect(replay.code, replay.stdout + replay.stderr).toBe(3);
  expect(reportIn(join(folder, "holdfast-replay"))).toMatchObject({
    target: { kind: "kafka" },
    findings: [loss],
  });
});

test(
  "four jobs that share a database find the failures of one job",
  { timeout: 1_800_000 },
  async ({ folder }) => {
    const faults = ["down", "reset", "lost-response"].map((name) => `dependency-${name}`);
    const command = await prepare(folder, IMPATIENT);
    const explore = async (jobs: number) => {
      const { code, stdout, stderr } = await command(
        `explore --jobs ${jobs} --budget unlimited --faults ${faults.join(",")},application-restart,application-crash --depth 1 --recovery-timeout 10s`,
      );
      expect(code, stdout + stderr).toBe(3);
      const { end, points = [], failures = [] } = explorationIn(folder) ?? {};
      const causes = failures.flatMap(({ findings }) =>
        findings.map(({ kind, causeCode }) => `${kind} ${causeCode}`),
      );
      const states = Object.fromEntries(points.map(({ outcome, state }) => [outcome, state]));
      return { end, states, causes: new Set(causes) };
    };

    const one = await explore(1);
    expect(one).toMatchObject({
      end: "complete",
      states: {
        "dependency-down": "failed",
        "dependency-reset": "survived",
        "application-crash": "survived",
      },
    });
    expect(await explore(4)).toEqual(one);
  },
);

/** Describes an application in `folder`, and returns a function that runs `holdfast` there. All runs share one table. */
async function prepare(folder: string, source: string, options: object = {}) {
  const { env, query } = await startPostgres();
  await query("create table orders (id bigint); create table inbox (id bigint primary key)");
  cpSync(join(FOLDER, "shop.cjs"), join(folder, "shop.cjs"));
  writeFileSync(join(folder, "ledger.cjs"), source);
  const description = {
    command: [process.execPath, "ledger.cjs"],
    feed: "topic:orders",
    dependency: ["DATABASE_URL"],
    expect: ['exec:psql "$DATABASE_URL" -Atc "select id from orders"'],
    ...options,
  };
  writeFileSync(join(folder, "holdfast.yaml"), JSON.stringify(description));
  const modules = resolve(PEERS_FOLDER, "field/mutants/node_modules");
  return (line: string) => holdfast(line, { folder, env: { ...env, NODE_PATH: modules } });
}
