/**
 * A deliberate bug, planted by replacing the only occurrence of `from` in a source file with `to`.
 */
export interface PlantedBug {
  readonly name: string;
  /** Path of the source file, relative to src. */
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

/** Bugs in the metadata quorum and the controller that the quorum workload must find. */
export const PLANTED_QUORUM_BUGS: readonly PlantedBug[] = [
  {
    name: "a fenced broker is elected leader",
    file: "server/controller/core/partition-change.ts",
    from: "const isActive = !broker.isFenced && !broker.isInControlledShutdown;",
    to: "const isActive = true;",
  },
  {
    name: "two clusters form: a member of a cluster promises to join another",
    file: "raft/driver.ts",
    from: "this.#sendFormed(from);\n        break;",
    to:
      "this.#peers?.transport.send(from.nodeId, " +
      '{ kind: "promised", clusterId: this.#peers.clusterId, founder: from });\n        break;',
  },
  {
    name: "two clusters form: the founder does not wait for the other voters",
    file: "raft/bootstrap/formation.ts",
    from: "if (this.missingIds.length > 0) return;",
    to: "",
  },
  {
    name: "a corrupt quorum-state file is read as not having voted",
    file: "raft/log/quorum-state.ts",
    from: "  return parseQuorumState(text, path);\n}",
    to:
      "  try { return parseQuorumState(text, path); } catch { " +
      // An epoch below the log's would be caught by another check.
      "return { leaderEpoch: 1000, leaderId: null, voted: null, hasOthers: true }; }\n}",
  },
  {
    name: "amnesiac-voter: a controller that has kept only meta.properties joins as if it were new",
    file: "raft/bootstrap/form-quorum.ts",
    from: 'quorumId !== null || state.kind === "formed"',
    to: 'state.kind === "formed"',
  },
  {
    name: "amnesiac-voter: a controller votes after losing its segments and their recovery point",
    file: "raft/bootstrap/form-quorum.ts",
    from: "(await readCheckpoint(disk, directory)) === null",
    to: "false",
  },
  {
    name: "a voter votes after its disk was wiped",
    file: "raft/core/election.ts",
    from: "isSameReplica(request.voter, state.self);",
    to: "true;",
  },
  {
    name: "a repeated fetch restarts the wait of the parked one",
    file: "raft/core/leader.ts",
    from: "progress?.parked?.untilMs ?? nowMs",
    to: "nowMs",
  },
  {
    name: "a response is sent before its records are committed",
    file: "server/lifecycle/metadata-manager.ts",
    from: "const failure = await this.#whenApplied(result, timeoutMs);",
    to: "const failure = null as Awaited<ReturnType<typeof this.#whenApplied>>;",
  },
  {
    name: "a forwarded request gets its response before the commit",
    file: "server/controller/apis.ts",
    from: "    await committed;\n",
    to: "",
  },
  {
    name: "restart-fencing: a broker is unfenced as soon as it registers",
    file: "server/controller/broker-registration.ts",
    from: "fenced: true,",
    to: "fenced: false,",
  },
  {
    name: "restart-fencing: a broker stays in the ISR after an unclean restart",
    file: "server/controller/broker-registration.ts",
    from: "if (isClean && !isLost) return null;",
    to: "if (!isLost) return null;",
  },
  {
    name: "the directory is not fsynced after a vote is written",
    file: "raft/log/quorum-state.ts",
    from: "Buffer.from(formatQuorumState(state)));\n  await disk.syncDir(directory);",
    to: "Buffer.from(formatQuorumState(state)));",
  },
  {
    name: "a block of producer ids is recorded as a single id",
    file: "server/controller/producer-id-blocks.ts",
    from: "const nextProducerId = firstProducerId + PRODUCER_ID_BLOCK_SIZE;",
    to: "const nextProducerId = firstProducerId + 1;",
  },
  {
    name: "a partition change does not bump the partition epoch",
    file: "server/metadata/record-replay.ts",
    from: "partitionEpoch: partition.partitionEpoch + 1,",
    to: "partitionEpoch: partition.partitionEpoch,",
  },
];
