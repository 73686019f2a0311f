/** An offset commit by group_clients.py, or a group deletion, and its outcome. */
export interface Attempt {
  /** A unique id, which is also sent as the commit's metadata string. */
  readonly id: string;
  readonly groupId: string;
  readonly triedNs: bigint;
  /** The committed offset for each partition, or null for a group deletion. */
  readonly offsets: ReadonlyMap<number, number> | null;
  outcome: "unknown" | "acked" | "rejected";
  /** Time at which the client learned the outcome, or null while it is pending. */
  settledNs: bigint | null;
}

/**
 * The result of one OffsetFetch for a group's partition. `id` names the commit that was returned,
 * or is null if there was none.
 */
export interface Observation {
  readonly when: string;
  readonly groupId: string;
  readonly partition: number;
  readonly id: string | null;
  readonly offset: number;
  readonly startNs: bigint;
  readonly endNs: bigint;
}

export interface GroupReport {
  readonly acked: number;
  readonly rejected: number;
  readonly deleted: number;
  readonly observations: number;
  /** Observations older than a commit that was acknowledged before they began. */
  readonly lost: readonly string[];
  /** Observations of a commit that was rejected, deleted or never made. */
  readonly revived: readonly string[];
}

/**
 * Checks each observation against the attempts for its partition. A group's partition has one
 * committer at a time, so attempts are sequential. An observation must therefore show the last
 * attempt acknowledged before it began, or a later attempt that was not rejected.
 */
export function auditGroups(
  attempts: readonly Attempt[],
  observations: readonly Observation[],
): GroupReport {
  const byId = new Map(attempts.map((attempt) => [attempt.id, attempt]));
  const lost: string[] = [];
  const revived: string[] = [];
  for (const observation of observations) {
    const known = lastAcked(attempts, observation);
    const shown =
      observation.id === null ? lastDeletion(attempts, observation) : byId.get(observation.id);
    const text = `${observation.when}: ${observation.groupId} ${observation.partition} shows ${observation.id} ${observation.offset}, acked ${known?.id}`;
    if (observation.id === null && shown === undefined) {
      if (known !== undefined) lost.push(text);
    } else if (shown === undefined || !isPossible(shown, observation)) {
      revived.push(text);
    } else if (known !== undefined && shown.triedNs < known.triedNs) {
      (known.offsets === null ? revived : lost).push(text);
    }
  }
  const acked = attempts.filter(({ outcome }) => outcome === "acked");
  return {
    acked: acked.filter(({ offsets }) => offsets !== null).length,
    rejected: attempts.filter(({ outcome }) => outcome === "rejected").length,
    deleted: acked.filter(({ offsets }) => offsets === null).length,
    observations: observations.length,
    lost,
    revived,
  };
}

/** Whether the attempt matches the observation and could have taken effect before it ended. */
function isPossible(attempt: Attempt, observation: Observation): boolean {
  const isSame =
    attempt.offsets === null || attempt.offsets.get(observation.partition) === observation.offset;
  return isSame && attempt.outcome !== "rejected" && attempt.triedNs < observation.endNs;
}

function lastAcked(attempts: readonly Attempt[], observation: Observation): Attempt | undefined {
  return attempts.findLast(
    (attempt) =>
      concerns(attempt, observation) &&
      attempt.outcome === "acked" &&
      attempt.settledNs !== null &&
      attempt.settledNs < observation.startNs,
  );
}

function lastDeletion(attempts: readonly Attempt[], observation: Observation): Attempt | undefined {
  return attempts.findLast(
    (attempt) =>
      concerns(attempt, observation) &&
      attempt.offsets === null &&
      attempt.outcome !== "rejected" &&
      attempt.triedNs < observation.endNs,
  );
}

function concerns({ groupId, offsets }: Attempt, observation: Observation): boolean {
  return (
    groupId === observation.groupId && (offsets === null || offsets.has(observation.partition))
  );
}
