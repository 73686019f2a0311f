// The rules of the verdict, as properties of runs against a model application.
import { expect, test } from "vitest";
import { type Arbitrary, fc } from "../../../../support/fast-check.ts";
import { IS_FULL } from "../../../../support/volume.ts";
import type { Design, Reaction } from "./model-application.ts";
import { playModel, type Step } from "./model-trial.ts";

const RUNS = { numRuns: IS_FULL ? 200 : 25 };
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
  commitsEarly: fc.boolean(),
  startSeconds: between(0, 59),
});
const pauses = (seconds: Arbitrary<number>): Arbitrary<Reaction> =>
  fc.record({ kind: fc.constant("pause"), seconds, partition: oneOrAll, sink: oneOrAll });
const shortTimes = fc.oneof(between(1, MAX_DELAY_SECONDS), fc.constant(MAX_DELAY_SECONDS));
const harmless = fc.oneof(
  fc.record({ kind: fc.constantFrom("none", "repeat") }),
  fc.record({ kind: fc.constantFrom("delay", "exit"), seconds: shortTimes }),
  pauses(shortTimes),
);
const losses = fc.record({ kind: fc.constant("lose"), sink: oneOrAll });
const stalls = pauses(fc.constant(Infinity));
const crashLoops = fc.constant({ kind: "exit", seconds: Infinity } as const);

function steps(reaction: Arbitrary<Reaction>): Arbitrary<Step> {
  return fc.record({
    stage: fc.constantFrom("ordinary", "restarting", "irreversible"),
    outageSeconds: fc.constantFrom(0, 5, 35, 130),
    reaction,
  });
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

/** Checks each plan against some design, with or without the option `bail`. */
function forAll(
  plans: Arbitrary<Step[]>,
  check: (result: Awaited<ReturnType<typeof playModel>>, given: Given) => void,
): Promise<void> {
  const property = fc.asyncProperty(designs, plans, fc.boolean(), async (design, plan, bails) => {
    check(await playModel(design, plan, bails), { design, plan, bails });
  });
  return fc.assert(property, RUNS);
}

test("required-arrives: a loss fails, and exactly the lost inputs are missing", () =>
  forAll(plansWith(losses, fc.oneof(harmless, losses)), (result, { design }) => {
    expect(result.verdict).toBe("failed");
    // A last batch may keep the group from committing past the lost input, which then looks stalled too.
    if (design.batchSize === 1) expect(result.errorKinds).toEqual(["missing"]);
    expect(result.missingIds.toSorted()).toEqual(result.lostIds.toSorted());
  }));

test("one-wait: repeats, batches, restarts and delays below the timeout pass", () =>
  forAll(plansWith(harmless, harmless), (result, { plan }) => {
    expect(result).toMatchObject({ verdict: "passed", doubts: [], stepCount: plan.length });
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
  forAll(plansWith(stalls), (result, { plan, bails }) => {
    expect(result.verdict).toBe("failed");
    if (!bails) expect(result).toMatchObject({ errorKinds: ["stalled"], stepCount: plan.length });
  }));

test("harm-stays: a stall hides no earlier or later loss", () =>
  forAll(plansWith(losses, stalls, losses), (result, { bails }) => {
    expect(result.missingIds).toEqual(expect.arrayContaining(result.lostIds));
    if (!bails) expect(result.lostIds).toHaveLength(2);
  }));

test.for([false, true])(
  "one-wait: with bail=%s, the cost of a retry topic does not grow with the number of steps",
  (bails) =>
    fc.assert(
      fc.asyncProperty(designs, between(1, 20), between(0, 10), async (design, count, outage) => {
        const play = (reaction: Reaction) => {
          const step: Step = { stage: "ordinary", outageSeconds: outage, reaction };
          const last: Step = { ...step, stage: "irreversible", reaction: NONE };
          return playModel(
            { ...design, batchSize: 1 },
            [...Array<Step>(count).fill(step), last],
            bails,
          );
        };
        const [prompt, delayed] = [await play(NONE), await play({ kind: "delay", seconds: 60 })];
        expect(delayed.verdict).toBe("passed");
        // The stage waits once at its end. The option `bail` also waits once, to learn that such input is only late.
        expect(delayed.seconds - prompt.seconds).toBeLessThanOrEqual(bails ? 120 : 60);
      }),
      RUNS,
    ),
);
