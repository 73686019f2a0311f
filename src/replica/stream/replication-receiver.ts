import type { Timer } from "../../base/clock.ts";
import { addressText } from "../../base/address.ts";
import type { RpcAddress } from "../../base/rpc.ts";
import type { Hello } from "../../rpc/hello.ts";
import { PeerLink, type PeerLinkDependencies } from "../../rpc/peer-link.ts";
import { ProtobufError } from "../../rpc/protobuf.ts";
import { PausedLogs, type Throttle } from "./throttle.ts";
import {
  decodeLeaderMessage,
  encodeFollowerMessage,
  REPLICATION_SERVICE,
} from "./replication-codec.ts";
import {
  CREDIT_BYTES,
  type SessionEndReason,
  type Frame,
  type SessionEnd,
  type LeaderMessage,
  type Progress,
  type FetchPosition,
} from "./replication-messages.ts";
import type { FollowerLog } from "./replication-ports.ts";
import { SizesByOffset } from "./sizes-by-offset.ts";

/** Identifies the leader of a ReplicationReceiver and supplies the state shared with other streams. */
export interface ReplicationReceiverOptions {
  readonly leaderId: number;
  /** Returns this broker's handshake message. Called for each connection attempt. */
  readonly hello: () => Hello;
  /**
   * Returns the leader's address, or null if it is unknown. Called before each connection attempt.
   */
  readonly address: () => RpcAddress | null;
  /**
   * Logs that are being truncated to match a leader, shared by all streams. No stream sends a log's
   * fetch position until its promise settles.
   */
  readonly reconciling: Map<FollowerLog, Promise<unknown>>;
  readonly throttle?: Throttle | undefined;
}

/** The replication state of one partition on this stream. */
interface Followed {
  readonly slot: number;
  readonly log: FollowerLog;
  /**
   * The session state:
   * - `pending`: the fetch position will be sent as soon as the stream is open.
   * - `active`: frames and session ends for `session` are accepted.
   * - `reconciling`: the log is being truncated or is backing off; no fetch position is sent until
   *   that is over.
   */
  state: "pending" | "active" | "reconciling";
  session: number;
  /** The values in the last progress report. */
  reported: {
    receivedOffset: number;
    safeOffset: number;
    logStartOffset: number;
    isThrottled: boolean;
  };
  /**
   * Sizes of the frames that have been appended but not yet written. They still hold flow control
   * credit.
   */
  readonly inFlight: SizesByOffset;
  /** The records of the partial frames received since the last complete one, and their size. */
  parts: Buffer[];
  partsBytes: number;
  /** Whether this session's records are discarded, because the disk was full when some arrived. */
  isDiscarding: boolean;
  /** Number of frames that did not match the log since records were last appended. */
  mismatchCount: number;
  backoffMs: number;
  retry: Timer | null;
}

const NO_RECORDS = Buffer.alloc(0);
const MIN_BACKOFF_MS = 200;
const MAX_BACKOFF_MS = 1_000;
/** Delay before retrying while the leader's address or this broker's epoch is unknown. */
const ADDRESS_RETRY_MS = 1_000;
/** Max entries of each kind per message, and so per event loop tick. */
const MAX_ENTRIES = 1_000;
/**
 * Below this much credit to return, a write is reported together with its fsync instead of in a
 * separate message.
 */
const MIN_CREDIT_BYTES = CREDIT_BYTES / 4;
/** The max size of a record batch: it must fit a Produce request, whose length is an int32. */
const MAX_BATCH_BYTES = 2 ** 31 - 1;

/**
 * The follower's end of the replication stream to one leader. It connects on
 * construction and reconnects whenever the stream is lost.
 */
export class ReplicationReceiver {
  readonly #dependencies: PeerLinkDependencies;
  readonly #options: ReplicationReceiverOptions;
  readonly #bySlot = new Map<number, Followed>();
  readonly #byLog = new Map<FollowerLog, Followed>();
  readonly #pending = new Set<Followed>();
  /** Partitions that may have new progress to report. */
  readonly #progressed = new Set<Followed>();
  /** Whether a partition in `#progressed` has progress that must not wait for an fsync. */
  #isReportDue = false;
  /**
   * The log directory paths seen on this stream. The index is the directory number sent to the
   * leader.
   */
  readonly #directories: string[] = [];
  #fullSlots: number[] = [];
  #droppedSlots: number[] = [];
  readonly #pausedLogs: PausedLogs;
  #nextSlot = 0;
  #lastSession = 0;
  #receivedBytes = 0;
  /**
   * Record bytes from the leader that this follower has written to its logs or discarded. See
   * `FollowerMessage.consumedBytes`. Never exceeds `#receivedBytes`.
   */
  #consumedBytes = 0;
  #reportedConsumedBytes = 0;
  #link: PeerLink | null = null;
  #addressRetry: Timer | null = null;
  #isFlushDue = false;
  #isClosed = false;

  constructor(dependencies: PeerLinkDependencies, options: ReplicationReceiverOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#pausedLogs = new PausedLogs(dependencies.clock, options.throttle, (log) => {
      const followed = this.#byLog.get(log);
      if (followed !== undefined) this.#onProgress(followed);
    });
    this.#connect();
  }

  get isIdle(): boolean {
    return this.#bySlot.size === 0;
  }

  /**
   * Starts replicating a log from its current position. If the log is already followed, restarts
   * its session.
   */
  follow(log: FollowerLog): void {
    const known = this.#byLog.get(log);
    if (known !== undefined) {
      // A log that is being truncated sends its fetch position afterwards anyway.
      if (known.state === "active" || known.retry !== null) this.#restartSession(known);
      return;
    }
    const followed: Followed = {
      slot: this.#nextSlot,
      log,
      state: "pending",
      session: 0,
      reported: { receivedOffset: 0, safeOffset: 0, logStartOffset: 0, isThrottled: false },
      inFlight: new SizesByOffset(),
      parts: [],
      partsBytes: 0,
      isDiscarding: false,
      mismatchCount: 0,
      backoffMs: 0,
      retry: null,
    };
    this.#nextSlot += 1;
    this.#bySlot.set(followed.slot, followed);
    this.#byLog.set(log, followed);
    log.setProgressListener(() => this.#onProgress(followed));
    const reconciling = this.#options.reconciling.get(log);
    if (reconciling === undefined) this.#restartSession(followed);
    else void this.#restartSessionAfter(followed, reconciling);
  }

  /** Stops replicating a log. Idempotent. */
  unfollow(log: FollowerLog): void {
    const followed = this.#byLog.get(log);
    if (followed === undefined) return;
    log.setProgressListener(null);
    this.#resetSession(followed);
    this.#byLog.delete(log);
    this.#bySlot.delete(followed.slot);
    this.#pending.delete(followed);
    this.#progressed.delete(followed);
    // Session 0 means that the leader has not seen this slot on the current connection.
    if (followed.session > 0) {
      // A log whose write has failed for lack of space is dropped until it recovers.
      if (log.isDiskFull) this.#fullSlots.push(followed.slot);
      this.#droppedSlots.push(followed.slot);
    }
    this.#wake();
  }

  /** Reconnects if the leader's address has changed. */
  retry(): void {
    const address = this.#options.address();
    if (this.#isClosed || (this.#link === null && address === null)) return;
    const before = this.#link?.address ?? null;
    if (before !== null && address !== null && addressText(before) === addressText(address)) return;
    this.#link?.close();
    this.#onLost();
    this.#connect();
  }

  /** Stops replicating all logs and closes the connection. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const log of [...this.#byLog.keys()]) this.unfollow(log);
    this.#addressRetry?.cancel();
    this.#pausedLogs.close();
    this.#link?.close();
    this.#link = null;
  }

  #connect(): void {
    this.#addressRetry?.cancel();
    this.#addressRetry = null;
    this.#link = null;
    const { leaderId, hello, address: addressOf } = this.#options;
    const address = addressOf();
    if (address === null || hello().brokerEpoch === null) {
      const { clock } = this.#dependencies;
      this.#addressRetry = clock.after(ADDRESS_RETRY_MS, () => this.#connect());
      return;
    }
    const link = new PeerLink(
      this.#dependencies,
      { service: REPLICATION_SERVICE, address, nodeId: leaderId, hello, prefersLargeWindow: true },
      {
        onOpen: () => this.#wake(),
        onMessage: (_leader, bytes) => this.#onMessage(link, bytes),
        onEnd: () => {
          this.#onLost();
          this.retry();
        },
      },
    );
    this.#link = link;
    link.start();
  }

  /** Resets all sessions and flow control after losing the connection. The leader does the same. */
  #onLost(): void {
    this.#fullSlots = [];
    this.#droppedSlots = [];
    this.#receivedBytes = 0;
    this.#consumedBytes = 0;
    this.#reportedConsumedBytes = 0;
    for (const followed of this.#bySlot.values()) {
      followed.inFlight.clear();
      followed.session = 0;
      if (followed.state === "active") this.#restartSession(followed);
    }
  }

  #onMessage(link: PeerLink, bytes: Buffer): void {
    let message: LeaderMessage;
    try {
      message = decodeLeaderMessage(bytes);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      link.reject(`The leader sent a malformed message: ${error.message}`);
      return;
    }
    for (const frame of message.frames) {
      const followed = this.#current(frame);
      if (followed !== undefined && exceedsCredit(followed, frame)) {
        link.reject("The leader exceeded its flow control credit");
        return;
      }
      const whole = followed === undefined ? frame : reassemble(followed, frame);
      if (whole !== null) this.#onFrame(followed, whole);
    }
    for (const end of message.sessionEnds) this.#onSessionEnd(end);
    // Wait for partial batches: a reconnect discards them, so a batch that needs over a minute would never arrive.
    if (link.isLargeWindowDue && !this.#hasPartialFrames()) link.reconnect();
  }

  #hasPartialFrames(): boolean {
    return [...this.#bySlot.values()].some(({ parts }) => parts.length > 0);
  }

  #onFrame(followed: Followed | undefined, received: Frame): void {
    this.#receivedBytes += received.records.length;
    const frame = followed === undefined ? received : this.#discardIfFull(followed, received);
    const sizeBytes = frame.records.length;
    const outcome = followed?.log.appendFrame(frame);
    // Check again: if the append failed the log, its owner may have stopped or moved it during the
    // call.
    if (followed === undefined || this.#current(frame) !== followed) {
      this.#consume(sizeBytes);
      return;
    }
    if (outcome === "appended") {
      this.#onAppended(followed, frame);
      return;
    }
    this.#consume(sizeBytes);
    if (outcome instanceof Promise) void this.#onMismatch(followed, outcome);
    else this.unfollow(followed.log);
  }

  /**
   * Returns the frame without its records if the disk is or was full during this session. The session
   * stays open, because only the leader's log start offset lets the follower delete segments. The leader
   * soon stops sending records, since none are reported as received.
   */
  #discardIfFull(followed: Followed, frame: Frame): Frame {
    if (frame.records.length === 0) return frame;
    if (!followed.isDiscarding) {
      if (!followed.log.isDiskFull) return frame;
      followed.isDiscarding = true;
      this.#fullSlots.push(followed.slot);
    }
    this.#consume(frame.records.length);
    return { ...frame, records: NO_RECORDS };
  }

  #onAppended(followed: Followed, { records, highWatermark }: Frame): void {
    const sizeBytes = records.length;
    followed.backoffMs = 0;
    if (sizeBytes === 0) return;
    followed.mismatchCount = 0;
    const { logEndOffset } = followed.log;
    followed.inFlight.add(logEndOffset, sizeBytes);
    if (logEndOffset < highWatermark) this.#pausedLogs.record(followed.log, sizeBytes);
    // The log has just scheduled its write. If that completes in this tick, so does the report.
    this.#wake();
  }

  #onProgress(followed: Followed): void {
    if (followed.state !== "active") return;
    const { log, reported } = followed;
    this.#isReportDue ||=
      log.safeOffset > reported.safeOffset ||
      // With `waitsForFetch`, the leader sends nothing for any partition until it has this report.
      log.isSafeOffsetHeldBack ||
      log.durableStartOffset !== reported.logStartOffset ||
      this.#pausedLogs.has(log) !== reported.isThrottled;
    this.#progressed.add(followed);
    this.#wake();
  }

  /**
   * Sends the fetch position once a truncation has finished that began under another leader, or
   * before an `unfollow`.
   */
  async #restartSessionAfter(followed: Followed, reconciling: Promise<unknown>): Promise<void> {
    followed.state = "reconciling";
    await reconciling;
    if (this.#isFollowed(followed)) this.#restartSession(followed);
  }

  /**
   * Restarts the session after a frame that did not match the log. Backs off on a repeated
   * mismatch, to avoid a busy loop.
   */
  async #onMismatch(followed: Followed, reconciled: Promise<void>): Promise<void> {
    followed.mismatchCount += 1;
    await this.#reconcile(followed, reconciled);
    if (!this.#isFollowed(followed)) return;
    if (followed.mismatchCount > 1) this.#restartSessionLater(followed);
    else this.#restartSession(followed);
  }

  #onSessionEnd(end: SessionEnd): void {
    const followed = this.#current(end);
    if (followed !== undefined) void this.#handleSessionEnd(followed, end);
  }

  async #handleSessionEnd(followed: Followed, end: SessionEndReason): Promise<void> {
    const retry = await this.#reconcile(followed, followed.log.reconcile(end));
    if (!this.#isFollowed(followed)) return;
    switch (retry) {
      case "now":
        this.#restartSession(followed);
        return;
      case "later":
        this.#restartSessionLater(followed);
        return;
      case "never":
        this.unfollow(followed.log);
        return;
    }
  }

  /**
   * Ends the partition's session and prevents a new one, on any stream, until `promise` settles.
   */
  async #reconcile<T>(followed: Followed, promise: Promise<T>): Promise<T> {
    this.#resetSession(followed);
    followed.state = "reconciling";
    const { reconciling } = this.#options;
    reconciling.set(followed.log, promise);
    const result = await promise;
    reconciling.delete(followed.log);
    return result;
  }

  /**
   * Returns the partition that a frame or session end belongs to, or undefined if that session is
   * no longer active.
   */
  #current({ slot, session }: { readonly slot: number; readonly session: number }) {
    const followed = this.#bySlot.get(slot);
    return followed?.state === "active" && followed.session === session ? followed : undefined;
  }

  #isFollowed(followed: Followed): boolean {
    return this.#bySlot.get(followed.slot) === followed;
  }

  #restartSessionLater(followed: Followed): void {
    const { clock } = this.#dependencies;
    followed.backoffMs = Math.min(MAX_BACKOFF_MS, Math.max(MIN_BACKOFF_MS, 2 * followed.backoffMs));
    followed.retry = clock.after(followed.backoffMs, () => this.#restartSession(followed));
  }

  #restartSession(followed: Followed): void {
    this.#resetSession(followed);
    followed.state = "pending";
    this.#pending.add(followed);
    this.#wake();
  }

  /** Discards the state of the partition's current session and returns its flow control credit. */
  #resetSession(followed: Followed): void {
    followed.retry?.cancel();
    followed.retry = null;
    this.#pausedLogs.forget(followed.log);
    followed.parts = [];
    followed.partsBytes = 0;
    followed.isDiscarding = false;
    this.#consume(followed.inFlight.clear());
  }

  #consume(bytes: number): void {
    if (bytes === 0) return;
    this.#consumedBytes += bytes;
    this.#wake();
  }

  /** Schedules `#flush` at most once per event loop tick, after pending I/O has been handled. */
  #wake(): void {
    if (this.#isFlushDue || this.#isClosed) return;
    this.#isFlushDue = true;
    this.#dependencies.clock.afterPoll(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    // If the stream is not open yet, `onOpen` schedules another flush.
    if (this.#isClosed || this.#link === null || this.#link.peer === null) return;
    if (this.#mayWaitForSyncs()) return;
    // Send all of these at once, so that none arrives after its slot's drop or next session.
    const fullSlots = this.#fullSlots.splice(0);
    const droppedSlots = this.#droppedSlots.splice(0, MAX_ENTRIES);
    const fetchPositions: FetchPosition[] = [];
    const progress: Progress[] = [];
    for (const followed of takeFrom(this.#pending)) {
      fetchPositions.push(this.#openSession(followed));
      // Report initial progress too, so that records already in the log count at once.
      this.#progressed.add(followed);
      const { logStartOffset } = followed.log.position;
      followed.reported = {
        receivedOffset: -1,
        safeOffset: -1,
        logStartOffset,
        isThrottled: false,
      };
    }
    for (const followed of takeFrom(this.#progressed)) {
      const report = this.#progressOf(followed);
      if (report !== null) progress.push(report);
    }
    this.#isReportDue = this.#progressed.size > 0;
    const entryCount =
      fullSlots.length + droppedSlots.length + fetchPositions.length + progress.length;
    const consumedBytes = this.#consumedBytes;
    if (this.#droppedSlots.length + this.#pending.size + this.#progressed.size > 0) this.#wake();
    if (entryCount === 0 && consumedBytes === this.#reportedConsumedBytes) return;
    this.#reportedConsumedBytes = consumedBytes;
    this.#link.send(
      encodeFollowerMessage({ fullSlots, droppedSlots, fetchPositions, progress, consumedBytes }),
    );
  }

  /**
   * Whether the next message can wait for an fsync. True if the only change is a small amount of
   * newly written data: no ack depends on that, and the completed fsync triggers another flush.
   */
  #mayWaitForSyncs(): boolean {
    if (this.#fullSlots.length + this.#droppedSlots.length + this.#pending.size > 0) return false;
    if (this.#isReportDue || this.#progressed.size >= MAX_ENTRIES) return false;
    if (this.#receivedBytes - this.#reportedConsumedBytes >= MIN_CREDIT_BYTES) return false;
    return this.#consumedBytes === this.#reportedConsumedBytes;
  }

  #openSession(followed: Followed): FetchPosition {
    const { slot, log } = followed;
    const { topicId, partitionIndex, leaderEpoch } = log;
    this.#lastSession += 1;
    followed.session = this.#lastSession;
    followed.state = "active";
    const { session } = followed;
    const directory = this.#directoryNumberOf(log.directory);
    return { slot, session, topicId, partitionIndex, leaderEpoch, directory, ...log.position };
  }

  #directoryNumberOf(directory: string): number {
    const known = this.#directories.indexOf(directory);
    return known >= 0 ? known : this.#directories.push(directory) - 1;
  }

  /**
   * Returns the partition's progress report, or null if nothing has changed. A log's safe
   * offset can move backwards (rule `flush-on-followers`), but the reported value never does.
   */
  #progressOf(followed: Followed): Progress | null {
    if (followed.state !== "active") return null;
    const { slot, session, log, reported } = followed;
    const receivedOffset = Math.max(reported.receivedOffset, log.receivedOffset);
    const safeOffset = Math.max(reported.safeOffset, Math.min(log.safeOffset, receivedOffset));
    this.#consumedBytes += followed.inFlight.takeUpTo(receivedOffset);
    const logStartOffset = log.durableStartOffset;
    const isThrottled = this.#pausedLogs.has(log);
    const isNewStart = logStartOffset !== reported.logStartOffset;
    const hasMoved = receivedOffset > reported.receivedOffset || safeOffset > reported.safeOffset;
    if (!hasMoved && !isNewStart && isThrottled === reported.isThrottled) return null;
    reported.receivedOffset = receivedOffset;
    reported.safeOffset = safeOffset;
    reported.logStartOffset = logStartOffset;
    reported.isThrottled = isThrottled;
    const report = { slot, session, receivedOffset, safeOffset, isThrottled };
    return isNewStart ? { logStartOffset, ...report } : report;
  }
}

/** Whether a frame puts more than CREDIT_BYTES in flight for a partition, other than in one batch. */
function exceedsCredit({ inFlight, partsBytes }: Followed, { records }: Frame): boolean {
  if (records.length === 0) return false;
  const maxBytes = inFlight.totalBytes > 0 ? CREDIT_BYTES - inFlight.totalBytes : MAX_BATCH_BYTES;
  return partsBytes + records.length > maxBytes;
}

/**
 * Collects partial frames and returns null for them. Returns any other frame, with the collected
 * records put in front of its own. A watermark update may arrive between the parts.
 */
function reassemble(followed: Followed, frame: Frame): Frame | null {
  const { records, isPartial = false } = frame;
  if (records.length === 0 || (!isPartial && followed.parts.length === 0)) return frame;
  followed.parts.push(records);
  followed.partsBytes += records.length;
  if (isPartial) return null;
  followed.partsBytes = 0;
  return { ...frame, records: Buffer.concat(followed.parts.splice(0)) };
}

/** Removes and returns up to MAX_ENTRIES items from the set. */
function takeFrom<T>(set: Set<T>): T[] {
  const items: T[] = [];
  for (const item of set) if (items.push(item) === MAX_ENTRIES) break;
  // Prefer `clear`: deleting the items one by one makes the set reallocate its table repeatedly.
  if (items.length < set.size) for (const item of items) set.delete(item);
  else if (items.length > 0) set.clear();
  return items;
}
