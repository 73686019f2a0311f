// Scenarios that kill an instance of the application at one of its commits.
import { waitForEarlyCommit } from "../steps/held-output.ts";
import {
  COMMIT_WAIT_MS,
  COMMITS,
  describeCommit,
  DISCARD,
  forServices,
  FROZEN_READ_MS,
  isKillable,
  hasTopicFeedAndSink,
  SLOW_COMMIT_WAIT_MS,
} from "../steps/steps.ts";
import type { HeldRequest } from "../model/fault-target.ts";
import type { Scenario, ScenarioRun, Situation } from "../model/types.ts";

/** How long commits are compared with the sinks, and how long to wait for another early one. */
const WATCH_MS = 30_000;
/** The number of commits at which their sender is frozen. */
const FROZEN_COMMIT_COUNT = 3;

export const APPLICATION_CRASH_BEFORE_COMMIT: Scenario = {
  description: "One instance is killed during a commit that never takes effect, and restarted.",
  estimatedMs: 5_000,
  apis: COMMITS,
  needs: ["requests", "application"],
  stage: "restarting",
  isDefault: isKillable,
  isQuick: true,
  isExplored: isKillable,
  appliesTo: forServices,
  async play(run, first) {
    const commit = await lastOfCommit(run, first);
    if (commit === null || !(await run.crashApplication(commit, DISCARD))) return;
    run.log(
      `Just before the kill, the application sent ${describeCommit(commit)}, which never took effect.`,
    );
  },
};

// The output of a slow job cannot be held on its way to a file, but the job itself holds it.
export const APPLICATION_CRASH_AFTER_EARLY_COMMIT: Scenario = {
  description:
    "One instance is killed when its commit has passed an input whose output has not arrived, and restarted.",
  estimatedMs: WATCH_MS,
  apis: COMMITS,
  needs: ["application"],
  stage: "restarting",
  isDefault: hasUnheldOutput,
  isQuickAfterEarlyCommit: true,
  isExplored: hasUnheldOutput,
  appliesTo: hasTopicFeedAndSink,
  async play(run) {
    await run.allowTraffic();
    // This goes first, because an instance that is not frozen may deliver the output just before its kill.
    if (await crashAtFrozenEarlyCommit(run)) return;
    // The commits have been watched during the earlier scenarios too.
    const { hasCommittedEarly = false, watchedMs = WATCH_MS } = run.output ?? {};
    // The watch waits for a slow job. If an input's calls can be held, application-crash makes one.
    const restMs = run.output?.hasCallsWithInput === true ? 0 : WATCH_MS - watchedMs;
    const commit = await waitForEarlyCommit(run, hasCommittedEarly ? WATCH_MS : restMs);
    if (commit === null) run.skip("No commit was ahead of its output.");
    else await run.crashApplicationAt(commit.clientPort);
  },
};

function hasUnheldOutput(situation: Situation): boolean {
  return hasTopicFeedAndSink(situation) && situation.sink === "other";
}

/**
 * Freezes the sender of a commit, and kills it if that commit turns out to be early. Resolves with whether it has
 * killed an instance. Without the freeze, a short job would deliver its output before the sinks are read again.
 */
async function crashAtFrozenEarlyCommit(run: ScenarioRun): Promise<boolean> {
  for (let count = 0; run.output !== null && count < FROZEN_COMMIT_COUNT; count += 1) {
    const commit = await run.next(["OffsetCommit"], COMMIT_WAIT_MS);
    if (commit === null) break;
    const hasKilled = await run.crashApplicationIf(commit.clientPort, async () => {
      await run.allowTrafficUntilServed(commit);
      const servedMs = run.wallMs();
      const isCleared = (): boolean => (run.output?.clearedMs ?? 0) > servedMs;
      const early = await waitForEarlyCommit(run, FROZEN_READ_MS, isCleared);
      return early !== null && (early.clientPort ?? commit.clientPort) === commit.clientPort;
    });
    // The other instances have gone on, so the early commit may be one of theirs.
    const other = hasKilled ? null : run.output.earlyCommit;
    if (hasKilled || (other !== null && (await run.crashApplicationAt(other.clientPort))))
      return true;
    await run.allowTraffic();
  }
  return false;
}

/** Returns a held offset commit outside a transaction, if the application sends such: its output is final by then. */
async function lastOfCommit(run: ScenarioRun, first: HeldRequest): Promise<HeldRequest | null> {
  if (first.api === "OffsetCommit" || (await run.absenceMs(["OffsetCommit"])) > 0) return first;
  return (
    (await run.next(["OffsetCommit"], COMMIT_WAIT_MS)) ?? run.next(COMMITS, SLOW_COMMIT_WAIT_MS)
  );
}
