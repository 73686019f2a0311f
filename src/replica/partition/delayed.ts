import { partitionPoint } from "../../base/binary-search.ts";
import type { Timer } from "../../base/clock.ts";
import { must } from "../../base/assert.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";

/**
 * A request waiting for one of a partition's offsets (safe end offset, high watermark or low
 * watermark) to reach `endOffset`.
 */
export interface AckWaiter {
  readonly endOffset: number;
  /**
   * Called once: with null when the offset is reached, or with an error if the request will never
   * be acknowledged.
   */
  settle(rejection: KafkaError | null): void;
}

/**
 * The waiters on one partition offset, sorted by `endOffset`, so that an advance touches only the
 * waiters it satisfies. Appends arrive in offset order, so adding is usually a push. Only a retried
 * idempotent batch is inserted further ahead (invariant `retry-returns-same-offset`).
 */
export class AckQueue {
  readonly #waiters: AckWaiter[] = [];

  get length(): number {
    return this.#waiters.length;
  }

  add(waiter: AckWaiter): void {
    const last = this.#waiters.at(-1);
    if (last === undefined || last.endOffset <= waiter.endOffset) {
      this.#waiters.push(waiter);
    } else {
      this.#waiters.splice(this.#countUpTo(waiter.endOffset), 0, waiter);
    }
  }

  /** Removes a waiter without settling it. */
  remove(waiter: AckWaiter): void {
    const index = this.#waiters.indexOf(waiter);
    if (index >= 0) this.#waiters.splice(index, 1);
  }

  /** Whether any waiter is satisfied once the offset reaches `endOffset`. */
  isDue(endOffset: number): boolean {
    const first = this.#waiters[0];
    return first !== undefined && first.endOffset <= endOffset;
  }

  /** Settles, successfully, all waiters at or below `endOffset`. */
  release(endOffset: number): void {
    if (!this.isDue(endOffset)) return;
    // The usual case with many partitions. `splice` would allocate an array for it.
    if (this.#waiters.length === 1) {
      this.#waiters.pop()?.settle(null);
      return;
    }
    const released = this.#waiters.splice(0, this.#countUpTo(endOffset));
    for (const waiter of released) waiter.settle(null);
  }

  /** Fails all waiters with the given error. */
  reject(rejection: KafkaError): void {
    for (const waiter of this.#waiters.splice(0)) waiter.settle(rejection);
  }

  /** Returns the number of waiters at or below `endOffset`. */
  #countUpTo(endOffset: number): number {
    return partitionPoint(this.#waiters, (waiter) => waiter.endOffset <= endOffset);
  }
}

/** A leader partition, as seen by the requests that wait for its acks. */
export interface AckSource {
  awaitAck(waiter: AckWaiter, kind: AckKind): void;
  /**
   * Gives up on the waiter's ack, and settles it once the records below its `endOffset` are
   * written.
   */
  awaitWrite(waiter: AckWaiter): void;
}

/**
 * The producer's `acks` value. -1 (all) waits for the high watermark; 1 and 0 wait for the leader's
 * safe end offset (rule `flush-on-followers`).
 */
export type RequiredAcks = -1 | 0 | 1;

/**
 * The kind of operation to acknowledge: an append with the given `acks`, or a DeleteRecords
 * request, which waits for the low watermark.
 */
export type AckKind = RequiredAcks | "deletion";

/**
 * Resolves when the records below `endOffset` can be acknowledged. Rejects with KafkaError if they
 * never can.
 */
export function whenAcked(
  source: AckSource,
  endOffset: number,
  requiredAcks: RequiredAcks,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle = (rejection: KafkaError | null): void => {
      if (rejection === null) resolve();
      else reject(rejection);
    };
    source.awaitAck({ endOffset, settle }, requiredAcks);
  });
}

/** One partition's ack within an AckGroup. */
export interface PendingAck extends AckWaiter {
  /**
   * The error to return to the client, or null on success. Valid once the group's wait has
   * resolved.
   */
  readonly rejection: KafkaError | null;
}

/** A parked request that can time out. */
export interface Expirable {
  /** Called at most once, from a timer callback, when the deadline passes. */
  expire(): void;
}

/**
 * The acks that one Produce request waits for, one per partition. The response is sent when all
 * have settled or the request times out.
 */
export class AckGroup implements Expirable {
  readonly #acks: GroupAck[] = [];
  #pendingCount = 0;
  #resolve: (() => void) | null = null;
  #deadline: Timer | null = null;

  /** Adds a partition's ack to the group. Must be called before `wait`. */
  add(source: AckSource, endOffset: number, kind: AckKind): PendingAck {
    const ack = new GroupAck(this, source, endOffset);
    this.#acks.push(ack);
    this.#pendingCount += 1;
    source.awaitAck(ack, kind);
    return ack;
  }

  /**
   * Resolves when every ack has settled. Acks still pending after `timeoutMs` fail with
   * REQUEST_TIMED_OUT; their records stay in the log and may still be committed.
   *
   * A timeout is reported only once the records are written. This is backpressure: a client that
   * gets a response sends more data, which would pile up in memory behind a slow disk.
   */
  wait(deadlines: Deadlines, timeoutMs: number): Promise<void> {
    if (this.#pendingCount === 0) return Promise.resolve();
    this.#deadline = deadlines.add(timeoutMs, this);
    return this.#settled();
  }

  /** Like `wait`, but without a timeout. */
  waitForever(): Promise<void> {
    return this.#pendingCount === 0 ? Promise.resolve() : this.#settled();
  }

  expire(): void {
    for (const ack of this.#acks) if (!ack.isSettled) ack.expire();
  }

  /** Counts one ack as settled. Called only by the group's own acks. */
  onSettled(): void {
    this.#pendingCount -= 1;
    if (this.#pendingCount > 0) return;
    this.#deadline?.cancel();
    this.#resolve?.();
  }

  #settled(): Promise<void> {
    return new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }
}

class GroupAck implements PendingAck {
  readonly endOffset: number;
  readonly #source: AckSource;
  readonly #group: AckGroup;
  #isLate = false;
  isSettled = false;
  rejection: KafkaError | null = null;

  constructor(group: AckGroup, source: AckSource, endOffset: number) {
    this.#group = group;
    this.#source = source;
    this.endOffset = endOffset;
  }

  expire(): void {
    this.#isLate = true;
    this.#source.awaitWrite(this);
  }

  settle(rejection: KafkaError | null): void {
    this.isSettled = true;
    this.rejection = rejection ?? (this.#isLate ? new KafkaError("REQUEST_TIMED_OUT") : null);
    this.#group.onSettled();
  }
}

/** The part of a clock or timer queue that Deadlines uses. */
export interface DeadlineTimers {
  after(delayMs: number, callback: () => void): Timer;
}

/**
 * Max time a request stays parked, whatever timeout it asks for. This bounds the number of deadline
 * buckets.
 */
export const MAX_PARKED_MS = 600_000;

/**
 * Tracks the timeouts of parked requests, like the timing wheel in Kafka's purgatory.
 *
 * Thousands of requests per second complete long before their timeout, so a deadline is just a
 * linked list node that leaves nothing behind when cancelled. Deadlines are grouped into buckets
 * that share one timer. A request expires up to `granularityMs` late, never early.
 */
export class Deadlines {
  readonly #clock: { nowMs(): number };
  readonly #timers: DeadlineTimers;
  readonly #granularityMs: number;
  readonly #buckets = new Map<number, Link>();

  constructor(
    dependencies: { readonly clock: { nowMs(): number }; readonly timers: DeadlineTimers },
    options: { readonly granularityMs: number },
  ) {
    this.#clock = dependencies.clock;
    this.#timers = dependencies.timers;
    this.#granularityMs = options.granularityMs;
  }

  /** The number of parked requests. */
  get parkedCount(): number {
    let count = 0;
    for (const bucket of this.#buckets.values()) {
      for (let link = bucket.next; link !== bucket; link = link.next) count += 1;
    }
    return count;
  }

  /**
   * Schedules `parked` to expire after `delayMs`, capped at MAX_PARKED_MS, unless the deadline is
   * cancelled first.
   */
  add(delayMs: number, parked: Expirable): Timer {
    const nowMs = this.#clock.nowMs();
    const dueMs = nowMs + Math.min(Math.max(0, delayMs), MAX_PARKED_MS);
    const index = Math.ceil(dueMs / this.#granularityMs);
    let bucket = this.#buckets.get(index);
    if (bucket === undefined) {
      bucket = new Link(null);
      this.#buckets.set(index, bucket);
      this.#timers.after(index * this.#granularityMs - nowMs, () => this.#expire(index));
    }
    return bucket.append(parked);
  }

  #expire(index: number): void {
    const bucket = must(this.#buckets.get(index), "a bucket exists until its timer fires");
    this.#buckets.delete(index);
    for (let link = bucket.next; link.parked !== null; link = bucket.next) {
      link.cancel();
      link.parked.expire();
    }
  }
}

/**
 * A node in a bucket's circular doubly linked list. A Set would be slower, because hashing and
 * shrinking call into the V8 runtime.
 */
class Link implements Timer {
  /** The parked request, or null for the sentinel node that represents the bucket. */
  readonly parked: Expirable | null;
  next: Link = this;
  #previous: Link = this;

  constructor(parked: Expirable | null) {
    this.parked = parked;
  }

  /** Adds a request at the tail of the list. Call it on the sentinel node. */
  append(parked: Expirable): Link {
    const link = new Link(parked);
    link.next = this;
    link.#previous = this.#previous;
    this.#previous.next = link;
    this.#previous = link;
    return link;
  }

  cancel(): void {
    this.#previous.next = this.next;
    this.next.#previous = this.#previous;
    this.next = this;
    this.#previous = this;
  }
}
