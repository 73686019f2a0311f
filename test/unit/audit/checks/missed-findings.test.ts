import { describe, expect, test } from "vitest";
import { auditCluster } from "../../../../src/audit/report/audit.ts";
import { Script } from "./support/script.ts";

// Each harm is followed by the nearest case that is none.

const EXACTLY_ONCE = { guarantee: ["exactly-once"] } as const;
const keys = (count: number) => Array.from({ length: count }, (_, index) => `id-${index}`);

describe("records that the application sends again", () => {
  /** Returns the source of a script whose group reads from a copy of the topic, named "input". */
  function withInput(script: Script): ReturnType<Script["source"]> {
    const source = script.source();
    const input = { topic: "input", topicId: "input" };
    const events = [...source.events()].map((event) =>
      event.kind === "fetch" || event.kind === "assignment"
        ? ({
            ...event,
            partitions: event.partitions.map((each) => ({ ...each, ...input })),
          } as typeof event)
        : event,
    );
    const log = { ...source.finalLogs[0]!, ...input };
    return { ...source, finalLogs: [...source.finalLogs, log], events: () => events };
  }

  test.each([
    ["the same input", 0, "failed"],
    ["new input", 15, "inconclusive"],
  ])("after its group has received %s", async (_name, offset, verdict) => {
    const script = new Script();
    script.join();
    // A slow response makes each repeat a possible retry as well.
    script.send(keys(30), { latencyMs: 100 });
    script.wait(100);
    script.fetch(0, 14);
    script.fetch(offset, 29);
    script.send(keys(30), { connection: "second" });
    expect((await auditCluster(withInput(script), EXACTLY_ONCE)).verdict).toBe(verdict);
  });

  test("after a crash are duplicates only under exactly-once", async () => {
    const script = new Script();
    script.send(keys(30), { sequence: 0 });
    script.fault("application-crash");
    script.send(keys(30), { sequence: 0, producerId: 8, clientId: "restarted" });
    expect(await script.findings(EXACTLY_ONCE)).toEqual(["error duplicated orders-0 30 at 30-59"]);
    expect(await script.audit()).toMatchObject({ verdict: "passed", findings: [] });
  });

  test.each([
    [2, "failed"],
    [3, "inconclusive"],
  ])("%d times among unique records are %s", async (count, verdict) => {
    const script = new Script();
    script.sendUnique(30);
    for (let sent = 0; sent < count; sent += 1) script.send(["a"]);
    expect((await script.audit(EXACTLY_ONCE)).verdict).toBe(verdict);
  });

  test("cannot be told in a topic with few payloads", async () => {
    const script = new Script();
    script.send(["on", "off"]);
    script.fault("application-crash");
    script.send(["on", "off"]);
    expect((await script.audit(EXACTLY_ONCE)).verdict).toBe("inconclusive");
  });

  test("after a crash do not hide a reordered retry", async () => {
    const script = new Script();
    script.send(keys(30));
    script.fault("application-crash");
    script.send(keys(30));
    script.send(["a"], { result: "NOT_ENOUGH_REPLICAS" });
    for (const key of ["b", "a"]) script.send([key]);
    expect(await script.findings()).toEqual(["warning reordered orders-0 1 at 61"]);
  });
});

test("an aborted transaction that is sent again leaves its topic checked", async () => {
  const script = new Script();
  for (const outcome of ["aborted", "committed"] as const) {
    script.send(keys(10), { isTransactional: true, clientId: outcome });
    script.endTransaction(outcome);
  }
  expect((await script.audit(EXACTLY_ONCE)).verdict).toBe("passed");
  script.send(["a"], { result: "no-response", isStored: true });
  script.send(["a"]);
  expect(await script.findings()).toEqual(["warning duplicated orders-0 1 at 23"]);
});

test.each([
  ["in flight together, without idempotence", { latencyMs: 15 }, "inconclusive"],
  ["sent one at a time", {}, "passed"],
  ["of an idempotent producer", { latencyMs: 15, sequence: 0 }, "passed"],
])("the order of requests %s, around a node's crash", async (_name, options, verdict) => {
  const script = new Script();
  for (const key of ["a", "b"]) script.send([key], options);
  script.fault("kill", [1]);
  script.elect(2);
  // The first attempt of "c" went to the dead node, and left no trace.
  for (const key of ["d", "c"]) script.send([key], options);
  expect((await script.audit({ failOn: ["reordered"] })).verdict).toBe(verdict);
});

describe("records that a group leaves out before its first commit", () => {
  test.each<[string, string, (script: Script) => void]>([
    ["error", "it had fetched earlier ones", (script) => script.fetch(0, 0)],
    ["error", "it had a position below them", (script) => script.lookUpLatest()],
    ["warning", "only another client had", (script) => script.fetch(0, 0, { clientId: "other" })],
  ])("are a %s if %s", async (severity, _name, start) => {
    const script = new Script();
    script.send(["first"]);
    script.join();
    start(script);
    script.sendUnique(9);
    script.lookUpLatest();
    script.send(["late"]);
    script.fetch(10, 10);
    script.commit(11);
    expect((await script.findings())[0]).toMatch(new RegExp(`^${severity} skipped .*-9$`));
  });

  test("are a warning if the client looked up the end offset before it joined", async () => {
    const script = new Script();
    script.lookUpLatest();
    script.sendUnique(10);
    script.join();
    script.lookUpLatest();
    script.commit(10);
    expect(await script.findings()).toEqual(["warning skipped orders-0 10 at 0-9"]);
  });
});

test.each([
  ["took effect", true, ["error skipped orders-0 7 at 3-9"]],
  ["was dropped", false, []],
])(
  "the offsets of a transaction whose commit %s without a response",
  async (_name, hasEffect, findings) => {
    const script = new Script();
    script.sendUnique(10);
    script.join();
    script.fetch(0, 2);
    script.commit(10, { isTransactional: true, clientId: "app" });
    script.endTransaction("committed");
    const effectMs = hasEffect ? script.nowMs : undefined;
    Object.assign(script.events.at(-1)!, { isAcknowledged: false, effectMs });
    script.initTransactions();
    expect(await script.findings()).toEqual(findings);
  },
);

test.each([
  ["librdkafka", 1, "error"],
  ["librdkafka", 0, "warning"],
  ["apache-kafka-java", 1, "warning"],
])(
  "a rejected first batch of %s, followed by sequence %d, is a %s",
  async (name, sequence, severity) => {
    const script = new Script();
    script.profile = "kafka";
    script.connect("app", name);
    script.send(["a"], { sequence: 0, result: "NOT_LEADER_OR_FOLLOWER" });
    script.send(["b"], { sequence });
    expect(await script.findings()).toEqual([`${severity} abandoned orders-0 1`]);
  },
);
