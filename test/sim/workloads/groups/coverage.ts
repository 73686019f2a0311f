/** How often each situation that the groups workload aims for occurred in a run. */
export type Coverage = ReturnType<typeof emptyCoverage>;

export function emptyCoverage() {
  return {
    // From the committed log.
    "revocation started": 0,
    "member waited for a release": 0,
    "member removed": 0,
    "static member left": 0,
    "static member replaced": 0,
    "regex resolved": 0,
    "group upgraded": 0,
    "group downgraded": 0,
    "classic member reconciled": 0,
    "offset committed": 0,
    "offset committed in a transaction": 0,
    // From the members.
    "partition handed over": 0,
    "added partition owned": 0,
    "owned topic deleted": 0,
    "subscription changed": 0,
    "response lost": 0,
    "member fenced": 0,
    "member fenced while revoking": 0,
    "instance id unreleased": 0,
    "commit rejected": 0,
    // From the cluster.
    "coordinator moved": 0,
    "compacted log loaded": 0,
    "converged with range": 0,
    "converged with uniform": 0,
  };
}
