// The rules of the verdict, as properties of runs against a model application.
import { expect, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import { type Arbitrary, fc } from "../../../../support/fast-check.ts";
import { IS_FULL } from "../../../../support/volume.ts";
import type { Design, Handling, Reaction } from "./model-application.ts";
import { playModel, type Step } from "./model-trial.ts";

/** Each commit plays the same cases, whatever HOLDFAST_SEED is. */
const RUNS = IS_FULL ? { numRuns: 200 } : { numRuns: 8, seed: 1 };
const MAX_BATCH_SIZE = 4;
/** The recovery timeout, less the time in which a batch fills. */
const MAX_DELAY_SECONDS = 90 - MAX_BATCH_SIZE;
const NONE = { kind: "none" } as const;

const between = (min: number, max: number) => fc.integer({ min, max });
const oneOrAll = fc.constantFrom(null, 0, 1, 2);
const designs: Arbitrary<Design> = fc.record({
  feed: fc.constantFrom("topic", "http"),
  partitionCount: between(1, 3),
  sinkCount: between(1, 2),
  batchSize: fc.constantFrom(1, MAX_BATCH_SIZE),
  keepsLastBatch: fc.boolean(),
  commitsEarly: fc.boolean(),
  keepsOwnOffsets: fc.constantFrom(false, false, true),
  hasDeadLetters: fc.boolean(),
  instanceCount: fc.constantFrom(1, 2),
  startSeconds: between(0, 59),
  hasKnownLoss: fc.boolean(),
});
const pauses = (seconds: Arbitrary<number>): Arbitrary<Reaction> =>
  fc.record({ kind: fc.constant("pause"), seconds, partition: oneOrAll, sink: oneOrAll });
const leaves = (seconds: Arbitrary<number>): Arbitrary<Reaction> =>
  fc.record({ kind: fc.constant("leave"), seconds, isSilent: fc.boolean() });
const invalid = (...handlings: Handling[]): Arbitrary<Reaction> =>
  fc.record({ kind: fc.constant("invalid"), handling: fc.constantFrom(...handlings) });
const shortTimes = fc.oneof(between(1, MAX_DELAY_SECONDS), fc.constant(MAX_DELAY_SECONDS));
const harmless = fc.oneof(
  fc.record({ kind: fc.constantFrom("none", "repeat") }),
  fc.record({ kind: fc.constantFrom("delay", "exit", "divert"), seconds: shortTimes }),
  pauses(shortTimes),
  leaves(shortTimes),
  invalid("skip"),
);
const losses = fc.record({ kind: fc.constant("lose"), sink: oneOrAll });
const forEver = fc.constant(Infinity);
const stalls = fc.oneof(
  pauses(forEver),
  leaves(forEver),
  fc.record({ kind: fc.constant("divert"), seconds: forEver }),
);
const strands = fc.constant({ kind: "strand" } as const);
const blocks = invalid("stop", "exit");
const crashLoops = fc.constant({ kind: "exit", seconds: Infinity } as const);
const harmful = fc.oneof(losses, stalls, strands, crashLoops, invalid("drop-batch", "drop-all"));

function steps(reaction: Arbitrary<Reaction>): Arbitrary<Step> {
  return fc
    .record({
      stage: fc.constantFrom("ordinary", "restarting", "irreversible"),
      outageSeconds: fc.constantFrom(0, 5, 35, 130),
      reaction,
    })
    .map((step) => (step.reaction.kind === "invalid" ? { ...step, stage: "irreversible" } : step));
}

/** Plans with these reactions in this order, and harmless ones around them. */
function plansWith(...reactions: Arbitrary<Reaction>[]): Arbitrary<Step[]> {
  const others = fc.array(steps(harmless), { maxLength: 2 });
  const parts = reactions.flatMap((each) => [steps(each).map((step) => [step]), others]);
  return fc.tuple(others, ...parts).map((lists) => lists.flat());
}

interface Given {
  readonly design: Design;
  readonly plan: readonly Step[];
  readonly bails: boolean;
}

type Result = Awaited<ReturnType<typeof playModel>>;

/** Checks each plan against some design, with or without the option `bail`. Whatever the plan, the sum must be true. */
function forAll(
  plans: Arbitrary<Step[]>,
  check: (result: Result, given: Given) => void | Promise<void>,
): Promise<void> {
  const property = fc.property(designs, plans, fc.boolean(), async (design, plan, bails) => {
    const result = await playModel(design, plan, bails);
    expectTrueSum(result);
    await check(result, { design, plan, bails });
  });
  return fc.assert(property, RUNS);
}

/** Compares the line that adds up with what the model has done. */
function expectTrueSum({ totals, truth, verdict, errorKinds, ...model }: Result): void {
  const { accepted, arrived = 0, alternatives = [], apart } = totals;
  const { pending, unchecked, missing, stalled, undecided, ...excused } = totals.absent!;
  const deadLettered = alternatives[0]?.count ?? 0;
  expect([accepted, apart?.invalid]).toEqual([truth.accepted, model.invalidCount]);
  expect(arrived + deadLettered + pending + unchecked + missing + stalled + undecided).toBe(
    accepted,
  );
  expect(excused).toEqual({ beforeStart: 0, removed: 0, known: 0 });
  // An input that has arrived only after a stall counts as stalled.
  expect(arrived).toBeLessThanOrEqual(truth.arrived);
  expect(deadLettered).toBeLessThanOrEqual(truth.deadLettered);
  expect(arrived + deadLettered + stalled).toBeGreaterThanOrEqual(
    truth.arrived + truth.deadLettered,
  );
  expect(pending).toBeLessThanOrEqual(truth.uncommitted);
  expect(missing + stalled + undecided).toBeGreaterThanOrEqual(truth.dropped);
  if (missing > 0) expect(errorKinds).toContain("missing");
  if (stalled > 0) expect(errorKinds).toContain("stalled");
  if (undecided > 0) expect(model.doubts).not.toEqual([]);
  if (verdict === "passed")
    expect([missing, stalled, undecided, model.hasNeededRestart]).toEqual([0, 0, 0, false]);
}

/**
 * Expects that a run with harm does not pass, with one exception. If an application drops all input after an invalid one,
 * its open batch may never fill, so that it commits nothing more. A restart would read the dropped input again, and the
 * timeline is that of an application that has stopped at the invalid input.
 */
function expectNoPassUnlessBlocked({ verdict, isBlocked, truth }: Result, { design }: Given): void {
  const isAllUncommitted = truth.uncommitted > 0 && truth.dropped + truth.held === 0;
  const isOnlyBlocked = design.batchSize > 1 && isBlocked && isAllUncommitted;
  if (!isOnlyBlocked) expect(verdict).not.toBe("passed");
}

test("required-arrives: a loss fails, and only lost inputs are missing", () =>
  forAll(plansWith(losses, fc.oneof(harmless, losses)), (result, { design }) => {
    expect(result.verdict).toBe("failed");
    // A last batch may keep the group from committing past the lost input, which then looks stalled too.
    if (design.batchSize === 1) expect(result.errorKinds).toEqual(["missing"]);
    expect(result.missingIds).toContain(result.lostIds[0]);
    expect(result.lostIds).toEqual(expect.arrayContaining(result.missingIds));
    if (design.hasKnownLoss === true) expect(result.missingIds).toHaveLength(result.lostIds.length);
  }));

test("one-wait: a run that has failed waits out no second timeout", () =>
  forAll(
    plansWith(fc.oneof(losses, stalls, strands), fc.oneof(harmful, blocks), harmful),
    ({ verdict, timeoutCount }, { design }) => {
      expect(verdict).toBe("failed");
      if (design.hasKnownLoss !== true) expect(timeoutCount).toBe(1);
    },
  ));

test("one-wait: a run that may still pass waits once for each loss, and leaves none undecided", () =>
  forAll(plansWith(losses, losses, losses), ({ totals, timeoutCount }, { design }) => {
    if (design.hasKnownLoss !== true) return;
    expect(timeoutCount).toBeLessThanOrEqual(3);
    expect(totals.absent?.undecided).toBe(0);
  }));

test("one-wait: repeats, batches, restarts and delays below the timeout pass", () =>
  forAll(plansWith(harmless, harmless), (result, { design, plan }) => {
    // An early commit is a risk until a kill has tested it.
    const expected =
      design.commitsEarly && result.doubts.length > 0
        ? { verdict: "inconclusive", doubts: [{ code: "committed-without-output" }] }
        : { verdict: "passed", doubts: [] };
    expect(result).toMatchObject({ ...expected, stepCount: plan.length });
  }));

test("one-wait: a pause beyond the timeout fails, however busy the other partitions and sinks are", () =>
  forAll(
    fc
      .tuple(steps(fc.constant(NONE)), steps(pauses(between(105, 150))))
      .map(([first, second]) => [first, { ...second, stage: "ordinary" }]),
    (result) => expect(result.verdict).toBe("failed"),
  ));

test("one-wait: the application's own exits do not stop the clock", () =>
  forAll(plansWith(crashLoops), (result) => expect(result.verdict).toBe("failed")));

test("harm-stays: a stall fails, although a restart cures it", () =>
  forAll(plansWith(stalls), (result, { design, plan, bails }) => {
    expect(result.verdict).toBe("failed");
    if (!bails) expect(result.errorKinds).toEqual(["stalled"]);
    if (design.hasKnownLoss === true) expect(result.stepCount).toBe(plan.length);
  }));

test("harm-stays: a stall hides no earlier loss, and no later one while the run may still pass", () =>
  forAll(plansWith(losses, stalls, losses), (result, { design }) => {
    // Without commits, nothing shows that a stall which lasts to the end does not hold the lost input too.
    if (design.keepsOwnOffsets !== true) expect(result.missingIds).toContain(result.lostIds[0]);
    if (design.hasKnownLoss !== true) return;
    expect(result.lostIds).toHaveLength(2);
    expect(result.missingIds).toEqual(expect.arrayContaining(result.lostIds));
  }));

test("required-arrives: input that is dropped after an invalid one prevents a pass", () =>
  forAll(plansWith(invalid("drop-batch", "drop-all")), expectNoPassUnlessBlocked));

test("required-arrives: a stop at invalid input never fails, and passes if the rest is in the topic", () =>
  forAll(plansWith(blocks), ({ verdict, truth, stepCount }, { design, plan }) => {
    const isComplete = stepCount === plan.length;
    expect(verdict).not.toBe("failed");
    if (isComplete && truth.held === 0) expect(verdict).toBe("passed");
    // A pass may leave an open window unchecked, and no more.
    if (!isComplete || truth.held >= design.batchSize) expect(verdict).toBe("inconclusive");
  }));

test("harm-stays: a block at invalid input hides no earlier harm", () =>
  forAll(plansWith(fc.oneof(losses, stalls, strands), blocks), (result) =>
    expect(result.verdict).toBe("failed"),
  ));

test("required-arrives: the sum is true for any plan, even an empty one", () =>
  forAll(fc.array(steps(fc.oneof(harmless, harmful, blocks)), { maxLength: 4 }), ignore));

test("harm-stays: a plan of one harmful step does not pass", () =>
  forAll(fc.tuple(steps(harmful)), expectNoPassUnlessBlocked));

test("harm-stays: the steps that --last-failed plays fail again", () =>
  forAll(plansWith(fc.oneof(losses, stalls, strands)), async ({ failedSteps }, { design }) => {
    expect((await playModel(design, failedSteps)).verdict).toBe("failed");
  }));

test.for([false, true])(
  "one-wait: with bail=%s, a retry topic costs at most its delay for each step that uses it",
  (bails) =>
    fc.assert(
      fc.property(designs, between(1, 20), between(0, 10), async (design, count, outage) => {
        const play = (reaction: Reaction) => {
          const step: Step = { stage: "ordinary", outageSeconds: outage, reaction };
          const last: Step = { ...step, stage: "irreversible", reaction: NONE };
          return playModel(
            { ...design, batchSize: 1 },
            [...Array<Step>(count).fill(step), last],
            bails,
          );
        };
        const prompt = await play(NONE);
        const delayed = await play({ kind: "delay", seconds: 60 });
        expect(delayed.verdict).toBe("passed");
        expect(delayed.seconds - prompt.seconds).toBeLessThanOrEqual(count * 60);
      }),
      RUNS,
    ),
);
