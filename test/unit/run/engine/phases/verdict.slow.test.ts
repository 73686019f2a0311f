// Runs of the model application that are too rare to leave to the random cases of verdict.property.slow.test.ts.
import { describe, expect, test } from "vitest";
import type { Design, Reaction } from "./model-application.ts";
import { playModel, type Step } from "./model-trial.ts";

const DESIGN: Design = {
  feed: "topic",
  partitionCount: 2,
  sinkCount: 2,
  batchSize: 1,
  commitsEarly: false,
  startSeconds: 0,
};
const LOSS = { kind: "lose", sink: null } as const;

function step(reaction: Reaction, stage: Step["stage"] = "ordinary"): Step {
  return { stage, outageSeconds: 0, reaction };
}

test.for([
  ["the outputs in a healthy sink", { partition: null, sink: 0 }],
  ["the commits of a healthy partition", { partition: 0, sink: null }],
] as const)("one-wait: %s do not prolong the wait for a stuck one", async ([, part]) => {
  const { errorKinds } = await playModel(DESIGN, [
    { stage: "ordinary", outageSeconds: 130, reaction: { kind: "none" } },
    { stage: "ordinary", outageSeconds: 130, reaction: { kind: "pause", seconds: 150, ...part } },
  ]);
  expect(errorKinds).toEqual(["stalled"]);
});

test("required-arrives: the last batch does not make a stall of an earlier loss", async () => {
  const { errorKinds } = await playModel({ ...DESIGN, batchSize: 4 }, [
    { stage: "ordinary", outageSeconds: 0, reaction: { kind: "lose", sink: 0 } },
  ]);
  expect(errorKinds).toEqual(["missing"]);
});

test("required-arrives: input that is dropped after an invalid one is pending only if it is uncommitted", async () => {
  // The inputs just before the invalid one stay in an open batch, which holds back the commits.
  const design = { ...DESIGN, partitionCount: 1, sinkCount: 1, batchSize: 4 };
  const plan = [step({ kind: "invalid", handling: "drop-all" }, "irreversible")];
  const uncommitted = await playModel(design, plan);
  expect(uncommitted).toMatchObject({ verdict: "passed", isBlocked: true, truth: { dropped: 0 } });
  expect(uncommitted.totals.absent?.pending).toBe(uncommitted.lostIds.length);

  const committed = await playModel({ ...design, commitsEarly: true }, plan);
  expect(committed.verdict).not.toBe("passed");
  expect(committed.totals.absent?.pending).toBe(0);
});

test.for([4, 5, 6])("one-wait: an open window of %i at the end is no harm", async (batchSize) => {
  const design = { ...DESIGN, batchSize, keepsLastBatch: true };
  expect(await playModel(design, [step({ kind: "none" })])).toMatchObject({ verdict: "passed" });
});

test("harm-stays: input that only the last stop delivers is a stall", async () => {
  const design = { ...DESIGN, commitsEarly: true };
  expect((await playModel(design, [step({ kind: "strand" })])).errorKinds).toEqual(["stalled"]);
});

describe.for([
  ["the next step's restart", step({ kind: "none" }, "restarting")],
  ["a crash during the next step", { ...step({ kind: "none" }), crashes: true }],
] as const)("harm-stays: %s", ([, next]) => {
  describe.for([
    { commitsEarly: false, bails: false },
    { commitsEarly: false, bails: true },
    { commitsEarly: true, bails: false },
    { commitsEarly: true, bails: true },
  ])("with commitsEarly=$commitsEarly and bail=$bails", ({ commitsEarly, bails }) => {
    const play = (reaction: Reaction) =>
      playModel({ ...DESIGN, commitsEarly }, [step(reaction, "restarting"), next], bails);

    test("does not cure input that a restart has stranded", async () => {
      expect((await play({ kind: "strand" })).errorKinds).toEqual(["stalled"]);
    });

    test("follows once the application has delivered that input by itself", async () => {
      const result = await play({ kind: "delay", seconds: 60 });
      expect(result).toMatchObject({ verdict: "passed", stepCount: 2 });
    });
  });
});

test("harm-stays: a sink error in a later wait excuses only the input that has not had its time", async () => {
  const plan = [step(LOSS), { ...step({ kind: "hide" }), losesInput: true }];
  const { verdict, missingIds, lostIds } = await playModel({ ...DESIGN, hasKnownLoss: true }, plan);
  expect(lostIds).toHaveLength(2);
  expect([verdict, missingIds]).toEqual(["failed", lostIds.slice(0, 1)]);
});

test.for([
  ["failed", LOSS],
  ["inconclusive", { kind: "none" }],
] as const)(
  "harm-stays: a service that rejects all input is restarted, and the run ends as %s",
  async ([verdict, next]) => {
    const result = await playModel({ ...DESIGN, feed: "http" }, [
      step({ kind: "reject" }),
      step(next),
    ]);
    expect(result).toMatchObject({ verdict, stepCount: 2, missingIds: result.lostIds });
  },
);

test("one-wait: a service that rejects all input again is not restarted again", async () => {
  const plan = Array.from({ length: 5 }, () => step({ kind: "reject" }));
  const result = await playModel({ ...DESIGN, feed: "http" }, plan);
  expect(result).toMatchObject({ verdict: "inconclusive", stepCount: 2, timeoutCount: 2 });
});

test("one-wait: a loss after the run has failed costs no timeout, and is undecided", async () => {
  const plan = [step(LOSS), step(LOSS, "irreversible"), step({ kind: "none" }, "irreversible")];
  const { missingIds, lostIds, totals, doubts, ...result } = await playModel(DESIGN, plan);
  expect(result).toMatchObject({ verdict: "failed", stepCount: 3 });
  expect(result.seconds).toBeLessThan(120);
  expect(missingIds).toEqual(lostIds.slice(0, 1));
  expect(totals.absent).toMatchObject({ missing: 1, undecided: 1 });
  expect(doubts).toMatchObject([{ code: "undecided" }]);
});

test("one-wait: a stall after the run has failed ends the faults, and its step is undecided", async () => {
  const stall = { kind: "pause", seconds: Infinity, partition: null, sink: null } as const;
  const loss = { ...step(LOSS), outageSeconds: 5 };
  const plan = [loss, step(stall, "irreversible"), step({ kind: "none" }, "irreversible")];
  expect(await playModel(DESIGN, plan)).toMatchObject({
    errorKinds: ["missing"],
    stepResults: ["failed", "undecided"],
    timeoutCount: 1,
  });
});

test.for(["stop", "exit"] as const)(
  "one-wait: a run that has failed names the invalid input at which the application is stuck: %s",
  async (handling) => {
    const plan = [step(LOSS), step({ kind: "invalid", handling }, "irreversible")];
    const { doubts, ...result } = await playModel(DESIGN, plan);
    expect(result).toMatchObject({ errorKinds: ["missing"], timeoutCount: 1 });
    expect(doubts[0]?.reason).toContain("seems to be stuck at an input with a truncated value");
  },
);

test("one-wait: a run that has failed has no doubt if all later input arrives", async () => {
  const plan = [
    step(LOSS),
    step({ kind: "delay", seconds: 20 }, "irreversible"),
    { ...step({ kind: "none" }, "irreversible"), outageSeconds: 35 },
  ];
  const result = await playModel({ ...DESIGN, commitsEarly: true }, plan);
  expect(result).toMatchObject({ errorKinds: ["missing"], doubts: [], stepCount: 3 });
});

test("one-wait: input that was lost before a stall gets no second timeout after it", async () => {
  const stall = step({ kind: "pause", seconds: Infinity, partition: 1, sink: null });
  const plan = [{ ...stall, losesInput: true }];
  const result = await playModel({ ...DESIGN, hasKnownLoss: true }, plan);
  expect(result).toMatchObject({ missingIds: result.lostIds, timeoutCount: 1 });
});

test("with the option bail, no step follows the one that has lost input", async () => {
  const result = await playModel(DESIGN, [step(LOSS), step({ kind: "none" })], true);
  expect(result).toMatchObject({ missingIds: result.lostIds, stepCount: 1, doubts: [] });
});

test("harm-stays: input that a rejecting service delivers only after its restart is a stall", async () => {
  const plan = [step({ kind: "exit", seconds: 95 })];
  const { errorKinds } = await playModel({ ...DESIGN, feed: "http" }, plan);
  expect(errorKinds).toEqual(["stalled"]);
});

test("harm-stays: a restart that never ends hides no earlier loss", async () => {
  const design = { ...DESIGN, feed: "http", startSeconds: Infinity } as const;
  const result = await playModel(design, [step(LOSS), step({ kind: "reject" })]);
  expect(result).toMatchObject({ verdict: "failed", missingIds: result.lostIds });
});

test.for<[string, Reaction]>([
  [
    "They arrived only after the run had restarted the application.",
    { kind: "pause", seconds: Infinity, partition: null, sink: null },
  ],
  ["It arrived only after the wait had run out.", { kind: "delay", seconds: 120 }],
  ["the cluster healthy in the end.", { kind: "exit", seconds: Infinity }],
])("the message of a stall ends with: %s", async ([end, reaction]) => {
  const last = { ...step({ kind: "none" }, "irreversible"), outageSeconds: 35 };
  const { messages } = await playModel({ ...DESIGN, commitsEarly: reaction.kind === "delay" }, [
    step(reaction),
    last,
  ]);
  expect(messages.map((each) => each.slice(-end.length))).toEqual([end]);
});

test.for([1, 3])(
  "one-wait: of three irreversible steps, only the %i that delay input cost a wait",
  async (count) => {
    const plan = [0, 1, 2].map((index) =>
      step(index < count ? { kind: "delay", seconds: 60 } : { kind: "none" }, "irreversible"),
    );
    const { verdict, seconds } = await playModel(DESIGN, plan);
    expect([verdict, Math.floor(seconds / 60)]).toEqual(["passed", count]);
  },
);
