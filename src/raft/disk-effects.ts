import { ignore } from "../base/ignore.ts";
import { assert } from "../base/assert.ts";
import { DiskError } from "../base/disk.ts";
import { Mailbox } from "../base/mailbox.ts";
import { batchRecordCount } from "../protocol/records/batch.ts";
import { FetchResponder } from "./fetch-responder.ts";
import { epochStartBatch, votersBatch } from "./log/control-records.ts";
import type { Effect, EpochStart, QuorumState, RaftEvent, VotersAppend } from "./core/events.ts";
import type { SnapshotId } from "./core/messages.ts";
import type { RaftNode } from "./core/node.ts";
import type { ReplicaKey } from "./core/voters.ts";
import type { MetadataLog, MetadataLogPorts } from "./log/metadata-log.ts";
import { type StoredQuorumState, writeQuorumState } from "./log/quorum-state.ts";
import { ReplicaLog } from "./log/replica-log.ts";
import { SnapshotManager, type SnapshotConfig } from "./log/snapshot-manager.ts";
import type { RaftTransport } from "./transport/transport.ts";

/** The effects of the Raft core that need disk I/O. */
export type DiskEffect = Exclude<Effect, { kind: "send" | "commit" | "leaderChange" }>;

export interface DiskEffectsOptions {
  readonly self: ReplicaKey;
  /** Null in a single-node cluster. */
  readonly peers: { readonly transport: RaftTransport; readonly fetchMaxBytes: number } | null;
  readonly snapshots: SnapshotConfig;
}

/** The callbacks through which DiskEffects reports results to the driver. */
export interface DiskEffectsListener {
  /** Returns the Raft core, or null if it is halted. */
  readonly node: () => RaftNode | null;
  readonly step: (event: RaftEvent) => void;
  readonly onEpochStart: (epochStart: EpochStart, timestampMs: number) => void;
  /** Called when the log is about to be reset to start at the end of this snapshot. */
  readonly onLogBegin: (id: SnapshotId) => void;
  /** Called when the log's end offset or fsynced offset may have changed. */
  readonly onLogAdvance: () => void;
  readonly onUnreadable: (error: Error) => void;
}

/** Executes the Raft core's disk effects in the order in which it emitted them. */
export class DiskEffects {
  readonly snapshots: SnapshotManager;
  /** Serves fetches from other replicas. Null in a single-node cluster. */
  readonly responder: FetchResponder | null;
  /**
   * Resolves once the latest quorum-state write is durable and the core has processed it. Rejects
   * if the write fails.
   */
  persisted: Promise<void> = Promise.resolve();
  readonly #metadataLog: MetadataLog & MetadataLogPorts;
  readonly #self: ReplicaKey;
  readonly #listener: DiskEffectsListener;
  /**
   * Serializes writes of small files in the log's directory with log truncations, whose recovery
   * step deletes temporary files.
   */
  readonly #directoryWrites = new Mailbox();
  readonly #replicaLog: ReplicaLog;
  /** The state of the latest quorum-state write, or null before the first. */
  #quorumState: StoredQuorumState | null = null;

  constructor(
    metadataLog: MetadataLog & MetadataLogPorts,
    options: DiskEffectsOptions,
    listener: DiskEffectsListener,
  ) {
    const { log } = metadataLog;
    const { node, step } = listener;
    this.#metadataLog = metadataLog;
    this.#self = options.self;
    this.#listener = listener;
    const directoryWrites = this.#directoryWrites;
    this.#replicaLog = new ReplicaLog(log, directoryWrites, listener.onLogAdvance);
    const onDiskFailure = (error: DiskError): void => log.fail(error);
    this.snapshots = new SnapshotManager(
      { ...metadataLog, directoryWrites, node, step, onDiskFailure },
      options.snapshots,
    );
    this.responder = this.#createResponder(options.peers);
  }

  /**
   * Whether no truncation is in progress. During one, the log's offsets differ from the core's
   * view.
   */
  get isLogSettled(): boolean {
    return this.#replicaLog.isSettled;
  }

  apply(effect: DiskEffect): void {
    switch (effect.kind) {
      case "persist":
        this.#persist(effect.state);
        break;
      case "appendEpochStart":
        this.#appendEpochStart(effect.epochStart);
        break;
      case "appendVoters":
        this.#appendVoters(effect.append);
        break;
      case "append":
        this.#replicaLog.append(effect.batch.bytes, effect.batch);
        break;
      case "appendFetched":
        effect.batches.forEach((batch) => this.#replicaLog.append(batch.bytes, batch));
        break;
      case "truncate":
        this.#replicaLog.truncate(effect.endOffset);
        break;
      case "writeSnapshot":
        void this.snapshots.receive(effect.id, effect.position, effect.bytes, effect.isLast);
        break;
      case "resetLog":
        this.#resetLog(effect.id);
        break;
      default:
        this.responder?.apply(effect);
    }
  }

  /**
   * Waits for the pending quorum-state writes, truncations and snapshot renames. Never rejects: each
   * of them reports its own error.
   */
  async settle(): Promise<void> {
    await this.#directoryWrites.run(ignore);
  }

  #persist(state: QuorumState): void {
    const { disk, directory } = this.#metadataLog;
    const hasOthers = this.#listener.node()?.voters.isOnly(this.#self) === false;
    const stored = (this.#quorumState = { ...state, hasOthers });
    this.#changeQuorumState(async () => {
      await writeQuorumState(disk, directory, stored);
      this.#listener.step({ kind: "persisted" });
    });
  }

  /** Records that this node is no longer the only voter, without waiting for the next epoch. */
  #persistOtherVoters(): void {
    const { disk, directory } = this.#metadataLog;
    if (this.#quorumState?.hasOthers !== false) return;
    const stored = (this.#quorumState = { ...this.#quorumState, hasOthers: true });
    this.#changeQuorumState(async () => {
      await writeQuorumState(disk, directory, stored);
    });
  }

  #changeQuorumState(change: () => Promise<void>): void {
    this.persisted = this.#directoryWrites.run(async () => {
      try {
        await change();
      } catch (error) {
        if (error instanceof DiskError) this.#metadataLog.log.fail(error);
        throw error;
      }
    });
    this.persisted.catch((error: unknown) => {
      // A disk error has failed the log. Any other error is a bug, and must end the process.
      if (!(error instanceof DiskError)) throw error;
    });
  }

  #appendEpochStart(epochStart: EpochStart): void {
    const timestampMs = this.#metadataLog.clock.wallMs();
    const bytes = epochStartBatch(this.#self.nodeId, epochStart, timestampMs);
    const recordCount = batchRecordCount(bytes);
    assert(
      recordCount === epochStart.recordCount,
      "Epoch start batch has a different record count than the core expects",
    );
    this.#listener.onEpochStart(epochStart, timestampMs);
    this.#replicaLog.append(bytes, epochStart);
  }

  #appendVoters(append: VotersAppend): void {
    const { voters } = append;
    this.#metadataLog.logger.info({ voters }, "Changing the voters of the metadata quorum");
    if (voters.length > 1) this.#persistOtherVoters();
    this.#replicaLog.append(votersBatch(append, this.#metadataLog.clock.wallMs()), append);
  }

  #resetLog(id: SnapshotId): void {
    this.#listener.onLogBegin(id);
    this.#replicaLog.startAt(id.endOffset, () => this.snapshots.install(id));
  }

  #createResponder(peers: DiskEffectsOptions["peers"]): FetchResponder | null {
    if (peers === null) return null;
    const { node, onUnreadable } = this.#listener;
    return new FetchResponder(
      {
        transport: peers.transport,
        replicaLog: this.#replicaLog,
        snapshots: this.#metadataLog.snapshots,
        isLeading: (epoch) => node()?.leadingEpoch === epoch,
        endOffset: () => node()?.endOffset ?? 0,
        onUnreadable,
        onSnapshotLost: () => this.snapshots.request(),
      },
      { maxBytes: peers.fetchMaxBytes },
    );
  }
}
