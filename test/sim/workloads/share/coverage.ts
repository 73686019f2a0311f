/** How often each situation that the share workload aims for occurred in a run. */
export type Coverage = ReturnType<typeof emptyCoverage>;

export function emptyCoverage() {
  return {
    // From the members: acknowledgements that succeeded, by type.
    accept: 0,
    release: 0,
    reject: 0,
    renew: 0,
    gap: 0,
    // From the members: everything else.
    "record delivered": 0,
    "record delivered again": 0,
    "last attempt": 0,
    "acknowledgement sent": 0,
    "acknowledgement piggybacked": 0,
    "acknowledgement failed": 0,
    "acknowledgement in doubt": 0,
    "fetch response lost": 0,
    "member closed": 0,
    "member crashed": 0,
    "member fenced": 0,
    // From the logs.
    "snapshot stored": 0,
    "update stored": 0,
    "state pruned": 0,
    "dead letter stored": 0,
    "passed at the limit": 0,
    "passed as aborted": 0,
    "passed as removed": 0,
    // From the cluster.
    "write of the state failed": 0,
    "leader moved": 0,
    "group coordinator moved": 0,
    "share coordinator moved": 0,
    "checks waived after a power loss": 0,
  };
}
