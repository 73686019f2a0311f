import { must } from "../../../../src/base/assert.ts";
import type { Uuid } from "../../../../src/base/ids.ts";
import type { Random } from "../../../../src/base/random.ts";
import type { Effect, QuorumState, RaftEvent } from "../../../../src/raft/core/events.ts";
import { LOG_BEGINNING, LogView } from "../../../../src/raft/core/log-view.ts";
import type {
  Batch,
  FetchOutcome,
  Message,
  SnapshotId,
} from "../../../../src/raft/core/messages.ts";
import { RaftNode } from "../../../../src/raft/core/node.ts";
import { DEFAULT_TIMING } from "../../../../src/raft/core/state.ts";
import {
  type ReplicaKey,
  type Voter,
  type VoterChange,
  VoterSet,
} from "../../../../src/raft/core/voters.ts";

/**
 * Replays a transcript against one RaftNode and returns it with freshly recorded output. Lines that
 * start with `node` or `>` are the input; indented lines are the node's effects and resulting state.
 *
 *   node 1 of 1,2,3 epoch=2 leader=3 voted=3 log=3@1,5@2
 *                            starts a process whose log ends at offset 5, in epoch 2
 *   > tick                   advances time to the node's deadline
 *   > wait 500               advances time, and ticks if the deadline has passed
 *   > 2: fetch epoch=1 ...   delivers a message from replica 2 (2' has another directory id)
 *   > voters add 4           proposes a voter change, or prints why it is rejected
 *   > persisted | flushed 3 | propose 2 | resign | unreachable 2
 *   > snapshotTaken 5 | logStart 5 | snapshotWritten 9@2 4096
 *   > snapshotLoaded 9@2 1,2,3 | snapshotRejected 9@2
 *
 * `start=3@1` starts the log at a snapshot, and `6@2:1+2+4` is a batch with a Voters record.
 * Replays are deterministic: every randomized timeout takes its min value.
 */
export function replayTranscript(text: string): string {
  const output: string[] = [];
  let player: Player | null = null;
  for (const line of text.split("\n")) {
    const isOutput = line.startsWith("  ");
    if (isOutput) continue;
    output.push(line);
    if (line.startsWith("node ")) {
      player = new Player(line);
      output.push(...player.play("start"));
    } else if (line.startsWith("> ")) {
      output.push(
        ...must(player, "Transcript has an event before the first node line").play(line.slice(2)),
      );
    }
  }
  return output.join("\n");
}

const SHORTEST: Random = {
  uint32: () => 0,
  bytes: (length) => Buffer.alloc(length),
  fork: () => SHORTEST,
};

class Player {
  readonly #node: RaftNode;
  readonly #firstVoters: VoterSet;
  #nowMs = 0;

  constructor(line: string) {
    const [, id = "", , voters = "", ...fields] = line.split(" ");
    const given = fieldsOf(fields);
    const startText = given.get("start");
    const start = startText === undefined ? LOG_BEGINNING : snapshotIdOf(startText);
    const log = batchesOf(start.endOffset, given.get("log"));
    const epochs = new Map<number, number>();
    this.#firstVoters = new VoterSet(voters.split(",").map(voterOf));
    const voterHistory = [{ endOffset: start.endOffset, voters: this.#firstVoters }];
    for (const { baseOffset, endOffset, leaderEpoch, bytes } of log) {
      if (!epochs.has(leaderEpoch)) epochs.set(leaderEpoch, baseOffset);
      const changed = votersIn(bytes);
      if (changed !== null) voterHistory.push({ endOffset, voters: new VoterSet(changed) });
    }
    const endOffset = log.at(-1)?.endOffset ?? start.endOffset;
    this.#node = new RaftNode({
      self: replicaOf(id),
      timing: DEFAULT_TIMING,
      random: SHORTEST,
      log: new LogView({
        start,
        newestSnapshot: start,
        endOffset,
        flushedEndOffset: Number(given.get("flushed") ?? endOffset),
        epochs: [...epochs].map(([epoch, startOffset]) => ({ epoch, startOffset })),
        voterHistory,
      }),
      votersIn,
      quorumState: given.has("epoch") ? quorumStateOf(given) : null,
      isFounder: given.get("founder") === "yes",
    });
  }

  play(line: string): string[] {
    const lines: string[] = [];
    const rejection = this.#rejectionOf(line);
    if (rejection !== null) return [`  ${rejection}`];
    for (const event of this.#eventsOf(line)) {
      for (const effect of this.#node.step(event, this.#nowMs))
        lines.push(`  ${formatEffect(effect)}`);
    }
    return [...lines, `  = ${this.#state()}`];
  }

  /**
   * Runs the check that the driver makes before such an event. Returns the reason if it is not
   * allowed.
   */
  #rejectionOf(line: string): string | null {
    const [word, argument = "", replica = ""] = line.split(" ");
    if (word === "voters") {
      return this.#node.validateVoterChange(voterChangeOf(argument, replica), this.#nowMs);
    }
    if (word !== "snapshotTaken") return null;
    return this.#node.snapshotIdAt(Number(argument)) === null ? "snapshot not allowed" : null;
  }

  #eventsOf(line: string): RaftEvent[] {
    const [word = "", argument = "", ...fields] = line.split(" ");
    if (word.endsWith(":")) {
      const from = replicaOf(word.slice(0, -1));
      return [{ kind: "message", from, message: messageOf(argument, fieldsOf(fields)) }];
    }
    switch (word) {
      case "tick":
        this.#nowMs = Math.max(this.#nowMs, this.#node.deadlineMs);
        return [{ kind: "tick" }];
      case "wait":
        this.#nowMs += Number(argument);
        return this.#node.deadlineMs <= this.#nowMs ? [{ kind: "tick" }] : [];
      case "flushed":
        return [{ kind: "flushed", endOffset: Number(argument) }];
      case "propose":
        return [{ kind: "propose", recordCount: Number(argument), bytes: Buffer.alloc(0) }];
      case "unreachable":
        return [{ kind: "unreachable", nodeId: Number(argument) }];
      case "voters":
        return [{ kind: "proposeVoters", change: voterChangeOf(argument, fields[0] ?? "") }];
      case "start":
      case "persisted":
      case "resign":
        return [{ kind: word }];
      default:
        return [this.#snapshotEventOf(word, argument, fields[0] ?? "")];
    }
  }

  #snapshotEventOf(kind: string, argument: string, detail: string): RaftEvent {
    const id = snapshotIdOf(argument);
    switch (kind) {
      case "snapshotTaken":
        return {
          kind,
          id: must(this.#node.snapshotIdAt(id.endOffset), "Snapshot is not allowed at this offset"),
        };
      case "snapshotWritten":
        return { kind, id, endPosition: Number(detail) };
      case "snapshotLoaded":
        return { kind, id, voters: detail.split(",").map(voterOf) };
      case "snapshotRejected":
      case "logStart":
        return { kind, id };
      default:
        throw new Error(`Unknown event: ${kind}`);
    }
  }

  #state(): string {
    const { role, epoch, leaderId, voted, endOffset, flushedEndOffset, highWatermark, deadlineMs } =
      this.#node;
    const fields = [`${this.#nowMs} ms: ${role}`, `epoch=${epoch}`];
    if (leaderId !== null) fields.push(`leader=${leaderId}`);
    if (voted !== null) fields.push(`voted=${voted.nodeId}`);
    fields.push(
      `end=${endOffset}`,
      `flushed=${flushedEndOffset}`,
      `highWatermark=${highWatermark}`,
    );
    const { voters } = this.#node;
    if (idsOf(voters.all) !== idsOf(this.#firstVoters.all)) {
      fields.push(`voters=${idsOf(voters.all)}`);
    }
    if (deadlineMs < Infinity) fields.push(`deadline=${deadlineMs}`);
    return fields.join(" ");
  }
}

function formatEffect(effect: Effect): string {
  switch (effect.kind) {
    case "persist": {
      const { leaderEpoch, leaderId, voted } = effect.state;
      return `persist epoch=${leaderEpoch} leader=${leaderId ?? "none"} voted=${voted?.nodeId ?? "none"}`;
    }
    case "append":
      return `append ${formatBatches([effect.batch])}`;
    case "appendFetched":
      return `appendFetched ${formatBatches(effect.batches)}`;
    case "appendEpochStart": {
      const { baseOffset, recordCount, leaderEpoch, grantingVoters } = effect.epochStart;
      const position = `${baseOffset + recordCount}@${leaderEpoch}`;
      return `appendEpochStart ${position} grantedBy=${idsOf(grantingVoters)}`;
    }
    case "appendVoters": {
      const { baseOffset, leaderEpoch, voters } = effect.append;
      return `appendVoters ${baseOffset + 1}@${leaderEpoch} voters=${idsOf(voters)}`;
    }
    case "truncate":
      return `truncate ${effect.endOffset}`;
    case "send":
      return `send ${effect.to}: ${formatMessage(effect.message)}`;
    case "sendRecords":
      return `sendRecords ${effect.to}: ${formatFields({ ...effect.position })}`;
    case "sendSnapshotChunk":
      return `sendSnapshotChunk ${effect.to}: ${formatFields({ ...effect.position })}`;
    case "writeSnapshot": {
      const { id, position, bytes, isLast } = effect;
      return `writeSnapshot ${formatFields({ id, position, bytes, isLast })}`;
    }
    case "resetLog":
      return `resetLog ${formatValue(effect.id)}`;
    case "commit":
      return `commit ${effect.highWatermark}`;
    case "leaderChange":
      return `leaderChange epoch=${effect.leaderEpoch} leader=${effect.leaderId ?? "none"}`;
  }
}

function formatMessage({ kind, ...fields }: Message): string {
  return `${kind} ${formatFields(fields)}`;
}

function formatFields(fields: object): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${formatValue(value)}`)
    .join(" ");
}

function formatValue(value: unknown): string {
  if (Array.isArray(value)) return value.map(formatValue).join();
  if (Buffer.isBuffer(value)) return String(value.length);
  if (isReplica(value)) return String(value.nodeId);
  if (isOutcome(value)) return formatOutcome(value);
  if (isSnapshotId(value)) return `${value.endOffset}@${value.epoch}`;
  return value === null ? "none" : JSON.stringify(value);
}

function formatOutcome(outcome: FetchOutcome): string {
  switch (outcome.kind) {
    case "records":
      return formatBatches(outcome.batches);
    case "diverging":
      return `diverging:${outcome.endOffset}@${outcome.epoch}`;
    case "snapshot":
      return `snapshot:${formatValue(outcome.id)}`;
  }
}

function idsOf(replicas: readonly ReplicaKey[]): string {
  return replicas.map(({ nodeId }) => nodeId).join();
}

function isSnapshotId(value: unknown): value is SnapshotId {
  return typeof value === "object" && value !== null && "endOffset" in value;
}

function isReplica(value: unknown): value is ReplicaKey {
  return typeof value === "object" && value !== null && "directoryId" in value;
}

function isOutcome(value: unknown): value is FetchOutcome {
  return typeof value === "object" && value !== null && "kind" in value;
}

function formatBatches(batches: readonly Batch[]): string {
  return batches.map(({ endOffset, leaderEpoch }) => `${endOffset}@${leaderEpoch}`).join();
}

function messageOf(kind: string, given: ReadonlyMap<string, string>): Message {
  const number = (name: string) => Number(must(given.get(name), `Message lacks the field ${name}`));
  const leader = given.get("leader") ?? "none";
  const leaderId = leader === "none" ? null : Number(leader);
  const epoch = number("epoch");
  const isPreVote = given.get("preVote") === "true";
  switch (kind) {
    case "vote":
      return {
        kind,
        epoch,
        isPreVote,
        voter: replicaOf(must(given.get("voter"), "Vote request lacks the field voter")),
        lastEpoch: number("lastEpoch"),
        endOffset: number("endOffset"),
      };
    case "voteResponse":
      return { kind, epoch, leaderId, isPreVote, isGranted: given.get("granted") === "true" };
    case "beginQuorumEpoch":
      return { kind, epoch };
    case "endQuorumEpoch": {
      const preferredSuccessors = listOf(given.get("successors")).map(replicaOf);
      return { kind, epoch, preferredSuccessors };
    }
    case "fetch":
    case "fetchResponse": {
      const position = {
        epoch,
        fetchOffset: number("fetchOffset"),
        lastFetchedEpoch: number("lastFetchedEpoch"),
        highWatermark: number("highWatermark"),
      };
      if (kind === "fetch") return { kind, ...position };
      return { kind, ...position, outcome: outcomeOf(position.fetchOffset, given) };
    }
    case "rejection":
      return { kind, epoch, leaderId };
    default:
      return snapshotMessageOf(kind, epoch, given);
  }
}

function snapshotMessageOf(
  kind: string,
  epoch: number,
  given: ReadonlyMap<string, string>,
): Message {
  const id = snapshotIdOf(must(given.get("id"), "Message lacks the snapshot id"));
  const position = Number(given.get("position"));
  switch (kind) {
    case "fetchSnapshot":
      return { kind, epoch, id, position };
    case "snapshotChunk": {
      const bytes = Buffer.alloc(Number(given.get("bytes")));
      return { kind, epoch, id, position, sizeBytes: Number(given.get("size")), bytes };
    }
    case "snapshotGone":
      return { kind, epoch, id };
    default:
      throw new Error(`Unknown message: ${kind}`);
  }
}

function outcomeOf(fetchOffset: number, given: ReadonlyMap<string, string>): FetchOutcome {
  const diverging = given.get("diverging");
  if (diverging !== undefined) {
    const { offset, epoch } = positionOf(diverging);
    return { kind: "diverging", epoch, endOffset: offset };
  }
  const snapshot = given.get("snapshot");
  if (snapshot !== undefined) return { kind: "snapshot", id: snapshotIdOf(snapshot) };
  return { kind: "records", batches: batchesOf(fetchOffset, given.get("batches")) };
}

/**
 * Parses batches such as `3@1,4@1:1+2`: each has an end offset, an epoch and optionally a new voter
 * set.
 */
function batchesOf(startOffset: number, text: string | undefined): Batch[] {
  let baseOffset = startOffset;
  return listOf(text).map((batch) => {
    const [position = "", voters = ""] = batch.split(":");
    const { offset: endOffset, epoch: leaderEpoch } = positionOf(position);
    const bytes = Buffer.from(voters);
    const made = { baseOffset, endOffset, leaderEpoch, bytes };
    baseOffset = endOffset;
    return made;
  });
}

function votersIn(batch: Buffer): readonly Voter[] | null {
  return batch.length === 0 ? null : batch.toString().split("+").map(voterOf);
}

function voterChangeOf(kind: string, replica: string): VoterChange {
  if (kind === "remove") return { kind, voter: replicaOf(replica) };
  return { kind: "add", voter: voterOf(replica) };
}

function quorumStateOf(given: ReadonlyMap<string, string>): QuorumState {
  const leader = given.get("leader");
  const voted = given.get("voted");
  return {
    leaderEpoch: Number(given.get("epoch")),
    leaderId: leader === undefined ? null : Number(leader),
    voted: voted === undefined ? null : replicaOf(voted),
  };
}

/** Parses a replica: `2`, or `2'` for the same node with another directory id. */
function replicaOf(text: string): ReplicaKey {
  return { nodeId: Number(text.replace("'", "")), directoryId: `directory-${text}` as Uuid };
}

function voterOf(text: string): Voter {
  return { ...replicaOf(text), endpoints: [] };
}

function snapshotIdOf(text: string): SnapshotId {
  const { offset: endOffset, epoch } = positionOf(text);
  return { endOffset, epoch };
}

function positionOf(text: string): { offset: number; epoch: number } {
  const [offset = "", epoch = ""] = text.split("@");
  return { offset: Number(offset), epoch: Number(epoch) };
}

function listOf(text: string | undefined): string[] {
  return text === undefined || text === "" ? [] : text.split(",");
}

function fieldsOf(words: readonly string[]): ReadonlyMap<string, string> {
  return new Map(words.map((word) => word.split("=") as [string, string]));
}
