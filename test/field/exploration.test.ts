// Explores the case `ledger` under faults on its database.
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { explorationIn, reportIn, test } from "../e2e/run/support.ts";
import { holdfast } from "../support/cli.ts";
import { outputOf } from "../support/programs.ts";
import { variantsOf } from "./support/cases.ts";
import { prepare } from "./support/workspace.ts";

test("a correct consumer survives each hang with a fault of Kafka's", async ({ folder }) => {
  const faults = [
    "dependency-flaky",
    "dependency-slow",
    "waiting/none",
    "waiting/eviction",
    "waiting/rebalance",
    "application-restart",
  ];
  const command = await ledgerIn(folder, "correct");
  const { code, stdout, stderr } = await command(`explore --faults ${faults.join(",")} --depth 1`);
  expect(code, stdout + stderr).toBe(0);
  const { points = [] } = explorationIn(folder) ?? {};
  expect(points.map(({ outcome, state }) => `${outcome} ${state}`).toSorted()).toEqual(
    faults.map((name) => `${name} survived`).toSorted(),
  );
});

test("a loss at a hang is shrunk to that step, and replays on Apache Kafka", async ({ folder }) => {
  const command = await ledgerIn(folder, "timeout-swallowed");
  const { code, stdout, stderr } = await command(
    "explore --faults dependency-flaky,waiting/none --depth 1 --recovery-timeout 10s",
  );
  expect(code, stdout + stderr).toBe(3);
  const loss = { kind: "missing", count: 1, fault: { scenario: "waiting/none" } };
  expect(explorationIn(folder)?.failures).toMatchObject([
    {
      findings: [loss],
      plan: { steps: [{ scenario: "waiting/none", endpoint: "DATABASE_URL" }] },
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
    const faults = ["down", "slow", "lost-response"].map((name) => `dependency-${name}`);
    const command = await ledgerIn(folder, "retry-gives-up");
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
        "dependency-slow": "survived",
        "dependency-lost-response": "survived",
        "application-crash": "survived",
      },
    });
    expect(await explore(4)).toEqual(one);
  },
);

/** Puts a variant in `folder`, and returns a function that runs `holdfast` there. All runs share one table. */
async function ledgerIn(folder: string, name: string) {
  const [variant] = variantsOf(`ledger/${name}`);
  const description = { reset: null, guarantee: null, known: null, topic: null };
  const env = await prepare({ ...variant, description }, folder, onTestFinished);
  const tables = "create table orders (id bigint); create table inbox (id bigint primary key)";
  await outputOf("psql", [env["DATABASE_URL"]!, "-c", tables]);
  return (line: string) => holdfast(line, { folder, env });
}
