// Scenarios in which valid input comes differently than usual: in transactions, or twice.
import type { InputVariant } from "../../timeline/run-events.ts";
import type { FeedControl } from "../model/application.ts";
import { FETCHES, isFed, WRITES } from "../steps/steps.ts";
import type { HeldRequest } from "../model/fault-target.ts";
import type { Scenario, ScenarioRun, Situation } from "../model/types.ts";

/** Consecutive ids go to different partitions, of which a new topic has three. */
const SPREAD_COUNT = 3;
/** How long a marker stays the last entry of its partition, and how long a later repetition waits. */
const QUIET_MS = 700;
/** The largest fetch that an aborted transaction is made to exceed. Most clients fetch 1 MiB from a partition. */
const MAX_FETCH_BYTES = 16 * 1024 * 1024;

const INPUT_SCENARIO = {
  apis: [...WRITES, ...FETCHES],
  needs: ["application"],
  isOnInput: true,
} as const;

export const ABORTED_INPUT: Scenario = {
  ...INPUT_SCENARIO,
  description: "Some input comes in transactions, most of which are aborted.",
  estimatedMs: 4_000,
  needs: ["application"],
  isDefault: isFedByTopic,
  isQuick: true,
  appliesTo: isFedByTopic,
  play: withFeed(async (run, feed) => {
    if (!(await sendTransactions(run, feed, ["committed", ...spread("aborted")]))) return;
    await feed.whileDrained(async () => {
      const inputs = (await feed.send(spread("aborted"))).filter((input) => input !== null);
      run.log(`The feed aborted ${inputs.length} more.`);
      if (inputs[0] !== undefined) await abortWholeFetch(run, feed, inputs[0]);
      await run.wait(QUIET_MS);
      run.log("For a moment, the marker of an abort was the last entry of a partition.");
    });
  }),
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

/**
 * Aborts more bytes than the application fetches at once, so that one poll has nothing but aborted records. The feed
 * must be paused, or its input would come between them. A `read_uncommitted` consumer would only get large duplicates.
 */
async function abortWholeFetch(run: ScenarioRun, feed: FeedControl, input: number): Promise<void> {
  const fetches = run.inputFetches();
  if (fetches?.isReadCommitted !== true) return;
  const { maxBytes } = fetches;
  const hasAborted = maxBytes <= MAX_FETCH_BYTES && (await feed.abortCopies(input, maxBytes));
  run.log(
    `${hasAborted ? "An" : "No"} aborted transaction was larger than the application's fetches of ${maxBytes} bytes.`,
  );
}

async function repeat(
  run: ScenarioRun,
  feed: FeedControl,
  inputs: readonly number[],
): Promise<void> {
  const ids = await feed.repeat(inputs);
  if (ids.length > 0) run.log(`The feed sent ${ids.join(", ")} again.`);
}
