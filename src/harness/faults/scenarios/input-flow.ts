// Scenarios in which valid input comes differently than usual: all at once, in transactions, or twice.
import type { InputVariant } from "../../timeline/run-events.ts";
import type { ApplicationTimeouts, FeedControl } from "../application.ts";
import { FETCHES, WRITES } from "../steps.ts";
import type { HeldRequest } from "../target.ts";
import type { Scenario, ScenarioRun, Situation } from "../types.ts";

/** Bursts grow by `factor` until one takes `workMs`, or until the next would exceed `maxCount`. */
const BURST = { minCount: 4, maxCount: 1_000, factor: 4, workMs: 1_200 };

/** The number of inputs that had arrived at a time. */
interface Sample {
  readonly timeMs: number;
  readonly count: number;
}

/** The work in a pile, its max size, and the longest timeout of a group member that it outlasts. */
interface Pile {
  readonly workMs: number;
  readonly maxCount: number;
  readonly maxTimeoutMs: number;
}
const SHORT_PILE: Pile = { workMs: 2_500, maxCount: 2_000, maxTimeoutMs: 20_000 };
const LONG_PILE: Pile = { workMs: 20_000, maxCount: 10_000, maxTimeoutMs: 45_000 };

/** Consecutive ids go to different partitions, of which a new topic has three. */
const SPREAD_COUNT = 3;
/** How long a marker stays the last entry of its partition, and how long a later repetition waits. */
const QUIET_MS = 700;

const INPUT_SCENARIO = {
  apis: [...WRITES, ...FETCHES],
  needs: ["application"],
  isOnInput: true,
} as const;

export const BACKLOG: Scenario = {
  ...INPUT_SCENARIO,
  description: "Bursts of input come, and more piles up while an instance is down.",
  estimatedMs: 9_000,
  stage: "restarting",
  isDefault: isFed,
  appliesTo: isFed,
  play: withFeed((run, feed, first) => playBacklog(run, feed, first, SHORT_PILE)),
};

export const LONG_BACKLOG: Scenario = {
  ...INPUT_SCENARIO,
  description: "Input for at least 20 seconds of work piles up while an instance is down.",
  estimatedMs: 35_000,
  stage: "restarting",
  appliesTo: isFed,
  play: withFeed((run, feed, first) => playBacklog(run, feed, first, LONG_PILE)),
};

export const ABORTED_INPUT: Scenario = {
  ...INPUT_SCENARIO,
  description: "Some input comes in transactions, most of which are aborted.",
  estimatedMs: 4_000,
  needs: ["application"],
  isDefault: isFedByTopic,
  appliesTo: isFedByTopic,
  play: withFeed(async (run, feed) => {
    if (!(await sendTransactions(run, feed, ["committed", ...spread("aborted")]))) return;
    await feed.whileDrained(async () => {
      const inputs = await feed.send(spread("aborted"));
      run.log(`The feed aborted ${inputs.filter((input) => input !== null).length} more.`);
      await run.wait(QUIET_MS);
      run.log("For a moment, the marker of an abort was the last entry of a partition.");
    });
  }),
};

export const ABORTED_INPUT_RESTART: Scenario = {
  ...ABORTED_INPUT,
  description: "Input is aborted while an instance is down, so that it resumes at those records.",
  estimatedMs: 6_000,
  stage: "restarting",
  isDefault: false,
  play: withFeed((run, feed, first) =>
    run.restartApplication(first, () => sendTransactions(run, feed, spread("aborted"))),
  ),
};

export const REPEATED_INPUT: Scenario = {
  ...INPUT_SCENARIO,
  description: "Some inputs are sent twice: at once, or after their output has arrived.",
  estimatedMs: 2_000,
  isDefault: isFedIdempotent,
  appliesTo: isFedIdempotent,
  play: withFeed(async (run, feed) => {
    const earlier = await sendOrdinary(feed, SPREAD_COUNT);
    for (let count = 0; count < SPREAD_COUNT; count += 1)
      await repeat(run, feed, await sendOrdinary(feed, 1));
    await feed.waitForOutput(earlier, run.timeouts().recoveryMs);
    await run.wait(QUIET_MS);
    await repeat(run, feed, earlier);
  }),
};

export const REPEATED_INPUT_RESTART: Scenario = {
  ...REPEATED_INPUT,
  description: "Some inputs are sent again after an instance has restarted.",
  estimatedMs: 6_000,
  stage: "restarting",
  isDefault: false,
  play: withFeed(async (run, feed, first) => {
    const earlier = await sendOrdinary(feed, SPREAD_COUNT);
    await feed.waitForOutput(earlier, run.timeouts().recoveryMs);
    // Both copies of these are there at the start, and so come in one batch.
    const pileUp = async () => repeat(run, feed, await sendOrdinary(feed, SPREAD_COUNT));
    if (await run.restartApplication(first, feed.isStored ? pileUp : undefined))
      await repeat(run, feed, earlier);
  }),
};

function isFed({ hasFeed, sink }: Situation): boolean {
  return hasFeed && sink !== null;
}

function isFedByTopic({ hasTopicFeed }: Situation): boolean {
  return hasTopicFeed;
}

function isFedIdempotent(situation: Situation): boolean {
  return isFed(situation) && situation.isIdempotent;
}

/** These scenarios hold no request. The first only shows that the application runs, and which instance to restart. */
function withFeed(
  play: (run: ScenarioRun, feed: FeedControl, first: HeldRequest) => Promise<unknown>,
): Scenario["play"] {
  return async (run, first) => {
    await run.allowTraffic();
    if (run.feed === null) run.skip("The run does not supply the application's input.");
    else await play(run, run.feed, first);
  };
}

async function playBacklog(
  run: ScenarioRun,
  feed: FeedControl,
  first: HeldRequest,
  pile: Pile,
): Promise<void> {
  const perMs = await measureWithBursts(run, feed);
  // A restart could cure a stall, and only a topic or a file keeps input while the application is down.
  if (perMs === null || !feed.isStored) return;
  const count = countOf(perMs * workMsOf(pile, run.timeouts()), pile.maxCount);
  let inputs: readonly number[] = [];
  await run.restartApplication(first, async () => {
    inputs = await sendOrdinary(feed, count);
    run.log(`${inputs.length} inputs piled up.`);
  });
  await feed.waitForOutput(inputs, run.timeouts().recoveryMs);
}

/**
 * Resolves with the inputs that the application handles in a millisecond, or with null if it has not accepted and
 * delivered all of a burst.
 */
async function measureWithBursts(run: ScenarioRun, feed: FeedControl): Promise<number | null> {
  const sample = (): Sample => ({ timeMs: run.elapsedMs(), count: feed.arrivedCount() });
  let count = countOf(feed.arrivalsPerMs() * 2 * BURST.workMs, BURST.maxCount);
  for (; ; count *= BURST.factor) {
    const start = sample();
    const inputs = await sendOrdinary(feed, count);
    // To refuse input, as with HTTP 429, is one way to handle a burst.
    const isRefused = inputs.length < count;
    run.log(
      `A burst of ${count} inputs came${isRefused ? `, with ${inputs.length} accepted` : ""}.`,
    );
    const { recoveryMs } = run.timeouts();
    if (!(await feed.waitForOutput(inputs.slice(0, 1), recoveryMs))) return null;
    const first = sample();
    if (!(await feed.waitForOutput(inputs.slice(1), recoveryMs)) || isRefused) return null;
    const end = sample();
    if (end.timeMs - start.timeMs >= BURST.workMs || count * BURST.factor > BURST.maxCount)
      return speedOf(start, first, end);
  }
}

/**
 * Leaves out the time until a burst's first output, which is latency. Output that comes all at once does not show when
 * its work was done, so it counts with the whole time, which errs toward a smaller backlog.
 */
function speedOf(start: Sample, first: Sample, end: Sample): number {
  const since = ({ count, timeMs }: Sample): number =>
    (end.count - count) / Math.max(1, end.timeMs - timeMs);
  const isGradual = end.timeMs - first.timeMs >= BURST.workMs / 2;
  return Math.max(
    since(start),
    isGradual ? Math.min(since(first), BURST.factor * since(start)) : 0,
  );
}

/** One poll may return only the partitions of one broker, so a pile needs the work of two poll intervals. */
function workMsOf({ workMs, maxTimeoutMs }: Pile, timeouts: ApplicationTimeouts): number {
  const ifShort = (timeoutMs: number): number => (timeoutMs <= maxTimeoutMs ? timeoutMs : 0);
  return Math.max(workMs, 1.25 * ifShort(timeouts.sessionMs), 2 * ifShort(timeouts.pollIntervalMs));
}

function countOf(wanted: number, maxCount: number): number {
  return Math.min(maxCount, Math.max(BURST.minCount, Math.ceil(wanted)));
}

function spread(variant: InputVariant): InputVariant[] {
  return Array.from({ length: SPREAD_COUNT }, () => variant);
}

/** Resolves with the inputs that were accepted. */
async function sendOrdinary(feed: FeedControl, count: number): Promise<number[]> {
  const inputs = await feed.send(Array.from({ length: count }, () => null));
  return inputs.filter((input) => input !== null);
}

/** Resolves with whether the cluster has taken any. */
async function sendTransactions(
  run: ScenarioRun,
  feed: FeedControl,
  variants: readonly InputVariant[],
): Promise<boolean> {
  const inputs = feed.variants.includes("aborted") ? await feed.send(variants) : [];
  const count = inputs.filter((input, at) => input !== null && variants[at] === "aborted").length;
  if (count === 0) run.skip("The feed could not write its input in a transaction.");
  else run.log(`The feed wrote ${count} inputs in transactions, and aborted them.`);
  return count > 0;
}

async function repeat(
  run: ScenarioRun,
  feed: FeedControl,
  inputs: readonly number[],
): Promise<void> {
  const ids = await feed.repeat(inputs);
  if (ids.length > 0) run.log(`The feed sent ${ids.join(", ")} again.`);
}
