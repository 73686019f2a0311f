import { must } from "../../../src/base/assert.ts";
import { type Random, randomBelow } from "../../../src/base/random.ts";
import type { Effect, EpochStart, RaftEvent, VotersAppend } from "../../../src/raft/core/events.ts";
import type { Batch, Message, SnapshotId } from "../../../src/raft/core/messages.ts";
import type { RaftNode } from "../../../src/raft/core/node.ts";
import { type ReplicaKey, type VoterChange, VoterSet } from "../../../src/raft/core/voters.ts";
import type { CheckedReplica, Checks } from "./checks.ts";
import { endOffsetOf } from "./disk.ts";
import type { EventQueue } from "./event-queue.ts";
import {
  applyBatch,
  decodeSnapshot,
  EMPTY_STATE,
  encodeSnapshot,
  type Snapshot,
  type State,
  votersBytes,
} from "./state.ts";

/** Max batches per fetch response. */
const MAX_FETCH_BATCHES = 8;
/** Snapshot chunk size, small enough that a transfer takes several chunks. */
const CHUNK_BYTES = 100;
/** Max duration of the occasional slow validation of a fetched snapshot. */
const LONG_LOAD_MS = 12_000;

export interface ProcessPorts {
  readonly areFaultsOver: () => boolean;
  readonly queue: EventQueue;
  readonly checks: Checks;
  /** Randomness for disk latencies and outcomes. */
  readonly random: Random;
  readonly counts: Record<ProcessCount, number>;
  /** Returns the extra delay that an fsync would have right now. */
  readonly stallMs: () => number;
  readonly send: (from: ReplicaKey, to: number, message: Message) => void;
  readonly note: (line: () => string) => void;
}

export type ProcessCount =
  | "truncations"
  | "elections"
  | "snapshotsTaken"
  | "snapshotsLoaded"
  | "voterChanges";

/** A partly fetched snapshot. */
interface Part {
  readonly id: SnapshotId;
  readonly chunks: Buffer[];
}

/** A running Raft node together with a model of its driver. */
export class ModelProcess {
  readonly node: RaftNode;
  pausedUntilMs = 0;
  readonly #ports: ProcessPorts;
  readonly #replica: CheckedReplica;
  #isDead = false;
  #isSyncing = false;
  #isDirty: boolean;
  /** Incremented by each truncation or reset, so that the result of an earlier fsync is ignored. */
  #generation = 0;
  #part: Part | null = null;
  #loaded: Snapshot | null = null;
  #state: State;

  constructor(ports: ProcessPorts, replica: CheckedReplica, node: RaftNode) {
    this.#ports = ports;
    this.#replica = replica;
    this.node = node;
    const { log, newestSnapshot, syncedEndOffset, durable } = replica.disk;
    const endOffset = Math.max(endOffsetOf(log), endOffsetOf(durable));
    this.#isDirty = syncedEndOffset < endOffset;
    this.#state =
      newestSnapshot === null
        ? EMPTY_STATE
        : { endOffset: newestSnapshot.id.endOffset, hash: newestSnapshot.hash };
  }

  start(): void {
    this.#step({ kind: "start" });
    this.#sync();
  }

  kill(): void {
    this.#isDead = true;
    this.#replica.disk.kill(this.#ports.random);
  }

  /** Delivers the event now, or when the process resumes if it is paused. */
  handle(event: RaftEvent): void {
    this.#whenRunning(() => {
      if (event.kind === "propose" && this.node.leadingEpoch === null) return;
      this.#step(event);
    });
  }

  /**
   * Proposes the change unless its result is no longer tolerable: a voter may lose its disk while the
   * request waits for a paused process, and no quorum survives the loss of its majority.
   */
  changeVoters(change: VoterChange, isTolerable: (voters: VoterSet) => boolean): void {
    this.#whenRunning(() => {
      const rejection = this.node.validateVoterChange(change, this.#ports.queue.nowMs);
      if (rejection !== null || !isTolerable(this.node.voters.after(change))) return;
      this.#step({ kind: "proposeVoters", change });
    });
  }

  /**
   * Takes a snapshot at the highest offset that the core allows, which must not exceed the high
   * watermark.
   */
  takeSnapshot(): void {
    const { disk } = this.#replica;
    this.#whenRunning(() => {
      const id =
        this.node.snapshotIdAt(endOffsetOf(disk.log)) ??
        this.node.snapshotIdAt(this.#state.endOffset);
      if (id === null) return;
      const { hash } = this.#stateAt(id.endOffset);
      const snapshot = { id, hash, voters: this.node.votersAt(id.endOffset).all };
      this.#ports.checks.onSnapshot(this.#replica, snapshot);
      this.#afterSync(() => this.#tookSnapshot(snapshot));
    });
  }

  #tookSnapshot(snapshot: Snapshot): void {
    const { disk } = this.#replica;
    const { id } = snapshot;
    if (id.endOffset <= (disk.newestSnapshot?.id.endOffset ?? 0) || disk.isResetting) return;
    this.#ports.counts.snapshotsTaken += 1;
    disk.addSnapshot(snapshot);
    this.#step({ kind: "snapshotTaken", id });
    // Advance the log start to the newest snapshot, to an older one, or not at all.
    const start = disk.snapshots[randomBelow(this.#ports.random, disk.snapshots.length + 2)];
    if (start === undefined || start.id.endOffset <= disk.log.start.endOffset) return;
    disk.dropPrefix(start.id);
    this.#step({ kind: "logStart", id: start.id });
    this.#isDirty = true;
    disk.removeOldSnapshots();
    this.#sync();
  }

  #whenRunning(action: () => void): void {
    if (this.#isDead) return;
    const waitMs = this.pausedUntilMs - this.#ports.queue.nowMs;
    if (waitMs <= 0) action();
    else this.#ports.queue.after(waitMs, () => this.#whenRunning(action));
  }

  #after(delayMs: number, action: () => void): void {
    this.#ports.queue.after(delayMs, () => this.#whenRunning(action));
  }

  #step(event: RaftEvent): void {
    const { node } = this;
    const { checks, counts, note, queue } = this.#ports;
    const { nowMs } = queue;
    const leadBefore = node.leadingEpoch;
    checks.onEvent(this.#replica, node, event, nowMs);
    note(() => `${nowMs} ${this.#replica.key.nodeId} ${describeEvent(event)}`);
    const effects = node.step(event, nowMs);
    const removed = effects.flatMap((effect) => this.#change(effect));
    if (leadBefore === null && node.leadingEpoch !== null) counts.elections += 1;
    if (removed.length > 0) counts.truncations += 1;
    note(
      () =>
        `  ${node.role} e${node.epoch} l${node.leaderId} end=${node.endOffset} hw=${node.highWatermark}`,
    );
    checks.onStep(this.#replica, node, { event, effects, nowMs, removed });
    for (const effect of effects) this.#execute(effect);
    this.#armTick();
  }

  /** Applies the effect to the log immediately, and returns the batches that it removed. */
  #change(effect: Effect): readonly Batch[] {
    const { disk } = this.#replica;
    switch (effect.kind) {
      case "append":
        disk.append(effect.batch);
        break;
      case "appendFetched":
        disk.append(...effect.batches);
        break;
      case "appendEpochStart":
        this.#appendControl(epochStartOf(effect.epochStart));
        break;
      case "appendVoters": {
        const voters = new VoterSet(effect.append.voters);
        this.#ports.counts.voterChanges += 1;
        this.#ports.checks.onVoterChange(this.#replica, this.node, voters, this.#ports.queue.nowMs);
        this.#appendControl(votersBatchOf(effect.append));
        break;
      }
      case "truncate":
        this.#generation += 1;
        return disk.truncateTo(effect.endOffset);
      case "resetLog":
        this.#generation += 1;
        disk.beginReset(must(this.#loaded, "No fetched snapshot to install"));
        break;
      default:
        break;
    }
    return [];
  }

  #appendControl(batch: Batch): void {
    this.#replica.disk.append(batch);
    this.#ports.checks.onControlBatch(this.#replica, batch);
  }

  #execute(effect: Effect): void {
    const { disk, key } = this.#replica;
    switch (effect.kind) {
      case "persist":
        disk.writing = effect.state;
        this.#afterSync(
          () => this.#step({ kind: "persisted" }),
          () => {
            disk.quorumState = effect.state;
            disk.writing = null;
          },
        );
        break;
      case "append":
      case "appendEpochStart":
      case "appendVoters":
      case "appendFetched":
      case "truncate":
        this.#isDirty = true;
        this.#sync();
        break;
      case "resetLog":
        this.#ports.counts.snapshotsLoaded += 1;
        this.#afterSync(
          () => undefined,
          () => {
            disk.endReset();
            disk.removeOldSnapshots();
            this.#isDirty = true;
            this.#sync();
          },
        );
        break;
      case "send":
        this.#ports.send(key, effect.to, effect.message);
        break;
      case "commit":
        this.#state = this.#stateAt(effect.highWatermark);
        this.#ports.checks.onState(this.#replica, this.#state);
        break;
      case "leaderChange":
        break;
      default:
        this.#transfer(effect);
    }
  }

  #transfer(
    effect: Extract<Effect, { kind: "sendRecords" | "sendSnapshotChunk" | "writeSnapshot" }>,
  ): void {
    switch (effect.kind) {
      case "sendRecords":
        this.#read(effect.position.epoch, effect.to, () => {
          const { start, batches: all } = this.#replica.disk.log;
          const { fetchOffset } = effect.position;
          if (fetchOffset < start.endOffset) return null;
          const batches = all
            .filter(({ baseOffset }) => baseOffset >= fetchOffset)
            .slice(0, MAX_FETCH_BATCHES);
          return {
            kind: "fetchResponse",
            ...effect.position,
            outcome: { kind: "records", batches },
          };
        });
        break;
      case "sendSnapshotChunk":
        this.#read(effect.position.epoch, effect.to, () => {
          const { epoch, id, position } = effect.position;
          const { snapshots } = this.#replica.disk;
          const snapshot = snapshots.find((each) => each.id.endOffset === id.endOffset);
          if (snapshot?.id.epoch !== id.epoch) return { kind: "snapshotGone", epoch, id };
          const file = encodeSnapshot(snapshot);
          const bytes = file.subarray(position, position + CHUNK_BYTES);
          return { kind: "snapshotChunk", ...effect.position, sizeBytes: file.length, bytes };
        });
        break;
      case "writeSnapshot":
        this.#write(effect);
        break;
    }
  }

  /** Simulates a disk read, and sends the resulting message if this node is still the leader. */
  #read(epoch: number, to: number, messageOf: () => Message | null): void {
    this.#ports.queue.after(randomBelow(this.#ports.random, 4), () => {
      if (this.#isDead || this.node.leadingEpoch !== epoch) return;
      const message = messageOf();
      if (message !== null) this.#ports.send(this.#replica.key, to, message);
    });
  }

  #write({ id, position, bytes, isLast }: Extract<Effect, { kind: "writeSnapshot" }>): void {
    const { random } = this.#ports;
    if (position === 0) this.#part = { id, chunks: [] };
    const part = must(this.#part, "Snapshot transfer did not start at position 0");
    part.chunks.push(bytes);
    if (!isLast) {
      const endPosition = position + bytes.length;
      this.#after(randomBelow(random, 4), () => {
        if (this.#part === part) this.#step({ kind: "snapshotWritten", id, endPosition });
      });
      return;
    }
    const drawnMs = randomBelow(random, 2) === 0 ? randomBelow(random, LONG_LOAD_MS) : 0;
    const isCorrupt = randomBelow(random, 10) === 0;
    // After the fault phase, loading must be quick and succeed so that the cluster converges.
    const isFaulty = !this.#ports.areFaultsOver();
    const validationMs = isFaulty ? drawnMs : 0;
    const isValid = !(isFaulty && isCorrupt);
    this.#after(this.#syncMs() + validationMs, () => {
      if (this.#part !== part) return;
      if (!isValid) {
        this.#step({ kind: "snapshotRejected", id });
        return;
      }
      this.#loaded = decodeSnapshot(Buffer.concat(part.chunks));
      this.#step({ kind: "snapshotLoaded", id, voters: this.#loaded.voters });
    });
  }

  /** Returns the state at `endOffset`, computed from this node's snapshot and log. */
  #stateAt(endOffset: number): State {
    const { log, newestSnapshot } = this.#replica.disk;
    let state = this.#state;
    if (state.endOffset < log.start.endOffset) {
      const { id, hash } = must(this.#loaded ?? newestSnapshot, "No snapshot at the log start");
      state = { endOffset: id.endOffset, hash };
    }
    for (const batch of log.batches) {
      if (batch.endOffset > endOffset) break;
      if (batch.baseOffset >= state.endOffset) state = applyBatch(state, batch);
    }
    return state;
  }

  /** Starts an fsync unless one is running. It covers the log as it was when the fsync started. */
  #sync(): void {
    const { disk } = this.#replica;
    if (this.#isSyncing || !this.#isDirty || disk.isResetting) return;
    this.#isSyncing = true;
    this.#isDirty = false;
    const { log } = disk;
    const generation = this.#generation;
    this.#afterSync(
      () => {
        if (generation === this.#generation) {
          this.#step({ kind: "flushed", endOffset: endOffsetOf(log) });
        }
        this.#sync();
      },
      () => {
        this.#isSyncing = false;
        disk.durable = log;
      },
    );
  }

  /**
   * Runs `onDisk` when the simulated fsync completes, and `action` as soon as the process is not
   * paused.
   */
  #afterSync(action: () => void, onDisk: () => void = () => undefined): void {
    this.#ports.queue.after(this.#syncMs(), () => {
      if (this.#isDead) return;
      onDisk();
      this.#whenRunning(action);
    });
  }

  #syncMs(): number {
    return this.#ports.stallMs() + 1 + randomBelow(this.#ports.random, 20);
  }

  #armTick(): void {
    const { deadlineMs } = this.node;
    const { queue } = this.#ports;
    if (deadlineMs === Infinity) return;
    queue.after(Math.max(0, deadlineMs - queue.nowMs), () => {
      // Ignore this timer if the deadline has changed since it was armed.
      if (this.node.deadlineMs === deadlineMs) this.handle({ kind: "tick" });
    });
  }
}

function describeEvent(event: RaftEvent): string {
  if (event.kind !== "message") return JSON.stringify(event);
  const { from, message } = event;
  return `from ${from.nodeId} ${JSON.stringify(message, (key, value: unknown) =>
    key === "bytes" || key === "directoryId" ? undefined : value,
  )}`;
}

function epochStartOf({ baseOffset, leaderEpoch, recordCount, isFirst, voters }: EpochStart) {
  const name = `epoch-${leaderEpoch}`;
  const bytes = isFirst ? votersBytes(`${name} `, voters) : Buffer.from(name);
  return { baseOffset, endOffset: baseOffset + recordCount, leaderEpoch, bytes };
}

function votersBatchOf({ baseOffset, leaderEpoch, voters }: VotersAppend): Batch {
  return { baseOffset, endOffset: baseOffset + 1, leaderEpoch, bytes: votersBytes("", voters) };
}
