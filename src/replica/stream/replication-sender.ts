import type { Clock, Timer } from "../../base/clock.ts";
import type { RpcStream } from "../../base/rpc.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { ProtobufError } from "../../rpc/protobuf.ts";
import type { LogReadResult } from "../../storage/log/log.ts";
import { DirectoryWindow, RESERVE_BYTES } from "./directory-window.ts";
import { decodeFollowerMessage, encodeLeaderMessage } from "./replication-codec.ts";
import type {
  SessionEndReason,
  FollowerMessage,
  Frame,
  SessionEnd,
  Progress,
  FetchPosition,
} from "./replication-messages.ts";
import type { Follower, ReplicationSources } from "./replication-ports.ts";
import { OutboundSession } from "./outbound-session.ts";
import type { Throttle } from "./throttle.ts";

/** The broker services and options that a ReplicationSender uses. */
export interface ReplicationSenderDependencies {
  readonly clock: Pick<Clock, "after" | "afterPoll">;
  readonly partitions: ReplicationSources;
  /** The leader-side replication throttle. By default, followers catch up at full speed. */
  readonly throttle?: Throttle | undefined;
  /** Max time a high watermark update waits to be sent along with records. Defaults to 0. */
  readonly watermarkLingerMs?: number | undefined;
  /**
   * Whether new records wait until the follower has written those in flight, as they wait for its
   * next Fetch request in Kafka. A slow or paused follower then lacks them if the leader crashes.
   */
  readonly waitsForFetch?: boolean | undefined;
}

/** Target size of one log read and of one message, in bytes. A single batch may exceed it. */
const READ_BYTES = 256 * 1024;
/**
 * A batch above this size is sent in partial frames of READ_BYTES, so that other partitions can send
 * in between and no message exceeds the transport's limit. Smaller ones are sent whole, which saves
 * the follower a copy.
 */
const MAX_FRAME_BYTES = 2 * 1024 * 1024;
/** Target size of a read that uses a window's reserve. */
const RESERVE_READ_BYTES = 16 * 1024;
/**
 * Backpressure: stop sending once this many bytes are queued for the network. New data then stays
 * here, where it can still be batched.
 */
const MAX_QUEUED_BYTES = 1024 * 1024;
/**
 * Max watermark updates, and max session ends, per message. A tick starts no further message once it
 * has sent this many entries of any kind.
 */
const MAX_ENTRIES = 1_000;
/** Max partitions on one stream. No broker hosts this many. */
const MAX_SLOTS = 200_000;
/** Max flow control windows on one stream. Further log directories share them. */
const MAX_WINDOWS = 64;

/**
 * The leader's end of the replication stream to one follower. It reads new records
 * from the followed partitions, round robin, and pushes them as far as the follower's flow control
 * credit allows.
 *
 * There is no polling. Work is triggered by partition updates, follower messages, completed reads
 * and the network draining.
 */
export class ReplicationSender {
  readonly #dependencies: ReplicationSenderDependencies;
  readonly #follower: Follower;
  readonly #stream: RpcStream;
  readonly #slots = new Map<number, OutboundSession>();
  /** The flow control windows, keyed by the follower's directory number. */
  readonly #windows = new Map<number, DirectoryWindow<OutboundSession>>();
  /** The highest session number received so far. */
  #lastSession = 0;
  #sentBytes = 0;
  #consumedBytes = 0;
  /**
   * With `waitsForFetch`, the value of `#consumedBytes` at which sending resumes. Partial frames do
   * not count, because the follower cannot write them before it has the rest.
   */
  #nextFetchBytes = 0;
  /** Sessions that wait for this broker to become the leader, each with the function that cancels the wait. */
  readonly #waiting = new Map<OutboundSession, () => void>();
  /** Sessions whose partition may have new records or watermarks. */
  readonly #updated = new Set<OutboundSession>();
  /**
   * Sessions with a read in progress. A read on a stalled disk holds credit only until its session
   * ends.
   */
  readonly #reading = new Set<OutboundSession>();
  /** Sessions with records that have been read but not sent. */
  readonly #ready = new Set<OutboundSession>();
  /** Sessions whose high watermark or log start offset has changed since their last frame. */
  readonly #watermarkUpdates = new Set<OutboundSession>();
  /** While this timer is running, watermark updates are sent only along with their partition's records. */
  #lingerTimer: Timer | null = null;
  readonly #sessionEnds: SessionEnd[] = [];
  #isScheduled = false;
  /**
   * Sessions that the leader's or the follower's throttle has paused. They wait outside the windows,
   * so that a large reassignment does not slow down every tick.
   */
  readonly #throttled = new Set<OutboundSession>();
  /** Runs while a session is waiting for the leader's throttle. */
  #throttleTimer: Timer | null = null;
  #isEnded = false;

  constructor(dependencies: ReplicationSenderDependencies, follower: Follower, stream: RpcStream) {
    this.#dependencies = dependencies;
    this.#follower = follower;
    this.#stream = stream;
  }

  /**
   * Handles a message from the follower. Returns null, or a description of a protocol violation, in
   * which case the caller must close the stream.
   */
  onMessage(bytes: Buffer): string | null {
    let message: FollowerMessage;
    try {
      message = decodeFollowerMessage(bytes);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      return `sent a malformed message: ${error.message}`;
    }
    this.#wake();
    return (
      this.#consumed(message.consumedBytes) ??
      firstViolation(message.fullSlots, (slot) => this.#reportDiskFull(slot)) ??
      firstViolation(message.droppedSlots, (slot) => this.#drop(slot)) ??
      firstViolation(message.fetchPositions, (position) => this.#openSession(position)) ??
      firstViolation(message.progress, (progress) => this.#progress(progress))
    );
  }

  /** Resumes sending after the network queue has drained. */
  onDrain(): void {
    this.#wake();
  }

  /** Ends all sessions and stops sending. Idempotent. */
  end(): void {
    this.#isEnded = true;
    this.#throttleTimer?.cancel();
    this.#lingerTimer?.cancel();
    for (const session of this.#slots.values()) this.#finish(session);
    this.#slots.clear();
  }

  #consumed(bytes: number): string | null {
    if (bytes < this.#consumedBytes) return "reported fewer consumed bytes than before";
    if (bytes > this.#sentBytes) return "reported more consumed bytes than were sent";
    this.#consumedBytes = bytes;
    return null;
  }

  #reportDiskFull(slot: number): string | null {
    const session = this.#slots.get(slot);
    if (session === undefined) return `reported a full disk for unknown slot ${slot}`;
    session.reportDiskFull();
    return null;
  }

  #drop(slot: number): string | null {
    const session = this.#slots.get(slot);
    if (session === undefined) return `dropped unknown slot ${slot}`;
    this.#finish(session);
    this.#slots.delete(slot);
    return null;
  }

  #openSession(position: FetchPosition): string | null {
    const { slot, session } = position;
    if (session <= this.#lastSession) {
      return `opened session ${session} after session ${this.#lastSession}`;
    }
    this.#lastSession = session;
    const before = this.#slots.get(slot);
    if (before !== undefined) this.#finish(before);
    else if (this.#slots.size === MAX_SLOTS) return `requested more than ${MAX_SLOTS} partitions`;
    const outbound = new OutboundSession(
      position,
      this.#windowOf(position.directory % MAX_WINDOWS),
    );
    this.#slots.set(slot, outbound);
    this.#beginOrWait(outbound, position);
    return null;
  }

  /**
   * Starts the session, or waits until this broker is the leader that the follower expects. Brokers
   * receive new metadata in any order, and a rejected follower would back off while an acks=all write
   * waits for it. If the follower's metadata is the stale one, it drops the slot once it catches up.
   */
  #beginOrWait(outbound: OutboundSession, position: FetchPosition): void {
    const { clock, partitions } = this.#dependencies;
    const partition = partitions.replicationSource(this.#follower, position);
    if (partition === undefined) {
      const retry = (): void => {
        if (this.#waiting.delete(outbound)) this.#beginOrWait(outbound, position);
      };
      const cancel = partitions.waitForLeadership(position, () => clock.afterPoll(retry));
      this.#waiting.set(outbound, cancel);
      return;
    }
    const outcome = partition.openSession(this.#follower, position, {
      onUpdate: () => this.#onUpdate(outbound),
      onEnd: (error: ErrorName) => this.#endSession(outbound, { kind: "rejected", error }),
    });
    if ("kind" in outcome) {
      this.#endSession(outbound, outcome);
      return;
    }
    outbound.begin(outcome);
    this.#onUpdate(outbound);
  }

  #windowOf(directory: number): DirectoryWindow<OutboundSession> {
    const window = this.#windows.get(directory) ?? new DirectoryWindow();
    this.#windows.set(directory, window);
    return window;
  }

  #onUpdate(outbound: OutboundSession): void {
    if (outbound.isUnread || outbound.isReading) this.#updated.add(outbound);
    else if (outbound.hasNewWatermarks) this.#queueWatermarks(outbound);
    else return;
    this.#wake();
  }

  #queueWatermarks(outbound: OutboundSession): void {
    if (!outbound.hasNewWatermarks) return;
    const { clock, watermarkLingerMs = 0 } = this.#dependencies;
    if (watermarkLingerMs === 0 || outbound.areWatermarksUrgent) {
      this.#lingerTimer?.cancel();
      this.#lingerTimer = null;
    } else if (this.#watermarkUpdates.size === 0) {
      // Only the first update starts the timer. Any already queued are lingering or due.
      this.#lingerTimer ??= clock.after(watermarkLingerMs, () => {
        this.#lingerTimer = null;
        this.#wake();
      });
    }
    this.#watermarkUpdates.add(outbound);
  }

  #progress(progress: Progress): string | null {
    const { slot, session } = progress;
    const outbound = this.#slots.get(slot);
    if (outbound === undefined) return `reported progress for unknown slot ${slot}`;
    if (outbound.session !== session) {
      return `reported progress for session ${session} of slot ${slot}, whose current session is ${outbound.session}`;
    }
    // Ignore progress sent before the follower learned that the session had ended.
    if (outbound.isEnded && !this.#waiting.has(outbound)) return null;
    if (outbound.isThrottled && progress.isThrottled !== true) this.#resume(outbound);
    return outbound.applyProgress(progress);
  }

  /** Ends a session and queues the reason for the follower. */
  #endSession(outbound: OutboundSession, reason: SessionEndReason): void {
    // Skip a session that has been replaced or dropped.
    if (this.#slots.get(outbound.slot) !== outbound) return;
    this.#finish(outbound);
    this.#sessionEnds.push({ ...reason, slot: outbound.slot, session: outbound.session });
    this.#wake();
  }

  #finish(outbound: OutboundSession): void {
    this.#waiting.get(outbound)?.();
    this.#waiting.delete(outbound);
    outbound.end()?.release?.();
    outbound.window.dequeue(outbound);
    const sets = [
      this.#updated,
      this.#reading,
      this.#ready,
      this.#watermarkUpdates,
      this.#throttled,
    ];
    for (const set of sets) set.delete(outbound);
  }

  /** Schedules `#process` at most once per event loop tick, after pending I/O has been handled. */
  #wake(): void {
    if (this.#isScheduled || this.#isEnded || !this.#hasWork()) return;
    this.#isScheduled = true;
    this.#dependencies.clock.afterPoll(() => {
      this.#isScheduled = false;
      if (!this.#isBlocked() && this.#consumedBytes >= this.#nextFetchBytes) this.#process();
    });
  }

  #hasWork(): boolean {
    const sessionCount = this.#updated.size + this.#queuedCount("unread") + this.#ready.size;
    const areWatermarksDue = this.#watermarkUpdates.size > 0 && this.#lingerTimer === null;
    return sessionCount > 0 || this.#sessionEnds.length > 0 || areWatermarksDue;
  }

  /**
   * Whether sending must stop, because the stream has ended or the network queue is full. `onDrain`
   * resumes it.
   */
  #isBlocked(): boolean {
    return this.#isEnded || this.#stream.queuedBytes >= MAX_QUEUED_BYTES;
  }

  #queuedCount(queue: "unread" | "caughtUp"): number {
    let count = 0;
    for (const window of this.#windows.values()) count += window[queue].size;
    return count;
  }

  /** Reads and sends what has changed since the last tick. It never visits an idle partition. */
  #process(): void {
    for (const window of this.#windows.values()) this.#startReads(window);
    const updated = [...this.#updated];
    this.#updated.clear();
    for (const outbound of updated) {
      if (outbound.isReading) this.#updated.add(outbound);
      else this.#serve(outbound);
    }
    this.#send();
  }

  /** Reads a session's new records, or queues it for credit. The queued sessions have gone first. */
  #serve(outbound: OutboundSession): void {
    if (this.#wantsRead(outbound) && !this.#maybeRead(outbound)) this.#maybeQueueRead(outbound);
    if (!outbound.isReading && outbound.readyBytes === 0) this.#queueWatermarks(outbound);
  }

  #wantsRead(outbound: OutboundSession): boolean {
    return outbound.isUnread && !this.#throttled.has(outbound);
  }

  #maybeQueueRead(outbound: OutboundSession): boolean {
    if (!this.#wantsRead(outbound)) return false;
    outbound.window.unread.add(outbound);
    if (!outbound.isCatchingUp) outbound.window.caughtUp.add(outbound);
    return true;
  }

  /** Starts log reads for the sessions that wait for a window, as far as its credit allows. */
  #startReads(window: DirectoryWindow<OutboundSession>): void {
    for (const outbound of window.unread) {
      if (window.freeBytes < RESERVE_BYTES) break;
      this.#maybeRead(outbound);
    }
    for (const outbound of window.caughtUp) {
      if (window.freeBytes < READ_BYTES) break;
      this.#maybeRead(outbound);
    }
  }

  /**
   * Starts a read, unless the session must wait for credit or the throttle. A read from the tail
   * cache completes at once and holds only the credit that it needs, so one tick can serve thousands
   * of partitions.
   */
  #maybeRead(outbound: OutboundSession): boolean {
    const maxBytes = readLimitOf(outbound);
    if (maxBytes === 0 || this.#maybeThrottle(outbound)) return false;
    const { deferredBatchBytes } = outbound;
    if (deferredBatchBytes <= READ_BYTES) outbound.reserveForRead(READ_BYTES);
    else if (!outbound.maybeReserveForBatch(deferredBatchBytes)) return false;
    outbound.window.dequeue(outbound);
    const cached = outbound.readCached(maxBytes);
    if (cached === null) {
      void this.#read(outbound, maxBytes);
    } else {
      this.#onRead(outbound, cached);
      outbound.reserveForRead(0);
    }
    return true;
  }

  /** Pauses a session that is catching up faster than either throttle allows. */
  #maybeThrottle(outbound: OutboundSession): boolean {
    if (!outbound.isCatchingUp) return false;
    if (!outbound.isThrottled) {
      const { clock, throttle } = this.#dependencies;
      const waitMs = throttle?.waitMs(outbound) ?? 0;
      if (waitMs === 0) return false;
      this.#throttleTimer ??= clock.after(waitMs, () => {
        this.#throttleTimer = null;
        for (const paused of this.#throttled) this.#resume(paused);
      });
    }
    outbound.window.dequeue(outbound);
    this.#throttled.add(outbound);
    return true;
  }

  #resume(outbound: OutboundSession): void {
    if (this.#throttled.delete(outbound) && this.#maybeQueueRead(outbound)) this.#wake();
  }

  async #read(outbound: OutboundSession, maxBytes: number): Promise<void> {
    this.#reading.add(outbound);
    try {
      this.#onRead(outbound, await outbound.read(maxBytes));
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      if (!outbound.isEnded) this.#endSession(outbound, endReasonOf(outbound, error));
    } finally {
      outbound.reserveForRead(0);
      this.#reading.delete(outbound);
    }
    // Defer sending if other reads may finish in this tick or more can start, so that they share
    // one message.
    const hasMoreReads = this.#reading.size > 0 || this.#queuedCount("caughtUp") > 0;
    if (hasMoreReads || this.#updated.has(outbound)) this.#wake();
    else this.#send();
  }

  #onRead(outbound: OutboundSession, result: LogReadResult): void {
    if (outbound.isEnded || result.records.length === 0) {
      result.release?.();
      this.#queueWatermarks(outbound);
      // Another session may be waiting for the credit that was reserved for this read.
      if (outbound.window.unread.size > 0) this.#wake();
      return;
    }
    if (!outbound.maybeReserveForBatch(result.records.length)) {
      // Drop the result, and read the batch again when there is credit for all of it.
      outbound.deferredBatchBytes = result.records.length;
      result.release?.();
      this.#updated.add(outbound);
      this.#wake();
      return;
    }
    outbound.setReady(result);
    this.#ready.add(outbound);
  }

  #send(): void {
    let entryCount = 0;
    while (this.#hasWork() && !this.#isBlocked()) {
      const sessionEnds = this.#sessionEnds.splice(0, MAX_ENTRIES);
      const frames: Frame[] = [];
      const releases = this.#takeRecords(frames);
      if (this.#lingerTimer === null) this.#takeWatermarks(frames);
      if (frames.length + sessionEnds.length === 0) return;
      this.#stream.send(encodeLeaderMessage({ frames, sessionEnds }));
      for (const release of releases) release();
      entryCount += frames.length + sessionEnds.length;
      if (entryCount < MAX_ENTRIES) continue;
      this.#wake();
      return;
    }
  }

  /**
   * Appends a frame without records for each session whose watermark update has not already been
   * sent with records.
   */
  #takeWatermarks(frames: Frame[]): void {
    const maxCount = frames.length + MAX_ENTRIES;
    for (const outbound of this.#watermarkUpdates) {
      if (frames.length === maxCount) break;
      this.#watermarkUpdates.delete(outbound);
      if (outbound.hasNewWatermarks) frames.push(outbound.takeWatermarks());
    }
  }

  /**
   * Appends a frame for each session with records ready, up to the size of one message. Returns
   * the callbacks that release their buffers.
   */
  #takeRecords(frames: Frame[]): (() => void)[] {
    const releases: (() => void)[] = [];
    let messageBytes = 0;
    for (const outbound of this.#ready) {
      const sizeBytes = outbound.readyBytes > MAX_FRAME_BYTES ? READ_BYTES : outbound.readyBytes;
      if (messageBytes > 0 && messageBytes + sizeBytes > READ_BYTES) break;
      this.#ready.delete(outbound);
      this.#sentBytes += sizeBytes;
      messageBytes += sizeBytes;
      if (outbound.isCatchingUp) this.#dependencies.throttle?.record(outbound, sizeBytes);
      const { frame, release } = outbound.takeRecords(sizeBytes);
      frames.push(frame);
      if (release !== undefined) releases.push(release);
      this.#awaitFetchAfter(frame);
      // The rest of a large batch goes to the back of the queue.
      if (frame.isPartial === true) this.#ready.add(outbound);
      else if (this.#maybeQueueRead(outbound)) this.#wake();
    }
    return releases;
  }

  #awaitFetchAfter({ records, isPartial }: Frame): void {
    if (this.#dependencies.waitsForFetch !== true || isPartial === true) return;
    this.#nextFetchBytes = Math.max(this.#nextFetchBytes, this.#consumedBytes) + records.length;
  }
}

/**
 * Returns how many bytes a session may read now, or 0 if it must wait for credit.
 *
 * A partition whose writes have stalled must not block the others in its log directory. Therefore
 * no partition may use more credit than remains free, and the reserve is spent in small reads, only
 * on caught-up sessions with nothing in flight.
 */
function readLimitOf(outbound: OutboundSession): number {
  const { window, inFlightBytes, isOverflowing } = outbound;
  const { freeBytes } = window;
  // Require a full read's credit even for a small read, because one batch may exceed the limit.
  if (isOverflowing || freeBytes < READ_BYTES) return 0;
  if (freeBytes >= RESERVE_BYTES) return inFlightBytes <= freeBytes ? READ_BYTES : 0;
  return inFlightBytes === 0 && !outbound.isCatchingUp ? RESERVE_READ_BYTES : 0;
}

function firstViolation<T>(items: readonly T[], check: (item: T) => string | null): string | null {
  for (const item of items) {
    const violation = check(item);
    if (violation !== null) return violation;
  }
  return null;
}

function endReasonOf(outbound: OutboundSession, { errorName }: KafkaError): SessionEndReason {
  if (errorName === "OFFSET_OUT_OF_RANGE") return { kind: "outOfRange", ...outbound.range() };
  return { kind: "rejected", error: errorName };
}
