import { ignore } from "../base/ignore.ts";
import { must } from "../base/assert.ts";
import { schedulePeerTimeout, STALL_MS, type Timer } from "../base/clock.ts";
import { DiskError } from "../base/disk.ts";
import type { Uuid } from "../base/ids.ts";
import type { Random } from "../base/random.ts";
import { type ErrorName, KafkaError } from "../protocol/errors/kafka-error.ts";
import { buildBatch } from "../protocol/records/batch-builder.ts";
import { DirectoryError } from "../storage/format/directory-error.ts";
import type { DirectoryLog } from "../storage/manager/directory-health.ts";
import type { Log } from "../storage/log/log.ts";
import { votersIn } from "./log/control-records.ts";
import type { Effect, EpochStart, QuorumState, RaftEvent } from "./core/events.ts";
import { LogView, type RecoveredLog } from "./core/log-view.ts";
import type { FetchResponse, Message } from "./core/messages.ts";
import { RaftNode } from "./core/node.ts";
import { hasFetched } from "./core/roles.ts";
import { DEFAULT_TIMING, type RaftTiming } from "./core/state.ts";
import type { ReplicaKey, Voter, VoterChange, VoterChangeRejection } from "./core/voters.ts";
import { Delivery, logFailedError } from "./delivery.ts";
import { DiskEffects } from "./disk-effects.ts";
import {
  checkLastEpoch,
  checkMetadataLog,
  corruptLogError,
  type MetadataLog,
  type MetadataLogPorts,
  minRecoveryPoint,
  openMetadataLog,
} from "./log/metadata-log.ts";
import { checkQuorumState, QuorumStateError, readQuorumState } from "./log/quorum-state.ts";
import type {
  LeaderAndEpoch,
  QuorumDescription,
  RaftAppend,
  RaftClient,
  RaftListener,
} from "./raft-client.ts";
import { recoveredLog, recoveredSingleNodeLog } from "./log/recovered-log.ts";
import { findFetchCorruption } from "./log/replica-log.ts";
import { DEFAULT_SNAPSHOT_CONFIG, type SnapshotConfig } from "./log/snapshot-manager.ts";
import { MessageFilter } from "./message-filter.ts";
import { type RaftStats, RaftStatsRecorder } from "./stats.ts";
import type { RaftMessage, RaftTransport } from "./transport/transport.ts";

export interface RaftDriverPorts extends MetadataLogPorts {
  readonly random: Random;
}

export interface RaftDriverOptions {
  /** The first of the node's log directories, which holds `__cluster_metadata-0`. */
  readonly logDirectory: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /**
   * Called first when a disk operation on the metadata log fails, before any other listener (rule
   * `fsync-failure-is-final`).
   */
  readonly onDiskFailure?: (error: DiskError) => void;
  /** The connection to the rest of the quorum. Omitted in a single-node cluster. */
  readonly peers?: RaftPeers;
  /** The thresholds for taking snapshots. Defaults to Kafka's. */
  readonly snapshots?: SnapshotConfig;
}

/** The configuration that the driver needs when the cluster has other nodes. */
export interface RaftPeers {
  /** The transport to the other replicas. The driver takes ownership and closes it. */
  readonly transport: RaftTransport;
  readonly clusterId: string;
  readonly quorumId: Uuid;
  /** The initial voter set, used until the log has a Voters record. This node need not be in it. */
  readonly voters: readonly Voter[];
  /** Whether this node bootstrapped the cluster (rule `quorum-bootstrap`). Defaults to false. */
  readonly isFounder?: boolean;
  readonly timing: RaftTiming;
  /**
   * Max bytes per fetch response (controller.quorum.fetch.max.bytes). The first batch is sent even
   * if it is larger.
   */
  readonly fetchMaxBytes: number;
  /** Whether this node has the controller role (rule `members-only-elections`). */
  readonly isController: boolean;
  /** Whether the replica is a registered broker (rule `members-only-elections`). */
  readonly isRegistered: (replica: ReplicaKey) => boolean;
  /** Whether a broker with this node id is registered, whatever its directories are. */
  readonly isBrokerId: (nodeId: number) => boolean;
  /**
   * Throws ProtocolError if the state machine could not decode the value of a fetched record, which
   * is then not written to the log.
   */
  readonly validateRecord?: (value: Buffer) => void;
}

/**
 * Max number of uncommitted appends, far above normal load. Beyond it, clients get a retriable
 * error.
 */
const MAX_UNCOMMITTED = 10_000;

/**
 * The error for each rejected voter change, matching Kafka's responses to AddRaftVoter and
 * RemoveRaftVoter.
 */
const VOTER_CHANGE_ERRORS: { readonly [kind in VoterChangeRejection]: [ErrorName, string] } = {
  notLeader: ["NOT_CONTROLLER", "This node is not the leader of the metadata log"],
  epochNotCommitted: [
    "REQUEST_TIMED_OUT",
    "The leader has not committed a record in its epoch yet",
  ],
  changeNotCommitted: ["REQUEST_TIMED_OUT", "Another voter change is not committed yet"],
  notCaughtUp: ["REQUEST_TIMED_OUT", "The new voter is not caught up with the metadata log"],
  duplicateVoter: [
    "DUPLICATE_VOTER",
    "The node is already a voter, possibly with a different directory id",
  ],
  voterNotFound: ["VOTER_NOT_FOUND", "No voter has that node id and directory id"],
  lastVoter: ["INVALID_REQUEST", "The last voter cannot be removed"],
};

interface StartupState extends MetadataLog {
  readonly self: ReplicaKey;
  readonly view: RecoveredLog;
  readonly quorumState: QuorumState | null;
}

/**
 * Connects the pure Raft core (core/node.ts) to the metadata log, the transport and the clock. It
 * performs the core's effects in order, and feeds their results back as events. `Delivery` passes
 * committed records to the listener.
 *
 * Without peers, the node is the only voter: it elects itself immediately and needs no timers or
 * transport.
 */
export class RaftDriver implements RaftClient {
  /** The handle through which the log directory's monitor fails and recovers the metadata log. */
  readonly log: DirectoryLog & { readonly directory: string };
  readonly #log: Log;
  readonly #metadataLog: MetadataLog;
  readonly #effects: DiskEffects;
  readonly #delivery: Delivery;
  readonly #ports: RaftDriverPorts;
  readonly #self: ReplicaKey;
  readonly #peers: RaftPeers | null;
  /** Null in a single-node cluster. */
  readonly #filter: MessageFilter | null;
  readonly #stats = new RaftStatsRecorder();
  #node: RaftNode;
  /** Events queued while a step is running. */
  readonly #events: RaftEvent[] = [];
  #isStepping = false;
  #lastStepMs = -Infinity;
  /** The core's deadline after the last step. */
  #deadlineMs = Infinity;
  #tick: { readonly deadlineMs: number; readonly timer: Timer } | null = null;
  /** The append of the first batch of the epoch that this node leads. */
  #epochStart: RaftAppend | null = null;
  /** The epoch in which appends are accepted, or null if this node is not the leader. */
  #ledEpoch: number | null = null;
  #failure: Error | null = null;
  /** Set when `close` starts. Appends are rejected from then on. */
  #isClosed = false;
  /** Set during `close`, once the core must not process any more events. */
  #isStopped = false;

  private constructor(ports: RaftDriverPorts, options: RaftDriverOptions, start: StartupState) {
    const { log, snapshots } = start;
    this.#ports = ports;
    this.#log = log;
    this.#metadataLog = start;
    this.#self = start.self;
    this.#peers = options.peers ?? null;
    this.#filter = this.#peers && new MessageFilter({ ...ports, ...this.#peers });
    this.log = {
      directory: log.directory,
      get failure() {
        return log.failure;
      },
      fail: (error) => log.fail(error),
      recover: () => this.#recover(),
    };
    this.#delivery = new Delivery({
      clock: ports.clock,
      read: (readOptions) => log.read(readOptions),
      readSnapshot: (id, visit) => snapshots.read(id, visit),
      onDelivered: (sizeBytes) => this.#effects.snapshots.onDelivered(sizeBytes),
      onUnreadable: (error) => this.#onUnreadable(error),
    });
    this.#effects = new DiskEffects(
      { ...ports, ...start },
      {
        self: this.#self,
        peers: this.#peers,
        snapshots: options.snapshots ?? DEFAULT_SNAPSHOT_CONFIG,
      },
      {
        node: () => (this.#isHalted ? null : this.#node),
        step: (event) => this.#step(event),
        onEpochStart: (epochStart, timestampMs) => this.#onEpochStart(epochStart, timestampMs),
        onLogBegin: (id) => this.#delivery.beginAt(id),
        onLogAdvance: () => this.#onLogAdvance(),
        onUnreadable: (error) => this.#onUnreadable(error),
      },
    );
    this.#node = this.#newNode(start);
    log.setListener({
      onAdvance: () => this.#onLogAdvance(),
      onFailure: (error) => this.#fail(error),
    });
    this.#peers?.transport.setListener({
      onMessage: (from, message) => this.#onMessage(from, message),
      onUnreachable: (nodeId) => this.#step({ kind: "unreachable", nodeId }),
    });
  }

  /**
   * Opens or creates the metadata log and joins the quorum.
   *
   * A single-node cluster elects itself in a new epoch, and the promise resolves once the existing
   * log and the new epoch's first record are committed. Throws QuorumStateError, DirectoryError or
   * DiskError.
   */
  static async open(ports: RaftDriverPorts, options: RaftDriverOptions): Promise<RaftDriver> {
    const { nodeId, directoryId, logDirectory, onDiskFailure = ignore, peers } = options;
    const self = { nodeId, directoryId };
    const isSingleNode = peers === undefined;
    const metadataLog = await openMetadataLog(ports, { logDirectory, isSingleNode, onDiskFailure });
    try {
      const state = await loadCoreState(metadataLog, ports, { self, peers });
      const driver = new RaftDriver(ports, options, { ...metadataLog, ...state, self });
      driver.#step({ kind: "start" });
      if (isSingleNode) await driver.#waitUntilLeader();
      return driver;
    } catch (error) {
      // Stop all writes, so that none from this attempt lands after a retry has begun.
      await metadataLog.durablePoint.stop();
      await metadataLog.log.close();
      // Recovery validates only the last segments, so corruption in an older one fails a read.
      const isCorrupt = error instanceof KafkaError && error.errorName === "CORRUPT_MESSAGE";
      throw isCorrupt ? corruptLogError(metadataLog.log, error.message, isSingleNode) : error;
    }
  }

  get leader(): LeaderAndEpoch {
    return { leaderId: this.#node.leaderId, leaderEpoch: this.#node.epoch };
  }

  get isVoter(): boolean {
    return this.#node.isVoter;
  }

  get nextOffset(): number {
    return this.#node.endOffset;
  }

  get highWatermark(): number {
    return this.#delivery.highWatermark;
  }

  get quorum(): QuorumDescription {
    const { endOffset, flushedEndOffset, leadsUntilMs, replicas, voters } = this.#node;
    return {
      ...this.leader,
      endOffset,
      flushedEndOffset,
      highWatermark: this.highWatermark,
      leadsUntilMs,
      voters: voters.all,
      isCommittedVoter: this.#node.isCommittedVoter,
      replicas: replicas
        .filter(hasFetched)
        .map(({ key, ...progress }) => ({ ...key, ...progress })),
    };
  }

  stats(): RaftStats {
    return this.#stats.statsOf(this.#node, this.#ports.clock.nowMs());
  }

  async start(listener: RaftListener): Promise<void> {
    await this.#delivery.start(listener);
    this.#effects.snapshots.start(() => listener.onSnapshotDue?.());
  }

  append(leaderEpoch: number, values: readonly Buffer[]): RaftAppend {
    this.#assertCanAppend(leaderEpoch);
    const timestampMs = this.#ports.clock.wallMs();
    const bytes = buildBatch({
      records: values.map((value) => ({ key: null, value })),
      leaderEpoch,
      timestampMs,
    });
    const baseOffset = this.nextOffset;
    const lastOffset = baseOffset + values.length - 1;
    const append = this.#delivery.trackAppend({
      baseOffset,
      lastOffset,
      leaderEpoch,
      timestampMs,
      records: values,
    });
    this.#step({ kind: "propose", recordCount: values.length, bytes });
    return append;
  }

  changeVoters(change: VoterChange): RaftAppend {
    this.#assertCanAppend(this.#ledEpoch);
    const rejection = this.#node.validateVoterChange(change, this.#ports.clock.nowMs());
    if (rejection !== null) throw new KafkaError(...VOTER_CHANGE_ERRORS[rejection]);
    const leaderEpoch = must(this.#ledEpoch, "Node is not the leader");
    const timestampMs = this.#ports.clock.wallMs();
    const offset = this.nextOffset;
    const append = this.#delivery.trackAppend({
      baseOffset: offset,
      lastOffset: offset,
      leaderEpoch,
      timestampMs,
      records: [],
    });
    this.#step({ kind: "proposeVoters", change });
    return append;
  }

  createSnapshot(
    endOffset: number,
    timestampMs: number,
    records: Iterable<Buffer>,
  ): Promise<boolean> {
    return this.#effects.snapshots.take(endOffset, timestampMs, records);
  }

  /**
   * Shuts down the driver. A leader with other voters resigns first, and the only voter waits for
   * its pending appends. Idempotent.
   */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#effects.snapshots.close();
    if (this.#hasOtherVoters) {
      this.#step({ kind: "resign" });
      this.#stop();
    }
    await this.#effects.settle();
    await this.#log.close();
    this.#stop();
    const { durablePoint } = this.#metadataLog;
    durablePoint.advance(this.#log.flushedEndOffset);
    await durablePoint.stop();
    if (this.#log.failure === null) await durablePoint.write();
    this.#delivery.close();
    await this.#peers?.transport.close();
  }

  /** Stops the core and cancels its timer. */
  #stop(): void {
    this.#isStopped = true;
    this.#armTick();
  }

  get #hasOtherVoters(): boolean {
    return !this.#node.voters.isOnly(this.#self);
  }

  /**
   * Throws unless this node can append in `leaderEpoch`. The core assumes that a proposed append
   * succeeds, so every check must come before the proposal.
   */
  #assertCanAppend(leaderEpoch: number | null): void {
    if (this.#failure !== null) throw logFailedError(this.#failure);
    const isLeading = !this.#isClosed && leaderEpoch !== null && leaderEpoch === this.#ledEpoch;
    if (!isLeading) throw new KafkaError("NOT_CONTROLLER");
    if (this.#delivery.uncommittedCount >= MAX_UNCOMMITTED) {
      throw new KafkaError(
        "THROTTLING_QUOTA_EXCEEDED",
        "Too many metadata changes are waiting to be committed",
      );
    }
    this.#log.ensureUsable();
  }

  /**
   * Creates the Raft core from the state on disk. This also follows an in-place log recovery, which
   * the quorum sees as a restart.
   */
  #newNode({ view, quorumState }: Pick<StartupState, "view" | "quorumState">): RaftNode {
    this.#delivery.beginAt(view.newestSnapshot);
    this.#delivery.commit(view.newestSnapshot.endOffset);
    return new RaftNode({
      self: this.#self,
      timing: this.#peers?.timing ?? DEFAULT_TIMING,
      random: this.#ports.random,
      log: new LogView(view),
      votersIn,
      quorumState,
      isFounder: this.#peers?.isFounder === true,
      votersAtJoin: this.#peers?.voters,
    });
  }

  /**
   * Waits until the only voter has committed its epoch's first record, which also commits all
   * earlier records (invariant `commit-own-epoch`).
   */
  async #waitUntilLeader(): Promise<void> {
    await this.#effects.persisted;
    await must(this.#epochStart, "The only voter has not started its epoch").committed;
  }

  #onMessage(from: ReplicaKey, message: RaftMessage): void {
    switch (message.kind) {
      case "askPromise":
      case "askFormed":
        this.#sendFormed(from);
        break;
      case "promised":
      case "formed":
        // Late formation responses: this node has already joined.
        break;
      default:
        this.#onRaftMessage(from, message);
    }
  }

  #onRaftMessage(from: ReplicaKey, received: Message): void {
    const filter = must(this.#filter, "Received a message without a transport");
    const message = filter.admit(this.#node, from, received);
    if (message === null) return;
    if (message.kind === "fetchResponse" && !this.#isValidFetchResponse(from, message)) return;
    this.#step({ kind: "message", from, message });
  }

  #isValidFetchResponse(from: ReplicaKey, response: FetchResponse): boolean {
    const problem =
      findFetchCorruption(response, this.#peers?.validateRecord) ??
      this.#node.validateFetchResponse(response, this.#metadataLog.durablePoint.committedOffset);
    if (problem === null) return true;
    this.#ports.logger.warn(
      { from, problem },
      `Ignoring an invalid metadata fetch response from node ${from.nodeId}: ${problem}`,
    );
    return false;
  }

  /**
   * Responds to a formation request with the current voters, so that the sender joins this cluster
   * (rule `quorum-bootstrap`).
   */
  #sendFormed(to: ReplicaKey): void {
    const { transport, clusterId, quorumId } = must(
      this.#peers,
      "Received a message without a transport",
    );
    transport.send(to.nodeId, {
      kind: "formed",
      clusterId,
      quorumId,
      voters: this.#node.voters.all,
    });
  }

  /**
   * Feeds an event to the core. Re-entrant events are queued, and the listener runs only after the
   * queue has drained.
   */
  #step(event: RaftEvent): void {
    this.#reportStarvation();
    this.#events.push(event);
    if (this.#isStepping) return;
    this.#isStepping = true;
    for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift()) {
      if (this.#isHalted && next.kind !== "resign") continue;
      const nowMs = this.#ports.clock.nowMs();
      const effects = this.#node.step(next, nowMs);
      this.#stats.record(effects, this.#node.role, nowMs);
      for (const effect of effects) this.#apply(effect);
    }
    this.#isStepping = false;
    this.#updateLeadership();
    this.#armTick();
    this.#delivery.run();
  }

  /**
   * Tells the core how long its deadline has been overdue, if that shows that the process could not
   * run. A leader would otherwise resign for an fsync whose completion it has not been able to read.
   */
  #reportStarvation(): void {
    const nowMs = this.#ports.clock.nowMs();
    const durationMs = nowMs - Math.max(this.#deadlineMs, this.#lastStepMs);
    this.#lastStepMs = nowMs;
    if (durationMs > STALL_MS) this.#events.push({ kind: "starved", durationMs });
  }

  /**
   * Whether the core must not run, because the log has failed or is closed and nothing can be made
   * durable.
   */
  get #isHalted(): boolean {
    return this.#failure !== null || this.#isStopped;
  }

  #apply(effect: Effect): void {
    switch (effect.kind) {
      case "send": {
        const { transport } = must(this.#peers, "Cannot send a message without a transport");
        transport.send(effect.to, effect.message);
        break;
      }
      case "commit":
        this.#delivery.commit(effect.highWatermark);
        // A truncation would delete the checkpoint's temporary file.
        if (this.#effects.isLogSettled) this.#metadataLog.durablePoint.commit(effect.highWatermark);
        break;
      case "leaderChange":
        this.#onLeaderChange(effect);
        break;
      default:
        // If the disk failed earlier in this step, skip the remaining disk effects.
        if (this.#failure === null) this.#effects.apply(effect);
    }
  }

  /**
   * Tracks the first batch of an epoch that this node leads, and schedules the leader change
   * notification.
   */
  #onEpochStart({ baseOffset, leaderEpoch, recordCount }: EpochStart, timestampMs: number): void {
    const lastOffset = baseOffset + recordCount - 1;
    const batch = { baseOffset, lastOffset, leaderEpoch, timestampMs, records: [] };
    this.#epochStart = this.#delivery.trackAppend(batch);
    this.#epochStart.committed.catch(ignore);
    // The controller must not act as the leader until it has applied all earlier records (invariant
    // `state-machine-safety`).
    const { nodeId: leaderId } = this.#self;
    this.#delivery.leaderChange({ leaderId, leaderEpoch }, lastOffset + 1);
  }

  #onLeaderChange({ leaderId, leaderEpoch }: LeaderAndEpoch): void {
    // This node's own leadership is reported by `#onEpochStart`.
    if (leaderId === this.#self.nodeId) return;
    this.#delivery.leaderChange({ leaderId, leaderEpoch }, this.highWatermark);
  }

  #updateLeadership(): void {
    const { leadingEpoch } = this.#node;
    if (leadingEpoch !== null || this.#ledEpoch !== null) this.#filter?.onLeading();
    if (leadingEpoch === this.#ledEpoch) return;
    const { logger } = this.#ports;
    if (this.#ledEpoch !== null) {
      logger.info(
        { leaderEpoch: this.#ledEpoch },
        `Resigned as the active controller: ${this.#describeResignation()}`,
      );
      this.#delivery.leadershipLost();
    }
    if (leadingEpoch !== null)
      logger.info({ leaderEpoch: leadingEpoch }, "Elected as the active controller");
    this.#ledEpoch = leadingEpoch;
  }

  #describeResignation(): string {
    switch (this.#node.resignationReason) {
      case "requested":
        return this.#isClosed ? "this node is shutting down" : "the metadata log has failed";
      case "noMajority":
        return "a majority of the voters has not fetched from this node in time";
      case "diskStalled":
        return "an fsync of the metadata log has stalled";
      case "notVoter":
        return "this node is no longer a voter";
      case null:
        return "a newer epoch has begun";
    }
  }

  /**
   * Fails the log when its contents cannot be read. This node must not lead with it, and another
   * replica may have an intact copy (rule `repair-from-replica`).
   */
  #onUnreadable(cause: Error): void {
    // Keep the disk's own error, because the log recovers from a shortage of file descriptors.
    const error = [cause, cause.cause].find((each) => each instanceof DiskError);
    this.#log.fail(error ?? new DiskError("EIO", this.#log.directory, "read", { cause }));
  }

  /** Handles progress of the log's writes or fsyncs. */
  #onLogAdvance(): void {
    // During a truncation, the log's offsets may still refer to records that are being removed.
    if (!this.#effects.isLogSettled || this.#log.failure !== null) return;
    const { flushedEndOffset: endOffset } = this.#log;
    this.#metadataLog.durablePoint.advance(endOffset);
    this.#effects.responder?.retry();
    if (endOffset > this.#node.flushedEndOffset) this.#reportFlushed(endOffset);
    else if (!this.#isStepping) this.#delivery.run();
  }

  /** Lets the core acknowledge the records below `endOffset`, once the checkpoint allows it. */
  #reportFlushed(endOffset: number): void {
    const { durablePoint } = this.#metadataLog;
    const neededOffset = minRecoveryPoint(this.#log);
    if (this.#isHalted || !this.#hasOtherVoters || durablePoint.covers(neededOffset)) {
      this.#step({ kind: "flushed", endOffset });
      return;
    }
    void durablePoint.write().then((error) => {
      // A full directory recovers only its failed logs, and nothing else would repeat this write.
      if (error !== null) this.#log.fail(error);
      else if (!this.#isHalted && durablePoint.covers(neededOffset)) this.#onLogAdvance();
    });
  }

  #armTick(): void {
    const deadlineMs = this.#isHalted ? Infinity : this.#node.deadlineMs;
    this.#deadlineMs = deadlineMs;
    if (this.#tick?.deadlineMs === deadlineMs) return;
    this.#tick?.timer.cancel();
    this.#tick = null;
    if (deadlineMs === Infinity) return;
    const { clock } = this.#ports;
    const timer = schedulePeerTimeout(clock, Math.max(0, deadlineMs - clock.nowMs()), () => {
      this.#tick = null;
      this.#step({ kind: "tick" });
    });
    this.#tick = { deadlineMs, timer };
  }

  /** Recovers a failed log and restarts the core. Calls must not overlap. Throws DiskError. */
  async #recover(): Promise<void> {
    if (this.#failure === null) return;
    // Recovery deletes temporary files, and the new core must not receive the old one's results.
    await this.#effects.settle();
    // If recovery finds records missing, the node exits, and the next startup must miss them too.
    await this.#metadataLog.durablePoint.flush();
    await this.#log.recover();
    if (!this.#isClosed) await this.#restartCore();
  }

  /**
   * Restarts the core after the log has recovered from a full disk.
   *
   * A rejected append may still be in the log, and a record that was already read may be lost. So
   * the node behaves as after a process restart, and the only voter elects itself in a new epoch.
   * Whatever then commits is delivered as usual before the node acts on top of it (invariant
   * `state-machine-safety`).
   */
  async #restartCore(): Promise<void> {
    try {
      await checkMetadataLog(this.#metadataLog, this.#peers === null);
      const quorum = { self: this.#self, peers: this.#peers ?? undefined };
      const state = await loadCoreState(this.#metadataLog, this.#ports, quorum);
      if (this.#isClosed || this.#log.failure !== null) return;
      this.#failure = null;
      this.#delivery.resume();
      this.#node = this.#newNode(state);
      this.#ports.logger.info(
        { highWatermark: this.highWatermark },
        "Metadata log recovered; resuming",
      );
      this.#step({ kind: "start" });
    } catch (error) {
      if (!isStorageError(error)) throw error;
      // If the log has failed again, its listener has handled that.
      const isHandled = error instanceof KafkaError && this.#log.failure !== null;
      if (!isHandled && !this.#isClosed) this.#onUnreadable(error);
    }
  }

  #fail(error: Error): void {
    const isFirst = this.#failure === null;
    this.#failure = error;
    this.#delivery.fail(error);
    if (!isFirst) return;
    this.#ports.logger.error(
      { error },
      "The metadata log has failed; this node cannot commit metadata changes until it recovers",
    );
    // Resign now, so that the other voters need not wait for a timeout (rule
    // `resign-on-disk-failure`).
    if (this.#hasOtherVoters) this.#step({ kind: "resign" });
  }
}

/**
 * Reads the state with which the core starts, at startup and after a full disk. Throws
 * QuorumStateError, DiskError, or KafkaError as `Log.read` does.
 */
async function loadCoreState(
  metadataLog: MetadataLog,
  { disk, clock, logger }: RaftDriverPorts,
  { self, peers }: { readonly self: ReplicaKey; readonly peers: RaftPeers | undefined },
): Promise<Pick<StartupState, "view" | "quorumState">> {
  const { log, directory, durablePoint } = metadataLog;
  const isSingleNode = peers === undefined;
  const isEmpty = log.logEndOffset === 0;
  const quorumState = await readQuorumState(disk, directory);
  checkQuorumState(quorumState, { directory, isEmpty, self, isSingleNode, logger });
  if (peers?.isController && quorumState?.hasOthers === true) checkLastEpoch(log, quorumState);
  // A new log gets its checkpoint before its first record, so that a missing one always means a
  // loss. The checks come first, because this write removes the evidence of that loss.
  if (!durablePoint.covers(minRecoveryPoint(log))) await durablePoint.raiseTo(log.flushedEndOffset);
  if (isSingleNode)
    return { quorumState, view: recoveredSingleNodeLog(metadataLog, [{ ...self, endpoints: [] }]) };
  return { quorumState, view: await recoveredLog(metadataLog, clock, peers.voters) };
}

function isStorageError(error: unknown): error is Error {
  return [DiskError, DirectoryError, QuorumStateError, KafkaError].some(
    (type) => error instanceof type,
  );
}
