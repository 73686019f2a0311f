import { must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import type { MemoryBudget } from "../../base/memory-budget.ts";
import { errorCode, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { FetchResponse } from "../../protocol/messages/01-fetch.ts";
import type { Deadline, Deadlines, Expirable } from "../partition/delayed.ts";
import type {
  PartitionWatcher,
  ReadableFollower,
  ReadablePartition,
} from "../partition/readable-partition.ts";
import { readRecords } from "./read-records.ts";
import { refusalOf } from "../partition/rejection.ts";

/**
 * One partition requested by a Fetch. Immutable, because fetch sessions reuse it across requests.
 */
export interface FetchTarget {
  /** The topic name. Depending on its version, a request sets either this or `topicId`. */
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly fetchOffset: number;
  readonly lastFetchedEpoch: number;
  readonly partitionMaxBytes: number;
}

type ResponsePartition = FetchResponse["responses"][number]["partitions"][number];

/**
 * One partition's entry in a Fetch response. Fields that are left undefined are encoded with
 * Kafka's defaults.
 */
export interface PartitionAnswer {
  readonly partitionIndex: number;
  errorCode: number;
  highWatermark: number;
  lastStableOffset: number;
  logStartOffset: number;
  divergingEpoch: { readonly epoch: number; readonly endOffset: number } | undefined;
  /** The broker that the client should read from instead (KIP-392), or -1 to keep reading here. */
  preferredReadReplica: number;
  /**
   * The current leader, as a hint to a client that asked the wrong broker. The API handler fills it
   * in.
   */
  currentLeader: { readonly leaderId: number; readonly leaderEpoch: number } | undefined;
  abortedTransactions: ResponsePartition["abortedTransactions"];
  records: Buffer;
}

/**
 * A partition that has records between the fetch offset and the last offset visible to the
 * consumer.
 */
interface Readable {
  readonly target: FetchTarget;
  readonly partition: ReadablePartition;
  readonly answer: PartitionAnswer;
  readonly endOffset: number;
}

/** The result of one attempt to serve all partitions of the request. */
interface Pass {
  readonly answers: PartitionAnswer[];
  readonly watched: ReadablePartition[];
  /** The responses of the partitions in `watched`, in the same order. */
  readonly watchedAnswers: PartitionAnswer[];
  /** Sum of `exposedBytes` over the partitions in `watched` when the pass began. */
  exposedBytes: number;
  readonly readable: Readable[];
  readBytes: number;
  /**
   * Whether to respond without waiting for `minBytes`, for example because a partition has an
   * error.
   */
  isUrgent: boolean;
  /** Whether records are available but the memory budget does not allow reading them. */
  isStarved: boolean;
}

/**
 * The reason a parked fetch wakes up:
 * - `exposed`: enough new bytes are readable, or memory became available.
 * - `ended`: a partition is no longer served here.
 * - `expired`: `maxWaitMs` has elapsed.
 * - `closed`: the client's connection closed.
 */
type WakeReason = "exposed" | "ended" | "expired" | "closed";

/** The per-partition responses to a Fetch, in the order of its targets. */
export type FetchAnswer = readonly PartitionAnswer[];

/** The parameters of a Fetch that apply to all of its partitions. */
export interface FetchOptions {
  readonly minBytes: number;
  /**
   * Soft limit on the response's record bytes. The first batch is returned even if it is larger.
   */
  readonly maxBytes: number;
  readonly maxWaitMs: number;
  /** Whether to read only up to the last stable offset instead of the high watermark. */
  readonly isReadCommitted: boolean;
  /**
   * Selects the follower that the client should read from, or null for the leader (KIP-392). By
   * default the client is never redirected.
   */
  readonly chooseFollower?: (followers: readonly ReadableFollower[]) => number | null;
}

/** The broker services that a DelayedFetch uses. */
export interface FetchDependencies {
  readonly clock: { nowMs(): number };
  readonly deadlines: Deadlines;
  /** The memory budget that records are charged to, from the read until `run` returns them. */
  readonly memory: Pick<MemoryBudget, "shareBytes" | "take" | "release" | "whenRoom" | "forget">;
  /** Returns the target's partition, or the error to report if this broker does not serve it. */
  find(target: FetchTarget): ReadablePartition | ErrorName;
}

/**
 * Cap on the memory reserved for reading a first batch, whose size is known only to be at most
 * max.message.bytes.
 */
const MAX_HELD_BYTES = 4 * 1024 * 1024;

const EMPTY = Buffer.alloc(0);
/**
 * Errors that send the client to another broker and therefore complete the fetch at once.
 * Unknown-partition errors are excluded: the client would retry immediately and spin until it has
 * newer metadata.
 */
const ELSEWHERE: ReadonlySet<ErrorName> = new Set([
  "NOT_LEADER_OR_FOLLOWER",
  "OFFSET_NOT_AVAILABLE",
]);
const NO_ABORTED_TRANSACTIONS: { producerId: number; firstOffset: number }[] = [];

/**
 * One consumer Fetch request. It reads the requested partitions and waits if fewer than `minBytes`
 * are available.
 *
 * There is no polling. The fetch is woken by the high watermark advance that reaches `minBytes`, by
 * a partition that is no longer served, by its deadline, or by its connection closing. It then
 * reads all partitions again, as Kafka does, so the response is never older than the event that
 * woke it.
 */
export class DelayedFetch implements Expirable, PartitionWatcher {
  readonly #dependencies: FetchDependencies;
  readonly #targets: readonly FetchTarget[];
  readonly #options: FetchOptions;
  readonly #startMs: number;
  #watched: readonly ReadablePartition[] = [];
  #deadline: Deadline | null = null;
  #wake: ((reason: WakeReason) => void) | null = null;
  /** Bytes read in the last pass, plus the bytes that have become readable since. */
  #availableBytes = 0;
  #hasAdvanced = false;
  /**
   * Whether the next pass must respond with what it finds, because the deadline passed or a
   * partition is no longer served.
   */
  #isLastPass = false;
  #isClosed = false;
  /** Callbacks that release the buffers borrowed by the last pass. */
  #releases: (() => void)[] = [];
  /** Bytes currently charged to the memory budget. */
  #takenBytes = 0;
  readonly #onRoom = (): boolean => {
    this.#unpark("exposed");
    return true;
  };

  constructor(
    dependencies: FetchDependencies,
    targets: readonly FetchTarget[],
    options: FetchOptions,
  ) {
    this.#dependencies = dependencies;
    this.#targets = targets;
    this.#options = options;
    this.#startMs = dependencies.clock.nowMs();
  }

  /**
   * Runs the fetch; call it only once. Resolves with the responses, or with null if the connection
   * closed first. The record buffers are borrowed and stay valid until `release`. From here on, the
   * caller accounts for their memory.
   */
  async run(): Promise<FetchAnswer | null> {
    const pass = await this.#run();
    this.#giveBack();
    if (pass === null) return null;
    this.#count(pass);
    return pass.answers;
  }

  #count({ watched, watchedAnswers }: Pass): void {
    for (const [index, { traffic }] of watched.entries()) {
      const answer = must(watchedAnswers[index], "each has an answer");
      traffic.fetchRequests += 1;
      traffic.bytesOut += answer.records.length;
      if (answer.errorCode !== 0) traffic.failedFetchRequests += 1;
    }
  }

  async #run(): Promise<Pass | null> {
    for (;;) {
      const pass = this.#look();
      if (pass.readable.length > 0) await this.#read(pass);
      if (this.#isClosed) return null;
      if (this.#mayAnswer(pass)) return pass;
      this.#forget(pass);
      // Bytes that became readable while the pass was reading triggered no wakeup, so count them
      // here.
      this.#availableBytes = pass.readBytes + exposedBytes(pass.watched) - pass.exposedBytes;
      if (this.#availableBytes >= this.#options.minBytes && !pass.isStarved) continue;
      const reason = await this.#park(pass);
      if (reason === "closed") return null;
      const isCurrent = pass.readBytes === 0 && (!this.#hasAdvanced || pass.isStarved);
      if (reason === "expired" && isCurrent) return pass;
      this.#isLastPass = reason !== "exposed";
    }
  }

  /**
   * Drops the records that a pass has read, so that a waiting fetch holds no memory. The next pass
   * reads them again.
   */
  #forget({ readable }: Pass): void {
    for (const { answer } of readable) answer.records = EMPTY;
    this.release();
    this.#giveBack();
  }

  /** Cancels the fetch because its connection has closed. */
  close(): void {
    this.#isClosed = true;
    this.#unpark("closed");
  }

  /** Releases the response's record buffers. Call it once they have been sent or discarded. */
  release(): void {
    for (const release of this.#releases.splice(0)) release();
  }

  /** Wakes the fetch because `maxWaitMs` has elapsed. */
  expire(): void {
    this.#unpark("expired");
  }

  onExposed(bytes: number): void {
    this.#hasAdvanced = true;
    this.#availableBytes += bytes;
    if (this.#availableBytes >= this.#options.minBytes) this.#unpark("exposed");
  }

  onEnd(): void {
    this.#unpark("ended");
  }

  #mayAnswer(pass: Pass): boolean {
    return (
      pass.isUrgent ||
      pass.readBytes >= this.#options.minBytes ||
      this.#options.maxWaitMs <= 0 ||
      this.#isLastPass ||
      pass.watched.length === 0
    );
  }

  /** Starts a pass: fills in each partition's offsets and errors, without reading any records. */
  #look(): Pass {
    const pass: Pass = {
      answers: [],
      watched: [],
      watchedAnswers: [],
      exposedBytes: 0,
      readable: [],
      readBytes: 0,
      isUrgent: false,
      isStarved: false,
    };
    for (const target of this.#targets) {
      const answer = emptyAnswer(target.partition);
      pass.answers.push(answer);
      const found = this.#dependencies.find(target);
      if (typeof found === "string") {
        answer.errorCode = errorCode(found);
        if (ELSEWHERE.has(found)) pass.isUrgent = true;
      } else this.#lookAt(found, target, answer, pass);
    }
    return pass;
  }

  #lookAt(
    partition: ReadablePartition,
    target: FetchTarget,
    answer: PartitionAnswer,
    pass: Pass,
  ): void {
    pass.watched.push(partition);
    pass.watchedAnswers.push(answer);
    pass.exposedBytes += partition.exposedBytes;
    const refusal = partition.refusal(target.currentLeaderEpoch) ?? outOfRange(partition, target);
    if (refusal !== null) {
      answer.errorCode = errorCode(refusal);
      pass.isUrgent = true;
      return;
    }
    answer.highWatermark = partition.highWatermark;
    answer.lastStableOffset = partition.lastStableOffset;
    answer.logStartOffset = partition.logStartOffset;
    if (this.#options.isReadCommitted) answer.abortedTransactions = NO_ABORTED_TRANSACTIONS;
    const epochEnd = divergence(partition, target);
    if (epochEnd === "undetermined") {
      answer.errorCode = errorCode("OFFSET_OUT_OF_RANGE");
      pass.isUrgent = true;
    } else if (epochEnd !== null) {
      answer.divergingEpoch = epochEnd;
      pass.isUrgent = true;
    } else if (!this.#sendToFollower(partition, target, answer)) {
      const endOffset = this.#options.isReadCommitted
        ? answer.lastStableOffset
        : answer.highWatermark;
      if (target.fetchOffset < endOffset) {
        pass.readable.push({ target, partition, answer, endOffset });
      }
    } else pass.isUrgent = true;
  }

  /**
   * Sets the preferred read replica if the client should read from a follower. Returns false if the
   * read is served here.
   */
  #sendToFollower(
    partition: ReadablePartition,
    { fetchOffset }: FetchTarget,
    answer: PartitionAnswer,
  ): boolean {
    const { chooseFollower } = this.#options;
    if (chooseFollower === undefined) return false;
    const followers = partition.followersWith(fetchOffset);
    const chosen = followers.length === 0 ? null : chooseFollower(followers);
    if (chosen !== null) answer.preferredReadReplica = chosen;
    return chosen !== null;
  }

  /**
   * Reads records for the partitions in request order. The first batch is read in full, and the
   * rest up to the byte limits.
   */
  async #read(pass: Pass): Promise<void> {
    const { shareBytes } = this.#dependencies.memory;
    if (shareBytes === 0) {
      pass.isStarved = true;
      return;
    }
    const limitBytes = Math.min(this.#options.maxBytes, shareBytes);
    for (const readable of pass.readable) {
      const isFirst = pass.readBytes === 0;
      const leftBytes = Math.max(0, limitBytes - pass.readBytes);
      const maxBytes = Math.min(Math.max(0, readable.target.partitionMaxBytes), leftBytes);
      if (maxBytes === 0 && !isFirst) {
        pass.isUrgent = true;
        continue;
      }
      // The first batch is returned in full even if it exceeds the limits, so reserve enough for
      // it.
      const largestBytes = isFirst
        ? Math.min(readable.partition.maxMessageBytes, MAX_HELD_BYTES)
        : 0;
      const heldBytes = Math.max(maxBytes, largestBytes);
      this.#take(heldBytes);
      const readBytes = await this.#readOne(pass, readable, maxBytes);
      this.#take(readBytes - heldBytes);
      if (this.#isClosed) return;
    }
  }

  /**
   * Reads one partition and returns the number of bytes read. A failure is recorded in the
   * partition's response.
   */
  async #readOne(
    pass: Pass,
    { target, partition, answer, endOffset }: Readable,
    maxBytes: number,
  ): Promise<number> {
    try {
      const { records, nextOffset, release } = await readRecords(partition.log, {
        offset: target.fetchOffset,
        endOffset,
        maxBytes,
        minOneBatch: pass.readBytes === 0,
        mayLend: true,
      });
      if (release !== undefined) this.#releases.push(release);
      if (this.#options.isReadCommitted && records.length > 0) {
        const aborted = await partition.log.abortedTransactions(target.fetchOffset, nextOffset);
        answer.abortedTransactions = aborted.map(({ producerId, firstOffset }) => ({
          producerId,
          firstOffset,
        }));
      }
      answer.records = records;
      pass.readBytes += records.length;
      // The read stopped at a size limit, so waiting would add nothing.
      if (nextOffset < endOffset) pass.isUrgent = true;
      return records.length;
    } catch (error) {
      const { errorName } = refusalOf(error);
      // If the log was closed during the read, report that the replica is gone rather than a disk
      // failure.
      refuse(answer, partition.refusal(-1) ?? errorName);
      pass.isUrgent = true;
      return 0;
    }
  }

  #take(bytes: number): void {
    this.#takenBytes += bytes;
    if (bytes >= 0) this.#dependencies.memory.take(bytes);
    else this.#dependencies.memory.release(-bytes);
  }

  #giveBack(): void {
    if (this.#takenBytes > 0) this.#take(-this.#takenBytes);
  }

  #park(pass: Pass): Promise<WakeReason> {
    this.#hasAdvanced = this.#availableBytes > pass.readBytes;
    this.#watched = pass.watched;
    return new Promise((resolve) => {
      this.#wake = resolve;
      if (this.#deadline === null) {
        const waitedMs = this.#dependencies.clock.nowMs() - this.#startMs;
        this.#deadline = this.#dependencies.deadlines.add(this.#options.maxWaitMs - waitedMs, this);
      }
      if (pass.isStarved) {
        this.#dependencies.memory.whenRoom(this.#onRoom);
        return;
      }
      for (const partition of pass.watched) {
        if (!partition.watch(this)) {
          this.onEnd();
          return;
        }
      }
    });
  }

  #unpark(reason: WakeReason): void {
    for (const partition of this.#watched) partition.unwatch(this);
    this.#watched = [];
    this.#dependencies.memory.forget(this.#onRoom);
    const wake = this.#wake;
    if (wake === null) return;
    this.#wake = null;
    // If the fetch parks again, it gets a new deadline for the remaining time.
    this.#deadline?.cancel();
    this.#deadline = null;
    wake(reason);
  }
}

function emptyAnswer(partitionIndex: number): PartitionAnswer {
  return {
    partitionIndex,
    errorCode: 0,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    divergingEpoch: undefined,
    preferredReadReplica: -1,
    currentLeader: undefined,
    abortedTransactions: null,
    records: EMPTY,
  };
}

function refuse(answer: PartitionAnswer, refusal: ErrorName): void {
  answer.errorCode = errorCode(refusal);
  answer.highWatermark = -1;
  answer.lastStableOffset = -1;
  answer.logStartOffset = -1;
  answer.abortedTransactions = null;
}

/**
 * Returns the error for a fetch offset outside the log, or null. An offset between the high
 * watermark and the log end offset is valid; it just has no readable records yet.
 */
function outOfRange(partition: ReadablePartition, { fetchOffset }: FetchTarget): ErrorName | null {
  if (fetchOffset < partition.logStartOffset) return "OFFSET_OUT_OF_RANGE";
  return fetchOffset <= partition.logEndOffset ? null : partition.beyondEnd;
}

/**
 * Returns the point where the client's log diverges from this one, based on the client's last
 * fetched epoch (KIP-595). Returns null if the logs agree, and "undetermined" if this log does not
 * know the epoch.
 */
function divergence(
  partition: ReadablePartition,
  { lastFetchedEpoch, fetchOffset }: FetchTarget,
): { epoch: number; endOffset: number } | "undetermined" | null {
  if (lastFetchedEpoch < 0) return null;
  const { leaderEpoch, endOffset } = partition.log.endOffsetForEpoch(lastFetchedEpoch);
  if (leaderEpoch < 0 || endOffset < 0) return "undetermined";
  return leaderEpoch < lastFetchedEpoch || endOffset < fetchOffset
    ? { epoch: leaderEpoch, endOffset }
    : null;
}

function exposedBytes(partitions: readonly ReadablePartition[]): number {
  let bytes = 0;
  for (const partition of partitions) bytes += partition.exposedBytes;
  return bytes;
}
