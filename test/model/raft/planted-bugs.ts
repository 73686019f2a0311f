import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { assert } from "../../../src/base/assert.ts";
import type { LogView } from "../../../src/raft/core/log-view.ts";
import type { RaftNode } from "../../../src/raft/core/node.ts";
import type { NodeFactory } from "./cluster.ts";

/** A plausible bug, expressed as one text replacement in one file of the Raft core. */
export interface PlantedBug {
  readonly name: string;
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

/** The bugs that the model must find. */
export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    name: "vote not persisted",
    file: "state.ts",
    from: "if (this.#voted === null || voted === null) return this.#voted === voted;",
    to: "if (this.#voted === null || voted === null) return true;",
  },
  {
    name: "vote persisted after the response",
    file: "election.ts",
    from: 'state.send(from.nodeId, { kind: "voteResponse", epoch, leaderId, isPreVote, isGranted });',
    to:
      'const message = { kind: "voteResponse", epoch, leaderId, isPreVote, isGranted } as const;' +
      'state.emit({ kind: "send", to: from.nodeId, message });',
  },
  {
    name: "second vote in an epoch",
    file: "election.ts",
    from: "return state.leaderId === null && (voted === null || isSameReplica(voted, candidate));",
    to: "if (state.role.kind === 'unattached') state.forgetVote(); return state.leaderId === null;",
  },
  {
    name: "vote for a shorter log",
    file: "election.ts",
    from: "request.endOffset >= log.endOffset",
    to: "request.endOffset >= 0",
  },
  {
    name: "wiped voter votes",
    file: "election.ts",
    from: "isSameReplica(request.voter, state.self);",
    to: "true;",
  },
  {
    name: "epoch goes back after a crash",
    file: "state.ts",
    from: "if (leaderEpoch !== this.#epoch) return false;",
    to: "if (leaderEpoch !== this.#epoch) return this.#voted === null;",
  },
  {
    name: "restarted leader resumes its epoch",
    file: "node.ts",
    from: "else if (state.isElectable) becomeUnattached(state);",
    to: "else if (leaderId !== null) becomeLeader(state, [state.self]); else if (state.isElectable) becomeUnattached(state);",
  },
  {
    name: "record of an old epoch committed by counting replicas",
    file: "leader.ts",
    from: "if (role.epochStartOffset === null || endOffset <= role.epochStartOffset) return;",
    to: "if (role.epochStartOffset === null) return;",
  },
  {
    name: "leader counts itself before its fsync",
    file: "leader.ts",
    from: "? log.flushedEndOffset",
    to: "? log.endOffset",
  },
  {
    name: "follower fetches from an unsynced offset",
    file: "follower.ts",
    from: "if (role.fetch !== null || role.snapshot !== null || !state.log.isFlushed) return;",
    to: "if (role.fetch !== null || role.snapshot !== null) return;",
  },
  {
    name: "observer counts towards the majority",
    file: "leader.ts",
    from: "  if (role.epochStartOffset === null || endOffset <= role.epochStartOffset) return;\n  if (endOffset <= state.highWatermark) return;\n  state.commit(endOffset);",
    to:
      "  const ends = [log.flushedEndOffset, ...[...role.replicas.values()].map((each) => each.endOffset)];\n" +
      "  const counted = Math.max(endOffset, ends.sort((a, b) => b - a)[voters.majority - 1] ?? 0);\n" +
      "  if (role.epochStartOffset === null || counted <= role.epochStartOffset) return;\n" +
      "  if (counted <= state.highWatermark) return;\n  state.commit(counted);",
  },
  {
    name: "leader misses a diverging epoch",
    file: "leader.ts",
    from: "shared.epoch !== lastFetchedEpoch || shared.endOffset < fetchOffset",
    to: "shared.endOffset < fetchOffset",
  },
  {
    name: "follower does not truncate on divergence",
    file: "follower.ts",
    from: "truncate(state, response.outcome.epoch, response.outcome.endOffset);",
    to: "",
  },
  {
    name: "follower truncates to the leader's epoch end instead of its own",
    file: "follower.ts",
    from: "return own.epoch === epoch ? Math.min(own.endOffset, endOffset) : own.endOffset;",
    to: "return Math.min(log.endOffset - 1, Math.max(own.endOffset, endOffset));",
  },
  {
    name: "stale fetch response accepted",
    file: "follower.ts",
    from: "    response.fetchOffset === log.endOffset &&\n    response.lastFetchedEpoch === log.lastEpoch;",
    to: "    response.fetchOffset >= 0;",
  },
  {
    name: "stale leader resets the fetch timeout",
    file: "node.ts",
    from: "    if (epoch < state.epoch) {\n      this.#reject(from);",
    to: "    if (epoch < state.epoch) {\n      if (state.role.kind === 'follower') state.role.lastContactMs = state.nowMs;\n      this.#reject(from);",
  },
  {
    name: "no check-quorum",
    file: "leader.ts",
    from: "const CHECK_QUORUM_FACTOR = 1.5;",
    to: "const CHECK_QUORUM_FACTOR = Infinity;",
  },
  {
    name: "resigned leader claims to be the leader",
    file: "state.ts",
    from: "return role.fallbackLeaderId;",
    to: "return this.#leaderId;",
  },
  {
    name: "no resignation when the disk stalls",
    file: "leader.ts",
    from: "(role.unflushedSinceMs ?? Infinity)",
    to: "Infinity",
  },
  {
    name: "no pre-vote",
    file: "election.ts",
    from: '  state.role = { kind: "prospective", fallbackLeaderId, ...newElection(state) };\n  requestVotes(state, true);',
    to: "  becomeCandidate(state);",
  },
  {
    name: "one vote counted twice",
    file: "election.ts",
    from: "role.granted.set(replicaKeyString(from), from);",
    to: "role.granted.set(`${replicaKeyString(from)}/${role.granted.size}`, from);",
  },
  {
    name: "two voter changes at once",
    file: "leader.ts",
    from: 'if (highWatermark < log.votersEndOffset) return "changeNotCommitted";',
    to: "",
  },
  {
    name: "voters changed before the epoch's first record is committed",
    file: "leader.ts",
    from: 'if (highWatermark <= (role.epochStartOffset ?? Infinity)) return "epochNotCommitted";',
    to: "",
  },
  {
    name: "voter added that is not caught up",
    file: "leader.ts",
    from: '? "notCaughtUp" : null',
    to: "? null : null",
  },
  {
    name: "truncation does not revert a voter change",
    file: "log-view.ts",
    from: "this.#voterHistory = this.#voterHistory.filter((entry) => entry.endOffset <= endOffset);",
    to: "",
  },
  {
    name: "removed leader still counts itself",
    file: "leader.ts",
    from: "const endOffset = voters.reachedByMajority((voter) =>",
    to:
      "const ends = voters.others(self).map((each) => role.replicas.get(replicaKeyString(each)).endOffset);\n" +
      "  const sorted = [...ends, log.flushedEndOffset].sort((a, b) => b - a);\n" +
      "  const endOffset = sorted[voters.majority - 1] ?? voters.reachedByMajority((voter) =>",
  },
  {
    name: "removed leader does not resign",
    file: "leader.ts",
    from: "if (!state.isVoter && endOffset >= log.votersEndOffset) resign(",
    to: "if (false) resign(",
  },
  {
    name: "voter with an uncommitted removal does not run for election",
    file: "state.ts",
    from: "return log.votersEndOffset > this.#highWatermark && log.previousVoters?.has(self) === true;",
    to: "return false;",
  },
  {
    name: "snapshot includes uncommitted records",
    file: "snapshots.ts",
    from: "|| endOffset > highWatermark) return null;",
    to: "|| endOffset > log.endOffset) return null;",
  },
  {
    name: "installed snapshot does not set the voters",
    file: "log-view.ts",
    from: "this.#voterHistory = [{ endOffset: id.endOffset, voters }];",
    to: "this.#voterHistory = [{ endOffset: id.endOffset, voters: this.voters }];",
  },
  {
    name: "fetch below the log start gets records",
    file: "leader.ts",
    from: "if (isBeforeStart(state, request)) {",
    to: "if (false) {",
  },
  {
    name: "snapshot installed by a node that is no longer a follower",
    file: "node.ts",
    from: 'if (state.role.kind === "follower") onSnapshotFetched(state, state.role, event);',
    to:
      'if (state.role.kind === "follower") onSnapshotFetched(state, state.role, event);\n' +
      'else if (event.kind === "snapshotLoaded") {\n' +
      "  state.log.resetTo(event.id, new Voters(event.voters));\n" +
      '  state.emit({ kind: "resetLog", id: event.id });\n}',
  },
];

const HELPERS = [
  { use: "becomeLeader(", line: 'import { becomeLeader } from "./leader.ts";' },
  { use: "new Voters(", line: 'import { VoterSet as Voters } from "./voters.ts";' },
];

/** Adds the method `forgetVote` for the bugs that call it. */
export const FORGET_VOTE: PlantedBug = {
  name: "forgetVote",
  file: "state.ts",
  from: "  follow(leaderId: number): void {",
  to: "  forgetVote(): void { this.#voted = null; }\n  follow(leaderId: number): void {",
};

const CORE = resolve("src/raft/core");

/**
 * Copies the core to a temporary directory, applies the bug and loads it. Call `remove` afterwards.
 */
export async function plant(
  bug: PlantedBug,
): Promise<{ readonly newNode: NodeFactory; remove(): void }> {
  const root = mkdtempSync(join(tmpdir(), "planted-"));
  const core = join(root, "src/raft/core");
  cpSync(CORE, core, { recursive: true });
  writeFileSync(join(root, "package.json"), '{ "type": "module" }');
  for (const layer of ["base", "protocol", "storage"]) {
    symlinkSync(resolve("src", layer), join(root, "src", layer));
  }
  replaceIn(core, bug);
  if (bug.to.includes("forgetVote")) replaceIn(core, FORGET_VOTE);
  const importFrom = (file: string): Promise<unknown> =>
    import(pathToFileURL(join(core, file)).href);
  const node = (await importFrom("node.ts")) as { readonly RaftNode: typeof RaftNode };
  const log = (await importFrom("log-view.ts")) as { readonly LogView: typeof LogView };
  return {
    newNode: (options) => new node.RaftNode({ ...options, log: new log.LogView(options.log) }),
    remove: () => rmSync(root, { recursive: true }),
  };
}

function replaceIn(core: string, bug: PlantedBug): void {
  const path = join(core, bug.file);
  const source = readFileSync(path, "utf8");
  assert(
    source.split(bug.from).length === 2,
    "Planted bug must match its file exactly once",
    () => bug,
  );
  const changed = source.replace(bug.from, () => bug.to);
  writeFileSync(path, withHelpers(bug, changed));
}

/** Prepends the imports that the replacement needs. */
function withHelpers(bug: PlantedBug, source: string): string {
  const imports = HELPERS.filter(({ use }) => bug.file === "node.ts" && bug.to.includes(use));
  return [...imports.map(({ line }) => line), source].join("\n");
}
