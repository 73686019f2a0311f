// Scenarios that restart, kill or freeze an instance of the application.
import {
  canHoldOutput,
  crashAndDiscard,
  crashSender,
  HOLD_MS,
  learnCommitInterval,
  periodicCommit,
  spreadLeaders,
  waitForEarlyCommit,
  withHeldOutput,
} from "../held-output.ts";
import {
  COMMIT_WAIT_MS,
  COMMITS,
  describeCommit,
  DISCARD,
  FETCHES,
  forServices,
  HEARTBEATS,
  isKillable,
  isPipeline,
  partitionOf,
  WITHHOLD,
  WRITE_WAIT_MS,
  WRITES,
} from "../steps.ts";
import type { HeldRequest } from "../target.ts";
import type { Hold, Scenario, ScenarioRun, Situation } from "../types.ts";

/** How long to wait for the commit of a group member that sends no writes. Kafka Streams commits every 30 seconds. */
const SLOW_COMMIT_WAIT_MS = 35_000;
/** How long to wait for output to hold. */
const OUTPUT_WAIT_MS = 6_000;
/** The max number of commits, and their max span, after which to look for output for `waitMs`. */
const LATE_OUTPUT = { commitCount: 4, spanMs: 4_500, waitMs: 500 };
/** How long commits are compared with the sinks, and how long to wait for another early one. */
const WATCH_MS = 30_000;
/** The number of commits at which their sender is frozen, and the max time until the offsets and the sinks are read again. */
const FROZEN_COMMITS = { count: 3, waitMs: 4_000 };

export const APPLICATION_RESTART: Scenario = {
  description:
    "One instance gets SIGTERM while its output is held, and is restarted. The output is discarded if it does not wait.",
  estimatedMs: HOLD_MS + 4_000,
  apis: [...WRITES, ...FETCHES],
  needs: ["application"],
  stage: "restarting",
  isDefault: forServices,
  appliesTo: forServices,
  async play(run, first) {
    const commit = await periodicCommit(run);
    if (commit !== null) await run.allowTrafficUntilServed(commit);
    await withHeldOutput(run, OUTPUT_WAIT_MS, async (hold) => {
      // A held write exposes a shutdown that does not flush, but fetches are far more frequent.
      const write =
        hold ?? (first.api === "Produce" ? first : await run.next(WRITES, WRITE_WAIT_MS));
      await run.restartApplication(write ?? first);
    });
  },
};

export const APPLICATION_CRASH: Scenario = {
  description:
    "The output is held until a commit passes it, and is discarded as the instance is killed. If it cannot be held, the kill follows a commit.",
  estimatedMs: HOLD_MS + 4_000,
  apis: [...WRITES, ...COMMITS, ...FETCHES],
  needs: ["requests", "application"],
  stage: "restarting",
  isDefault: isKillable,
  isExplored: isKillable,
  appliesTo: forServices,
  async play(run, first) {
    if (!canHoldOutput(run)) return crashAtRequest(run, first);
    await spreadLeaders(run);
    await learnCommitInterval(run, SLOW_COMMIT_WAIT_MS);
    if (await crashBehindLateOutput(run)) return;
    await withHeldOutput(run, OUTPUT_WAIT_MS, async (hold) => {
      if (hold !== null) return crashBehind(run, hold);
      // The search has released the first request.
      const request = await run.next(APPLICATION_CRASH.apis);
      if (request !== null) await crashAtRequest(run, request);
    });
  },
};

export const APPLICATION_CRASH_BEFORE_COMMIT: Scenario = {
  description: "One instance is killed during a commit that never takes effect, and restarted.",
  estimatedMs: 5_000,
  apis: COMMITS,
  needs: ["requests", "application"],
  stage: "restarting",
  isDefault: isKillable,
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
  isExplored: hasUnheldOutput,
  appliesTo: isPipeline,
  async play(run) {
    await run.allowTraffic();
    // The commits have been watched during the earlier scenarios too.
    const { hasCommittedEarly = false, watchedMs = WATCH_MS } = run.output ?? {};
    // The watch waits for a slow job. If an input's calls can be held, application-crash makes one.
    const restMs = run.output?.hasCallsWithInput === true ? 0 : WATCH_MS - watchedMs;
    const commit = await waitForEarlyCommit(run, hasCommittedEarly ? WATCH_MS : restMs);
    if (commit !== null) await run.crashApplicationAt(commit.clientPort);
    else if (!(await crashAtBriefEarlyCommit(run))) run.skip("No commit was ahead of its output.");
  },
};

export const APPLICATION_FREEZE: Scenario = {
  description: "One instance is frozen until another has taken over, and then continues.",
  estimatedMs: 8_000,
  apis: ["OffsetCommit", "TxnOffsetCommit", ...HEARTBEATS],
  needs: ["admin", "application"],
  stage: "restarting",
  isDefault: ({ instanceCount }) => instanceCount > 1,
  appliesTo: forServices,
  async play(run, request) {
    await run.freezeApplication(request);
  },
};

// It never starts more instances than the user has described: a further one might share a port, a file or a
// transactional id with the first.
export const APPLICATION_SCALE: Scenario = {
  description:
    "One instance gets SIGTERM, the others take over its work, and it later joins them during traffic.",
  estimatedMs: 9_000,
  apis: [...WRITES, ...FETCHES],
  needs: ["admin", "application"],
  stage: "restarting",
  isDefault: ({ instanceCount }) => instanceCount > 1,
  appliesTo: forServices,
  async play(run, request) {
    await run.scaleApplication(request);
  },
};

function hasUnheldOutput(situation: Situation): boolean {
  return isPipeline(situation) && situation.sink === "other";
}

/** Kills the instance once a commit has passed its held output, or has had the time to. */
async function crashBehind(run: ScenarioRun, hold: Hold): Promise<void> {
  const holdMs = Math.max(HOLD_MS, 2 * (run.output?.commitIntervalMs ?? 0));
  const commit = await waitForEarlyCommit(run, holdMs);
  if (commit !== null || hold.api !== "EndTxn") return crashAndDiscard(run, hold, commit);
  // application-crash-before-commit discards the end of a transaction, so this one takes effect unnoticed.
  await crashSender(run, hold.clientPort, async () => {
    await hold.end("release");
    run.log("Just before the kill, the application's transaction ended.");
  });
}

/**
 * Freezes the sender of a commit, and kills it if that commit turns out to be early. Resolves with whether it has
 * killed an instance. Without the freeze, a short job would deliver its output before the sinks are read again.
 */
async function crashAtBriefEarlyCommit(run: ScenarioRun): Promise<boolean> {
  for (let count = 0; run.output !== null && count < FROZEN_COMMITS.count; count += 1) {
    const commit = await run.next(["OffsetCommit"], COMMIT_WAIT_MS);
    if (commit === null) break;
    const hasKilled = await run.crashApplicationIf(commit.clientPort, async () => {
      await run.allowTrafficUntilServed(commit);
      const servedMs = run.wallMs();
      const isCleared = (): boolean => (run.output?.clearedMs ?? 0) > servedMs;
      const early = await waitForEarlyCommit(run, FROZEN_COMMITS.waitMs, isCleared);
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

/** Kills the instance right after a commit, or else during a write, or else while it reads. */
async function crashAtRequest(run: ScenarioRun, first: HeldRequest): Promise<void> {
  const request = await commitOrWrite(run, first);
  if (request === null) {
    await run.crashApplication(first);
    return;
  }
  const isWrite = request.api === "Produce";
  if (!(await run.crashApplication(request, isWrite ? DISCARD : WITHHOLD))) return;
  run.log(
    isWrite
      ? `Just before the kill, the application sent a write to ${partitionOf(request)}, which never took effect.`
      : `Just before the kill, node ${request.leader} applied ${describeCommit(request)}, and withheld its response.`,
  );
}

/** Returns a held offset commit outside a transaction, if the application sends such: its output is final by then. */
async function lastOfCommit(run: ScenarioRun, first: HeldRequest): Promise<HeldRequest | null> {
  if (first.api === "OffsetCommit" || (await run.absenceMs(["OffsetCommit"])) > 0) return first;
  return (
    (await run.next(["OffsetCommit"], COMMIT_WAIT_MS)) ?? run.next(COMMITS, SLOW_COMMIT_WAIT_MS)
  );
}

/**
 * Looks for output that is sent while a commit is held, and resolves with whether it has killed behind such. That
 * commit may cover it, as when a timer sends the output and the flush before the commit has missed it.
 */
async function crashBehindLateOutput(run: ScenarioRun): Promise<boolean> {
  const { commitCount, spanMs } = LATE_OUTPUT;
  // It counts intervals and not the time, so that a slow machine gets as many tries.
  const intervalMs = run.output?.commitIntervalMs ?? 0;
  for (let count = 0; count < commitCount && count * intervalMs < spanMs; count += 1) {
    const commit = await periodicCommit(run);
    if (commit?.api !== "OffsetCommit") break;
    const pause = await run.keepHeld(commit);
    const hasKilled = await withHeldOutput(run, LATE_OUTPUT.waitMs, async (hold) => {
      await pause.end("release");
      if (hold !== null) await crashBehind(run, hold);
      return hold !== null;
    });
    if (hasKilled) return true;
  }
  return false;
}

/**
 * Returns a held commit, or else a held write, or null if the application sends neither. A crash exposes the most
 * at a commit, but writes and fetches are far more frequent.
 */
async function commitOrWrite(run: ScenarioRun, first: HeldRequest): Promise<HeldRequest | null> {
  const mayCommit = (await run.absenceMs([...COMMITS, ...HEARTBEATS])) < COMMIT_WAIT_MS;
  const request =
    first.api === "Fetch"
      ? await run.next([...COMMITS, ...WRITES], mayCommit ? SLOW_COMMIT_WAIT_MS : COMMIT_WAIT_MS)
      : first;
  if (request?.api !== "Produce" || !mayCommit) return request;
  return (await run.next(COMMITS, COMMIT_WAIT_MS)) ?? run.next(WRITES);
}
