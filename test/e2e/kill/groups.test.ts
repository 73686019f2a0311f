import { describe, expect, test } from "vitest";
import { type Config, startCluster } from "../../../src/index.ts";
import { BROKER_DEFAULTS, START_TIMEOUT_MS, startBroker } from "../../support/clusters.ts";
import { until } from "../../support/until.ts";
import { type Attempt, auditGroups, type Observation } from "./group-audit.ts";
import {
  BUSY_GROUPS,
  type GroupKillPlan,
  type GroupKillReport,
  killGroupRounds,
  TOPIC,
} from "./group-rounds.ts";
import { KafkaJsMember } from "./kafkajs-member.ts";
import { NO_ROLLING } from "./rounds.ts";
import { roundsOf } from "./share.ts";

const EACH: Omit<GroupKillPlan, "rounds"> = {
  strategy: "range",
  ackedPerRound: 60,
  memberCommitsPerRound: 3,
  crash: "kill",
};
const MANY: GroupKillPlan = { rounds: roundsOf(200), ...EACH };
/** A round takes about a second, or five on a busy machine. */
const MANY_TIMEOUT_MS = 1_800_000;
const FULL: GroupKillPlan = {
  rounds: roundsOf(30),
  ...EACH,
  strategy: "cooperative-sticky",
  crash: "powerOff",
};
/** Several rounds, because a commit lost in one power loss may be overwritten before it is checked. */
const SHORT: GroupKillPlan = { rounds: 6, ...EACH, crash: "powerOff" };
const FAILOVER: GroupKillPlan = { rounds: 5, ...EACH };

/** Runs the kill rounds against a single broker. */
async function killBroker(plan: GroupKillPlan, config: Config = {}): Promise<GroupKillReport> {
  await using cluster = await startBroker({ ...BUSY_GROUPS, ...config });
  return await killGroupRounds(cluster, plan);
}

function printReport(name: string, report: GroupKillReport): void {
  const worst = (values: readonly number[]) => Math.max(...values).toFixed(1);
  console.log(
    `${name}: ${report.rounds} rounds (and ${report.lateRounds} with a late kill), ` +
      `${report.acked} commits acked, ${report.memberCommits} of them by ${report.members} members, ` +
      `${report.rejected} rejected, ${report.deleted} group deletions; ${report.observations} observations: ` +
      `${report.lost.length} lost, ${report.revived.length} revived; ` +
      `ack to kill at most ${worst(report.ackToKillMs)} ms, restart at most ${worst(report.restartMs)} ms`,
  );
}

function expectNothingLost(report: GroupKillReport): void {
  expect(report.lost).toEqual([]);
  expect(report.revived).toEqual([]);
}

describe("auditGroups", () => {
  const attempt = (id: string, triedNs: bigint, outcome: Attempt["outcome"]): Attempt => ({
    id,
    groupId: "group",
    triedNs,
    offsets: id.startsWith("delete") ? null : new Map([[0, Number(triedNs)]]),
    outcome,
    settledNs: outcome === "unknown" ? null : triedNs + 1n,
  });
  const observe = (id: string | null, offset: number): Observation => ({
    when: "then",
    groupId: "group",
    partition: 0,
    id,
    offset,
    startNs: 100n,
    endNs: 110n,
  });
  const audit = (attempts: readonly Attempt[], seen: Observation) => {
    const { lost, revived } = auditGroups(attempts, [seen]);
    return `${lost.length} lost, ${revived.length} revived`;
  };
  const acked = [attempt("a", 10n, "acked"), attempt("b", 20n, "acked")];
  const deleted = [...acked, attempt("delete", 30n, "acked")];

  test.each([
    ["accepts the last acked commit", acked, observe("b", 20), "0 lost, 0 revived"],
    ["reports an older commit as lost", acked, observe("a", 10), "1 lost, 0 revived"],
    ["reports a missing offset as lost", acked, observe(null, -1), "1 lost, 0 revived"],
    [
      "reports an offset that differs from the commit",
      acked,
      observe("b", 10),
      "0 lost, 1 revived",
    ],
    ["reports a commit that was never made", acked, observe("c", 10), "0 lost, 1 revived"],
    [
      "reports a rejected commit",
      [attempt("r", 5n, "rejected")],
      observe("r", 5),
      "0 lost, 1 revived",
    ],
    [
      "accepts a commit with unknown outcome",
      [attempt("u", 5n, "unknown")],
      observe("u", 5),
      "0 lost, 0 revived",
    ],
    [
      "reports a commit made after the observation",
      [attempt("u", 115n, "acked")],
      observe("u", 115),
      "0 lost, 1 revived",
    ],
    ["accepts no offset for a deleted group", deleted, observe(null, -1), "0 lost, 0 revived"],
    ["reports a deleted group's commit", deleted, observe("b", 20), "0 lost, 1 revived"],
  ])("%s", (_name, attempts, seen, expected) => {
    expect(audit(attempts, seen)).toBe(expected);
  });
});

describe("kill -9 of the coordinator under committing librdkafka consumers", () => {
  test(
    "loses no acked commit and revives none, without any fsync",
    async () => {
      const report = await killBroker(MANY);
      printReport("kill -9, OS page cache", report);
      expectNothingLost(report);
    },
    MANY_TIMEOUT_MS,
  );

  test("fails over to another of three brokers without loss, also for a kafkajs consumer", async () => {
    await using cluster = await startCluster({
      profile: "durable",
      config: { ...BROKER_DEFAULTS, ...BUSY_GROUPS, "offsets.topic.num.partitions": 1 },
      timeoutMs: START_TIMEOUT_MS,
    });
    const members: KafkaJsMember[] = [];
    const problems: string[] = [];
    let ackedCount = 0;
    // A member that lost its id rejoins only after its old session expires, and each failover
    // restarts that timer.
    const betweenRounds = async () => {
      const current = (members[0] ??= await KafkaJsMember.start(cluster.bootstrapServers, TOPIC));
      await until(() => current.ackedCount > ackedCount, "the kafkajs consumer commits again");
      ackedCount = current.ackedCount;
      problems.push(...(await current.problems()));
    };
    const report = await killGroupRounds(cluster, { ...FAILOVER, betweenRounds }).finally(() =>
      members[0]?.stop(),
    );
    printReport("kill -9 of the coordinator, one of three", report);
    expectNothingLost(report);
    expect(problems, problems.join("\n")).toEqual([]);
  });

  test("loses no acked commit in a power loss with flush.messages=1", async () => {
    const config = { "holdfast.disk.page.cache": "file", "log.flush.interval.messages": 1 };
    const report = await killBroker(FULL, config);
    printReport("power loss, flush.messages=1", report);
    expectNothingLost(report);
  });

  test("detects lost commits in a power loss without flushing (negative control)", async () => {
    const config = { "holdfast.disk.page.cache": "file", ...NO_ROLLING };
    const report = await killBroker(SHORT, config);
    printReport("power loss, no flush", report);
    expect(report.lost.length).toBeGreaterThan(0);
  });
});
