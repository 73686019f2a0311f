import { describe, expect, test } from "vitest";
import { FEED_CLIENT_ID } from "../../../../../src/timeline/run-events.ts";
import { Script } from "../support/script.ts";

const FED = { clientId: FEED_CLIENT_ID };
const STRICT = { guarantee: ["exactly-once", "ordered"], failOn: ["abandoned"] } as const;

function on(target: Script["target"], ...config: ConstructorParameters<typeof Script>): Script {
  return Object.assign(new Script(...config), { target });
}

/** Makes every sample late, and hides unclean elections. */
function sampleLate(script: Script, lagMs: number): void {
  script.sample = ({ partitionStates }) => ({
    partitionStates: partitionStates.map((state) => ({
      ...state,
      timeMs: state.timeMs + lagMs,
      isUnclean: false,
    })),
  });
}

describe("a sampled history", () => {
  test("explains the loss of an unreplicated tail, although the new leader is seen late", async () => {
    const script = on("kafka");
    script.send(["a"], { acks: 1 });
    script.send(["b", "c"], { acks: 1 });
    script.fault("kill", [1]);
    script.elect(2, { keep: 1 });
    script.sample = ({ partitionStates }) => ({
      partitionStates: partitionStates.map((state) => ({
        ...state,
        timeMs: state.timeMs + state.leaderEpoch * 20_000,
      })),
    });
    const { findings, target } = await script.audit();
    expect(target.kind).toBe("kafka");
    expect(findings).toMatchObject([{ kind: "lost", count: 2, fault: { kind: "kill" } }]);
    expect(findings[0]?.cause).toContain("node 2 was seen as the leader");
    expect(findings[0]?.fix.text).toContain("acks=all");
    expect(findings[0]?.trace.steps.at(-1)?.text).toMatch(/^The proxy learned that node 2/);
  });

  test("says that the cause of a loss under acks=all is not known, and does not blame Holdfast", async () => {
    const script = on("kafka");
    script.send(["a"]);
    script.elect(2, { keep: 0, isUnclean: true });
    sampleLate(script, 0);
    const { findings } = await script.audit();
    expect(findings).toMatchObject([{ kind: "lost", fault: null }]);
    expect(findings[0]?.cause).toMatch(/^The cause is not known/);
    expect(JSON.stringify(findings)).not.toContain("Holdfast");
  });

  test("does not take an idempotent retry to a new leader for a loss", async () => {
    const script = on("kafka");
    script.send(["a"], { sequence: 0, result: "no-response", isStored: true });
    script.elect(2);
    script.send(["a"], { sequence: 0, ackAt: 0 });
    sampleLate(script, 5000);
    expect(await script.audit(STRICT)).toMatchObject({ verdict: "passed", findings: [] });
  });

  test.each([
    { leader: null, expected: [] },
    { leader: 2, expected: ["error lost orders-0 1 at 0"] },
  ])(
    "compares the acknowledging node with the epoch's leader $leader",
    async ({ leader, expected }) => {
      const script = on("kafka");
      script.send(["a"]);
      script.sample = ({ partitionStates }) => ({
        partitionStates: partitionStates.map((state) => ({ ...state, leader })),
      });
      expect(await script.findings()).toEqual(expected);
    },
  );

  test("finds a skipped record although the first sample is later than the commit", async () => {
    const script = on("kafka");
    script.send(["a"]);
    script.send(["b"]);
    script.join();
    script.fetch(0, 0);
    script.commit(2);
    sampleLate(script, 5000);
    expect(await script.findings()).toEqual(["error skipped orders-0 1 at 1"]);
  });

  test("does not take a late first sample for a partition that was added", async () => {
    const script = on("kafka");
    script.send(["a"]);
    script.join();
    script.lookUpLatest();
    script.commit(1);
    sampleLate(script, 5000);
    expect(await script.findings()).toEqual(["warning skipped orders-0 1 at 0"]);
  });

  test.each([
    ["compaction has removed it", (script: Script) => script.compactAway(1), []],
    ["it is lost", (script: Script) => script.elect(2, { keep: 1 }), ["lost"]],
  ])("judges an absent record without the topic's configs, if %s", async (_, remove, kinds) => {
    const script = on("kafka", { isCompacted: true, minInsyncReplicas: 1 });
    script.send(["a"]);
    script.send(["b"], { acks: 1 });
    remove(script);
    script.send([{ key: Buffer.from("b"), value: Buffer.from("new") }]);
    script.sample = ({ topics }) => ({
      topics: topics.map((topic) => ({ ...topic, configs: [] })),
    });
    const { findings, warnings } = await script.audit();
    expect(findings.map(({ kind }) => kind)).toEqual(kinds);
    expect(warnings.map(({ code }) => code)).toEqual([
      ...(kinds.length === 0 ? ["records-removed"] : []),
      "configs-unreadable",
      "acks-below-all",
      "no-idempotence",
    ]);
  });
});

describe("requests without a response", () => {
  test.each([
    { isStored: true, expected: [] },
    { isStored: false, expected: ["error lost orders-0 1"] },
  ] as const)(
    "looks for an acks=0 batch without an offset in the log (stored: $isStored)",
    async ({ isStored, expected }) => {
      const script = on("kafka");
      script.send(["a"], { acks: 0, result: "no-response", isStored });
      expect(await script.findings()).toEqual(expected);
    },
  );

  test("counts an unanswered commit only once the coordinator has returned its offset", async () => {
    const script = on("kafka");
    script.send(["a"], FED);
    script.send(["b"], FED);
    script.join();
    script.fetch(0, 0);
    script.commit(2, { isAcknowledged: false });
    expect(await script.findings()).toEqual([]);
    script.fetchCommitted(2);
    expect(await script.findings()).toEqual(["error skipped orders-0 1 at 1"]);
  });
});
