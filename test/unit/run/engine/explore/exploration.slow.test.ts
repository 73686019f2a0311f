import { describe, expect, test } from "vitest";
import { conclusionOf } from "../../../../../src/audit/report/summary/verdict.ts";
import type { Finding } from "../../../../../src/audit/report/model/types.ts";
import { mergeStates } from "../../../../../src/run/engine/explore/merge.ts";
import { reportOf } from "../../../../../src/run/engine/explore/report.ts";
import { type Explored, exploreModel, type Model, nameOf } from "./support.ts";

const at = (name: string) => (history: readonly string[]) => history.at(-1) === name;
const idsOf = ({ exploration: { points } }: Explored["report"], state?: string): string[] =>
  points.flatMap((point) => (state === undefined || point.state === state ? point.id : [])).sort();
const plansOf = ({ exploration: { failures } }: Explored["report"]) =>
  failures.map(({ plan }) => plan.steps.map(nameOf));

describe("a correct application", () => {
  test("passes once every point has hit it, with many points in each run", async () => {
    const { report, runs } = await exploreModel({});
    expect(report).toMatchObject({
      verdict: "passed",
      exploration: { end: "complete" },
      doubts: [],
    });
    expect(idsOf(report, "survived")).toEqual(idsOf(report));
    expect(new Set(idsOf(report)).size).toBe(report.exploration.points.length);
    expect(runs[0]).toEqual([]);
    expect(runs.length).toBeLessThan(report.exploration.points.length / 5);
  });

  test("gets points for the requests of its recoveries, its starts and its shutdown", async () => {
    const { report } = await exploreModel({});
    expect(report.exploration.points.map(({ subject }) => subject)).toEqual(
      expect.arrayContaining([
        "Metadata in a recovery",
        "OffsetForLeaderEpoch in a recovery",
        "InitProducerId at startup",
        "ListOffsets at the first start",
        "LeaveGroup at shutdown",
        "Produce at shutdown",
      ]),
    );
  });

  test("gets single faults before pairs, and likely ones before rare ones", async () => {
    const order: string[] = [];
    const reporters = [{ onPoint: ({ id }: { id: string }) => void order.push(id) }];
    const { report } = await exploreModel({}, { depth: 2, reporters });
    const pairs = new Set(
      report.exploration.points.flatMap(({ id, faultCount }) => (faultCount === 2 ? id : [])),
    );
    expect(pairs.size).toBeGreaterThan(0);
    const indexOf = (id: string): number => order.indexOf(id);
    expect(indexOf("Produce: lost-response")).toBeLessThan(
      indexOf("Produce: UNKNOWN_SERVER_ERROR"),
    );
    expect(indexOf("Produce: silent-connection")).toBeLessThan(
      order.findIndex((id) => pairs.has(id)),
    );
  });

  test("is inconclusive if a fault never hits a steady request, but not if it misses a provoked one", async () => {
    const steady = await exploreModel({ misses: (step) => step === "Fetch UNKNOWN_SERVER_ERROR" });
    expect(steady.report.verdict).toBe("inconclusive");
    expect(steady.report.doubts[0]?.reason).toContain('"Fetch: UNKNOWN_SERVER_ERROR"');
    const provoked = await exploreModel({ misses: (step) => step.startsWith("Metadata ") });
    expect(provoked.report.verdict).toBe("passed");
    expect(idsOf(provoked.report, "not-reached")).toContain("Metadata in a recovery: lost-request");
  });
});

test("the scenarios with which a run begins follow the routine events", async () => {
  const { runs } = await exploreModel({});
  const steps = runs.flat();
  const first = steps.indexOf("Heartbeat rebalance") + 1;
  expect(steps.slice(first, first + 3)).toEqual([
    "application-crash",
    "write-rejection",
    "application-crash-before-commit",
  ]);
});

test("a name in the option faults that hits nothing is inconclusive", async () => {
  const { report } = await exploreModel({}, { faults: ["Produce", "EndTxn", "lost-request"] });
  expect(report.doubts).toMatchObject([
    { reason: "These faults never hit the application: EndTxn." },
  ]);
});

test("a scenario that has nothing to test is not reached, and prevents no pass", async () => {
  const { report } = await exploreModel({ skips: (step) => step === "reassignment" });
  expect([report.verdict, idsOf(report, "not-reached")]).toEqual([
    "passed",
    ["Scenario: reassignment"],
  ]);
});

describe("a scenario that has nothing to test, but disturbs the application,", () => {
  const model: Model = { skips: (step) => step === "reassignment", playedAs: "disturbance" };
  const options = { faults: ["leader-move", "reassignment"] };

  test("prevents no pass", async () => {
    expect((await exploreModel(model)).report.verdict).toBe("passed");
  });

  test("is blamed for its harm, with a plan that does as much", async () => {
    const harm = (history: readonly string[]) => (at("disturbance")(history) ? {} : null);
    const { report } = await exploreModel({ ...model, harm }, options);
    expect([idsOf(report, "failed"), plansOf(report)]).toEqual([
      ["Scenario: reassignment"],
      [["disturbance"]],
    ]);
  });

  test("keeps its doubt", async () => {
    const { report } = await exploreModel(
      { ...model, doubts: (history) => (history.includes("disturbance") ? ["not-started"] : []) },
      options,
    );
    expect(idsOf(report, "inconclusive")).toEqual(["Scenario: reassignment"]);
  });
});

test.for([
  [["sink-unreadable"], "passed"],
  [["reused-id"], "inconclusive"],
  [["sink-unreadable", "input-rejected"], "inconclusive"],
] as const)("the doubts %j of a single run leave an exploration %s", async ([codes, verdict]) => {
  const { report } = await exploreModel(
    { doubts: (_, count) => (count === 2 ? [...codes] : []) },
    { faults: ["leader-move"] },
  );
  expect(report.verdict).toBe(verdict);
});

test("the option skip leaves a scenario out", async () => {
  const { report } = await exploreModel({}, { skip: ["reassignment"] });
  expect(report).toMatchObject({ verdict: "passed" });
  expect(idsOf(report)).not.toContain("Scenario: reassignment");
});

describe("failures", () => {
  test("one does not hide another, and equal ones are reported once", async () => {
    const harm: Model["harm"] = (history) => {
      if (at("OffsetCommit UNKNOWN_SERVER_ERROR")(history)) return { kind: "stalled" };
      return history.at(-1)?.startsWith("Produce NOT_ENOUGH_REPLICAS") === true ? {} : null;
    };
    const { report } = await exploreModel({ harm });
    expect(report).toMatchObject({ verdict: "failed", exploration: { end: "complete" } });
    expect(report.exploration.failures.map(({ findings }) => findings[0]?.kind)).toEqual([
      "missing",
      "stalled",
    ]);
    expect(report.exploration.failures[0]?.points.length).toBeGreaterThan(1);
    expect(plansOf(report)[1]).toEqual(["OffsetCommit UNKNOWN_SERVER_ERROR"]);
    expect(report.exploration.failures[1]).toMatchObject({
      isShrunk: true,
      replays: { count: 3, failed: 3 },
    });
    expect(idsOf(report, "untried")).toEqual([]);
  });

  test("two are equal if the codes of their causes are, whatever their words", async () => {
    const harms: Record<string, Partial<Finding>> = {
      "Produce drop-response": { causeCode: "sought-past", cause: "One." },
      "Produce drop-request": { causeCode: "sought-past", cause: "Another." },
      "Produce move-leader": { causeCode: "reset-to-end", cause: "One." },
    };
    const harm: Model["harm"] = (history) => harms[history.at(-1) ?? ""] ?? null;
    const { report } = await exploreModel({ harm }, { faults: ["Produce"] });
    expect(
      report.exploration.failures.map(({ findings }) => findings[0]?.causeCode).sort(),
    ).toEqual(["reset-to-end", "sought-past"]);
  });

  test("a duplicate, which only the audit shows, is blamed on its own point", async () => {
    const harm: Model["harm"] = (history) =>
      at("Produce drop-response")(history) ? { kind: "duplicated" } : null;
    const { report } = await exploreModel({ harm }, { faults: ["Produce"], bail: true });
    expect(idsOf(report, "failed")).toEqual(["Produce: lost-response"]);
    expect(report.exploration.end).toBe("bail");
  });

  test("one that needs two faults in order is shrunk to those two", async () => {
    const steps = ["Produce drop-response", "Produce NOT_LEADER_OR_FOLLOWER"];
    const harm: Model["harm"] = (history) =>
      history.slice(-2).join() === steps.join() ? {} : null;
    const { report } = await exploreModel({ harm }, { depth: 2, bail: true });
    expect(plansOf(report)).toEqual([steps]);
  });

  test("one that needs a much earlier point of its run keeps only that", async () => {
    const steps = ["Fetch move-leader", "Fetch UNKNOWN_LEADER_EPOCH"];
    const harm: Model["harm"] = (history) =>
      history.includes(steps[0]!) && at(steps[1]!)(history) ? {} : null;
    const { report } = await exploreModel({ harm }, { faults: ["Fetch"] });
    expect(plansOf(report)).toEqual([steps]);
    expect(report.exploration.points.find(({ state }) => state === "failed")?.note).toContain(
      '"Fetch: leader-moved"',
    );
  });

  test("one that no replay repeats is still reported", async () => {
    let count = 0;
    const harm: Model["harm"] = (history) =>
      at("Produce drop-response")(history) && ++count === 1 ? {} : null;
    const { report } = await exploreModel({ harm }, { faults: ["Produce"] });
    expect(report.verdict).toBe("failed");
    expect(report.exploration.failures[0]).toMatchObject({
      isRare: true,
      replays: { count: 3, failed: 0 },
    });
  });

  test.for([
    ["shrinking", 2],
    ["a replay", 3],
  ] as const)("another kind of harm in %s is a failure of its own", async ([, lossAt]) => {
    let count = 0;
    const harm: Model["harm"] = (history) =>
      at("Produce drop-response")(history)
        ? { kind: ++count === lossAt ? "missing" : "duplicated" }
        : null;
    const { report } = await exploreModel({ harm }, { faults: ["Produce"], bail: true });
    expect(report.findings.map(({ kind }) => kind)).toEqual(["duplicated", "missing"]);
  });

  test("shrinking does not replace a loss with the duplicates that came with it", async () => {
    let count = 0;
    const harm: Model["harm"] = (history) => {
      if (!at("Produce drop-response")(history)) return null;
      return ++count === 1 ? [{ kind: "missing" }, { kind: "duplicated" }] : { kind: "duplicated" };
    };
    const { report } = await exploreModel({ harm }, { faults: ["Produce"], bail: true });
    expect(report.findings.map(({ kind }) => kind)).toContain("missing");
  });

  test("the trial that ends the shrinking is not one of the three replays", async () => {
    let count = 0;
    const harm: Model["harm"] = (history) =>
      at("Produce drop-response")(history) && ++count <= 2 ? {} : null;
    const { report } = await exploreModel({ harm }, { faults: ["Produce"] });
    expect(report.exploration.failures[0]).toMatchObject({
      isShrunk: true,
      replays: { count: 3, failed: 0 },
    });
  });
});

describe("an application that cannot be explored", () => {
  test("one that fails without faults gets none", async () => {
    const { report, runs } = await exploreModel({ harm: () => ({}) });
    expect(report).toMatchObject({
      verdict: "failed",
      exploration: { end: "failed-without-faults", points: [] },
    });
    expect(runs).toEqual([[]]);
  });

  test("one that does not start has broken", async () => {
    const { report } = await exploreModel({ starts: () => false });
    expect(report).toMatchObject({
      verdict: "inconclusive",
      exploration: { end: "broke", runCount: 1 },
    });
  });

  test("one that starts only once is told to reset its state", async () => {
    const { report } = await exploreModel(
      { starts: (_running, runCount) => runCount === 1 },
      { jobs: 2 },
    );
    expect(report.exploration.end).toBe("broke");
    expect(report.doubts[0]?.remedy).toContain("--reset");
  });
});

test("harm that only shows beside other jobs is a failure", async () => {
  const harm: Model["harm"] = (history, count) =>
    count > 1 && at("Produce drop-response")(history) ? {} : null;
  const { report } = await exploreModel({ harm }, { jobs: 3, faults: ["Produce", "OffsetCommit"] });
  expect(report.verdict).toBe("failed");
});

describe("splitting the work", () => {
  test("an exhausted budget is inconclusive, and later calls repeat no point", async () => {
    const whole = await exploreModel({});
    const played: string[] = [];
    const options = {
      budgetMs: 200_000,
      reporters: [{ onPoint: ({ id }: { id: string }) => void played.push(id) }],
    };
    let last = await exploreModel({}, options);
    expect(last.report).toMatchObject({ verdict: "inconclusive", exploration: { end: "budget" } });
    while (last.report.exploration.end === "budget")
      last = await exploreModel({}, options, last.state);
    expect(last.report).toMatchObject({ verdict: "passed", exploration: { end: "complete" } });
    expect(played.sort()).toEqual(idsOf(whole.report));
  });

  test.for([1, 2] as const)(
    "shards and jobs cover the points of one run at depth %i",
    async (depth) => {
      const whole = await exploreModel({}, { depth });
      const shards = await Promise.all(
        [1, 2, 3].map((index) =>
          exploreModel({}, { depth, jobs: index, shard: { index, count: 3 } }),
        ),
      );
      for (const { report } of shards)
        expect(report.exploration.points.length).toBeLessThan(
          0.6 * whole.report.exploration.points.length,
        );
      const merge = (some: typeof shards) =>
        reportOf(mergeStates(some.map(({ state }) => state)), "out", []);
      expect(merge(shards)).toMatchObject({
        verdict: "passed",
        exploration: { end: "complete" },
        run: { shard: undefined },
      });
      expect(idsOf(merge(shards), "survived")).toEqual(idsOf(whole.report));
      expect(merge(shards.slice(1)).doubts[0]?.reason).toBe("These shards are missing: 1/3.");
      expect(merge(shards.slice(1)).verdict).toBe("inconclusive");
    },
  );
});

describe("a dependency", () => {
  const call = {
    kind: "dependency-call",
    endpoint: "db",
    protocol: "postgresql",
    operation: "INSERT",
    inputs: [0],
    clientPort: 1,
    startMs: 1,
    status: "00000",
    fault: null,
    effect: "applied",
  } as const;
  const options = { dependencies: ["db=localhost:1"], env: { DB: "{db}" } };

  test("gets each outcome of its protocol, and the pairs with Kafka's faults", async () => {
    const { report } = await exploreModel({ calls: [call, call] }, options);
    const outcomes = report.exploration.points.flatMap((each) =>
      each.subject === "Scenario for db" ? each.outcome : [],
    );
    expect(outcomes).toEqual(
      expect.arrayContaining(["dependency-down", "application-restart", "retrying/rebalance"]),
    );
    expect(outcomes).not.toContain("http-429");
  });

  test("stated-scope: is named in a pass as broken if any run of any shard has broken it", async () => {
    const dependencies: Model["dependencies"] = (history) => {
      const [broken, spared] = history.includes("dependency-down") ? [["db"], []] : [[], ["db"]];
      return { broken, spared, unused: ["cache"], undescribed: ["127.0.0.1:6379"] };
    };
    const model = { calls: [call, call], dependencies };
    const shards = await Promise.all(
      [1, 2].map((index) => exploreModel(model, { ...options, shard: { index, count: 2 } })),
    );
    const merged = reportOf(mergeStates(shards.map(({ state }) => state)), "out", []);
    expect(conclusionOf(merged).notes[0]).toBe(
      "Faults hit: db. No faults on: Kafka, the process, cache (never called) and the database at :6379 (add --dependency).",
    );
  });

  test("keeps its points beside those of another when shards are merged", async () => {
    const other = { ...call, endpoint: "archive" };
    const { report, state } = await exploreModel({ calls: [call, call, other, other] }, options);
    expect(idsOf(report)).toContain("Scenario for archive: dependency-down");
    expect(idsOf(reportOf(mergeStates([state]), "out", []))).toEqual(idsOf(report));
  });

  const withoutIds = (...timesMs: number[]) =>
    timesMs.map((startMs) => ({ ...call, inputs: [], startMs }));
  const stateAfter = async (model: Model) => {
    const { report } = await exploreModel(model, options);
    return [
      report.verdict,
      report.exploration.points.find(({ id }) => id === "Scenario for db: dependency-down")?.state,
    ];
  };

  test("whose calls show no id, as under TLS, gets faults if they recur", async () => {
    const calls = withoutIds(0, 500, 1_000, 1_500, 2_000);
    expect(await stateAfter({ calls })).toEqual(["passed", "survived"]);
    // They were those of a long migration.
    const misses = (step: string) => step.startsWith("dependency-");
    expect(await stateAfter({ calls, misses })).toEqual(["passed", "not-reached"]);
  });

  test("that is called only briefly at the start gets none", async () => {
    expect(await stateAfter({ calls: withoutIds(0, 1, 2, 3, 4) })).toEqual(["passed", undefined]);
  });
});

test.for([
  [undefined, ["", " for 122 s"]],
  [10_000, ["", " for 32 s", " for 122 s"]],
  [130_000, [""]],
] as const)(
  "an outage of %s ms is repeated just past each longer timeout",
  async ([outageMs, lengths]) => {
    const { report } = await exploreModel({}, { faults: ["write-outage"], outageMs });
    expect(report.exploration.points.map(({ id }) => id).sort()).toEqual(
      lengths.map((length) => `Scenario: write-outage${length}`).sort(),
    );
  },
);

test("plays a scenario that it leaves out by default, if the user names it", async () => {
  const { report } = await exploreModel({}, { faults: ["lost-ack"] });
  expect(report.exploration.points).toMatchObject([{ outcome: "lost-ack", state: "survived" }]);
});
