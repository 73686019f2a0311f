// Scenarios that restart, kill or freeze an instance of the application.
import {
  COMMITS,
  describeCommit,
  DISCARD,
  FETCHES,
  forServices,
  HEARTBEATS,
  isKillable,
  partitionOf,
  RETRY_WAIT_MS,
  WITHHOLD,
  WRITE_WAIT_MS,
  WRITES,
} from "../steps.ts";
import type { HeldRequest } from "../target.ts";
import type { Scenario, ScenarioRun } from "../types.ts";

/** How long to wait for a commit. Clients commit automatically every 5 seconds. */
const COMMIT_WAIT_MS = 6_000;
/** The same for a group member that sends no writes. Kafka Streams commits every 30 seconds. */
const SLOW_COMMIT_WAIT_MS = 35_000;

export const APPLICATION_RESTART: Scenario = {
  description: "One instance gets SIGTERM while its write is held, and is restarted.",
  estimatedMs: 4_000,
  apis: [...WRITES, ...FETCHES],
  needs: ["application"],
  isDefault: forServices,
  appliesTo: forServices,
  async play(run, first) {
    // A held write exposes a shutdown that does not flush, but fetches are far more frequent.
    const write = first.api === "Produce" ? first : await run.next(WRITES, WRITE_WAIT_MS);
    await run.restartApplication(write ?? first);
  },
};

export const APPLICATION_CRASH: Scenario = {
  description:
    "One instance is killed right after a commit, or else during a write, or else while it reads, and restarted.",
  estimatedMs: 5_000,
  apis: [...WRITES, ...COMMITS, ...FETCHES],
  needs: ["requests", "application"],
  isDefault: isKillable,
  isExplored: isKillable,
  appliesTo: forServices,
  async play(run, first) {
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
  },
};

export const APPLICATION_CRASH_BEFORE_COMMIT: Scenario = {
  description: "One instance is killed during a commit that never takes effect, and restarted.",
  estimatedMs: 5_000,
  apis: COMMITS,
  needs: ["requests", "application"],
  isDefault: isKillable,
  isExplored: isKillable,
  appliesTo: forServices,
  async play(run, commit) {
    if (!(await run.crashApplication(commit, DISCARD))) return;
    run.log(
      `Just before the kill, the application sent ${describeCommit(commit)}, which never took effect.`,
    );
  },
};

export const APPLICATION_FREEZE: Scenario = {
  description: "One instance is frozen until another has taken over, and then continues.",
  estimatedMs: 8_000,
  apis: ["OffsetCommit", "TxnOffsetCommit", ...HEARTBEATS],
  needs: ["admin", "application"],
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
  isDefault: ({ instanceCount }) => instanceCount > 1,
  appliesTo: forServices,
  async play(run, request) {
    await run.scaleApplication(request);
  },
};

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
  return (await run.next(COMMITS, COMMIT_WAIT_MS)) ?? run.next(WRITES, RETRY_WAIT_MS);
}
