import { violationsOf } from "./invariants.ts";
import { crashPointsOf } from "./crash-points.ts";
import type { Outcome, Prober } from "./probe.ts";
import type { Recording } from "./recordings.ts";

/** A crash state whose recovery broke an invariant. */
export interface Violation {
  /** Together with `state`, reproduces the violation: `--only <recording> --state <state>`. */
  readonly recording: string;
  readonly state: string;
  /** Description of the last event before the crash. */
  readonly event: string;
  readonly texts: readonly string[];
}

/** Counters and violations accumulated over explored recordings. */
export interface Findings {
  recordingCount: number;
  stateCount: number;
  crashPointCount: number;
  /** Number of crash points at which every state was explored. */
  exhaustedCount: number;
  readonly hashes: Set<string>;
  readonly violations: Violation[];
}

export interface ExploreOptions {
  /** Max number of states to explore per crash point. */
  readonly limit: number;
  readonly maxViolations: number;
  /** If set, explore only the state with this id. */
  readonly state?: string;
  /** The prober for the workload's setup. */
  readonly prober: Prober;
}

export function noFindings(): Findings {
  const counts = { recordingCount: 0, stateCount: 0, crashPointCount: 0, exhaustedCount: 0 };
  return { ...counts, hashes: new Set(), violations: [] };
}

/**
 * For each crash point of a recording, recovers the disk states that a crash can leave and checks
 * the result. Adds to `findings`.
 *
 * The storage invariants (docs/internals/durability-rules.md) are checked in three places:
 * - invariants.ts compares the recovered logs with what the workload wrote and was promised.
 * - probe.ts and reads.ts check that recovery is idempotent and that reads are consistent.
 * - file-invariants.ts checks indexes, snapshots and checkpoints against the log.
 *
 * Three invariants are only partly visible in a crash state:
 * - `no-ack-after-io-error`: recorder.ts reports a retry of a failed call, and in the model the
 *   data of a failed fsync becomes durable only if it is written again. test/model/disk-faults
 *   covers every call site and error.
 * - `delete-only-committed` depends on the high watermark, which a log does not know. The simulator
 *   and the replica tests cover it.
 * - `read-only-committed`: here, only that no read passes the end offset it was given. The
 *   simulator and the request handler tests cover responses to clients.
 */
export async function explore(
  recording: Recording,
  options: ExploreOptions,
  findings: Findings = noFindings(),
): Promise<Findings> {
  findings.recordingCount += 1;
  const { prober } = options;
  for (const { event, history, isExhaustive, states } of crashPointsOf(recording, options.limit)) {
    findings.crashPointCount += 1;
    if (isExhaustive) findings.exhaustedCount += 1;
    // The history is fixed within a crash point, so each outcome needs to be checked only once.
    const checked = {
      process: new Map<Outcome, readonly string[]>(),
      power: new Map<Outcome, readonly string[]>(),
    };
    for (const { id, key, image, crash } of states) {
      if (options.state !== undefined && options.state !== id) continue;
      findings.stateCount += 1;
      const { hash, outcome } = prober.known(key) ?? (await prober.probe(key, image()));
      findings.hashes.add(hash);
      const texts = checked[crash].get(outcome) ?? violationsOf(history, outcome, crash);
      checked[crash].set(outcome, texts);
      if (texts.length === 0) continue;
      const location = { recording: `${recording.name}@${recording.seed}`, state: id };
      findings.violations.push({ ...location, event: event.where(), texts });
      if (findings.violations.length >= options.maxViolations) return findings;
    }
  }
  return findings;
}
