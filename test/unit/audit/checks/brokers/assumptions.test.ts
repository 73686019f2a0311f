import { expect, test } from "vitest";
import { assumptionsOf } from "../../../../../src/cli/cluster/owner.ts";
import { ASSUMPTION_CODES } from "../../../../../src/audit/checks/results/types.ts";
import {
  describeAssumption,
  KAFKA_PROFILE,
} from "../../../../../src/audit/report/findings/assumptions.ts";
import { combine } from "../../../../../src/audit/report/combine.ts";
import { conclusionOf } from "../../../../../src/audit/report/summary/verdict.ts";
import { ClusterState } from "../../../../../src/timeline/cluster-events.ts";
import { FEED_CLIENT_ID } from "../../../../../src/timeline/run-events.ts";
import { auditReport } from "../../../../support/audit-reports.ts";
import { Script } from "../support/script.ts";

async function codesOf(script: Script, options?: Parameters<Script["send"]>[1]) {
  script.send(["a"], options);
  return (await script.audit()).assumptions.map(({ code }) => code);
}

test("a pass names the defaults of a topic without configs", async () => {
  const script = new Script();
  script.send(["a"]);
  expect(conclusionOf(await script.audit()).notes).toContain(
    "Assumed for orders: min.insync.replicas=2, fsync of every write. Kafka's defaults are 1 and none: try cluster up --profile kafka.",
  );
});

test.for([
  [{ overridden: ["min.insync.replicas"] }, [], ["fsync"]],
  [{ overridden: ["flush.messages"] }, [], ["min-isr"]],
  [{ minInsyncReplicas: 3, flushMessages: null }, [], []],
  [{}, ["min.insync.replicas=2", "log.flush.interval.messages=1"], []],
  // The controller's value overrides that of one broker.
  [{}, ["min.insync.replicas=1"], ["min-isr", "fsync"]],
] as const)("a topic with %j on nodes with %j assumes %j", async ([config, userConfigs, codes]) => {
  const script = new Script(config);
  script.sample = () => ({ userConfigs });
  expect(await codesOf(script)).toEqual(codes);
});

test("a broker config is the user's only if every node has always had it", () => {
  const cluster = new ClusterState();
  for (const configs of [["a=1", "b=1"], ["b=1"], ["a=1", "b=1"]])
    cluster.read({ kind: "user-configs", configs, timeMs: 0 });
  expect(cluster.userConfigs).toEqual(["b=1"]);
});

test.for([0, 1] as const)("acks=%i rests on the failover, and not on the min ISR", async (acks) => {
  expect(await codesOf(new Script(), { acks })).toEqual(["fsync", "failover"]);
});

test.for([-1, 1] as const)("acks=%i to a single replica rests only on the fsync", async (acks) => {
  expect(await codesOf(new Script({}, [1]), { acks })).toEqual(["fsync"]);
});

test("a pass with a transaction names the error that the coordinator has hidden", async () => {
  const script = new Script();
  script.initTransactions();
  script.send(["a"], { isTransactional: true });
  script.endTransaction("committed");
  expect(conclusionOf(await script.audit()).notes).toContain(
    "Assumed for orders: a transaction waits for the previous one. Kafka returns CONCURRENT_TRANSACTIONS, which not every client retries: try cluster up --profile kafka.",
  );
});

test("the feed's writes assume nothing", async () => {
  expect(await codesOf(new Script(), { clientId: FEED_CLIENT_ID })).toEqual([]);
});

test("the kafka profile assumes nothing", async () => {
  const script = new Script();
  script.profile = "kafka";
  expect(await codesOf(script, { acks: 1 })).toEqual([]);
});

// The kafka profile leaves `power-loss-all` out of the default steps, so a run with only that flag would pass too.
test.for([
  ["fsync", "holdfast run --profile kafka --faults default,power-loss-all"],
  ["flush-interval", "holdfast run --profile kafka --faults default,power-loss-all"],
  ["min-isr", "--profile kafka"],
  ["failover", "--profile kafka"],
] as const)("a run that has assumed %s advises %s", ([code, flags]) => {
  const coverage = { hit: [], missed: [], untested: [], skipped: [] };
  const run = auditReport({ coverage, assumptions: [{ code, topics: ["a"], message: "" }] });
  const texts = [conclusionOf(run).notes.at(-1), combine([run, run]).assumptions[0]?.message];
  expect(texts.map((text) => text?.split(": try ")[1])).toEqual([`${flags}.`, `${flags}.`]);
});

test("a report of several trials has the assumptions of all in two lines", () => {
  const coverage = { hit: [], missed: [], untested: [], skipped: [] };
  const trials = (
    [
      ["fsync", "b"],
      ["failover", "b"],
      ["fsync", "a"],
      ["min-isr", "a"],
    ] as const
  ).map(([code, topic]) =>
    auditReport({ coverage, assumptions: [{ code, topics: [topic], message: "" }] }),
  );
  expect(conclusionOf(combine(trials)).notes.slice(-2)).toEqual([
    "Assumed for a: min.insync.replicas=2; for a, b: fsync of every write. Kafka's defaults are 1 and none: try holdfast run --profile kafka --faults default,power-loss-all.",
    "Assumed for b: Holdfast's safer failover. With acks=0 or 1, Kafka can lose records that survive here: try --profile kafka.",
  ]);
});

test.for([
  [{}, 3, ["min-isr", "fsync", "failover"]],
  [{}, 1, ["fsync"]],
  [{ config: { "log.flush.interval.ms": 1000 } }, 1, ["flush-interval"]],
  [{ config: { "log.flush.interval.ms": 1000, "log.flush.interval.messages": 1 } }, 1, []],
  [
    { config: { "log.flush.interval.ms": 1000, "log.flush.scheduler.interval.ms": 100 } },
    1,
    ["flush-interval"],
  ],
  [{ config: { "min.insync.replicas": 2, "log.flush.interval.messages": 1 } }, 3, ["failover"]],
  [{ profile: "kafka" }, 3, []],
] as const)("the banner of %j with %i brokers assumes %j", ([spec, brokerCount, codes]) => {
  expect(
    assumptionsOf({ profile: "durable", ...spec }, brokerCount).map(({ code }) => code),
  ).toEqual(codes);
});

test.for(ASSUMPTION_CODES)("the statement of %s is its message without the advice", (code) => {
  const { statement, message } = describeAssumption({ code, topics: ["a"] }, KAFKA_PROFILE.flag);
  expect(message).toBe(`${statement}: try --profile kafka.`);
});
