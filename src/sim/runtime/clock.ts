import type { Clock, Timer } from "../../base/clock.ts";

/** What an event stands for in Node's loop: timers run before what has arrived is read. */
export type EventKind = "timer" | "io";

/** Of a process: what it waits for ends with it. */
interface Life {
  isOver: boolean;
}

class Event implements Timer {
  readonly dueMs: number;
  readonly order: number;
  readonly callback: () => void;
  readonly life: Life;
  isCancelled = false;

  constructor(dueMs: number, order: number, callback: () => void, life: Life) {
    this.dueMs = dueMs;
    this.order = order;
    this.callback = callback;
    this.life = life;
  }

  get isOff(): boolean {
    return this.isCancelled || this.life.isOver;
  }

  cancel(): void {
    this.isCancelled = true;
  }
}

/** Of the world. */
const ENDLESS: Life = { isOver: false };

/** 2027-01-15: any fixed day does. */
const START_WALL_MS = 1_800_000_000_000;

/**
 * The time of a simulated world: a queue of events, run one at a time by whoever calls `next`. It
 * keeps to the phases of Node's loop: all due timers, then all due input, then what was put off by
 * `afterPoll`; only when nothing is due does time pass, and then straight to the next event.
 */
export class SimClock {
  readonly #queues: { readonly [kind in EventKind]: EventQueue } = {
    timer: new EventQueue(),
    io: new EventQueue(),
  };
  readonly #polls: Event[] = [];
  /** Those of `#polls` that were there when their phase began. */
  readonly #pollsInTurn: Event[] = [];
  #phase: "timers" | "io" | "polls" = "timers";
  #nowMs = 0;
  #nextOrder = 0;
  #eventCount = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  get wallMs(): number {
    return START_WALL_MS + Math.floor(this.#nowMs);
  }

  /** Events run so far. */
  get eventCount(): number {
    return this.#eventCount;
  }

  schedule(kind: EventKind, delayMs: number, callback: () => void, life = ENDLESS): Timer {
    const dueMs = this.#nowMs + Math.max(0, delayMs);
    const event = new Event(dueMs, this.#nextOrder++, callback, life);
    this.#queues[kind].push(event);
    return event;
  }

  afterPoll(callback: () => void, life = ENDLESS): void {
    this.#polls.push(new Event(this.#nowMs, this.#nextOrder++, callback, life));
  }

  /** The loop is busy for so long: all that falls due meanwhile comes late, timers first. */
  stall(ms: number): void {
    this.#nowMs += ms;
    this.#phase = "timers";
  }

  /** The next event, or null when nothing will ever happen. Time is moved to it. */
  next(): (() => void) | null {
    for (;;) {
      const event = this.#nextDue();
      if (event !== null) {
        this.#eventCount += 1;
        return event.callback;
      }
      const { timer, io } = this.#queues;
      // What a poll has put off again has its turn before any time passes.
      if (this.#polls.length + this.#pollsInTurn.length > 0) continue;
      const nextMs = Math.min(timer.firstMs(), io.firstMs());
      if (nextMs === Infinity) return null;
      this.#nowMs = Math.max(this.#nowMs, nextMs);
    }
  }

  /** One pass through the phases, from where the last event was found. */
  #nextDue(): Event | null {
    for (let passed = 0; passed < 3; passed += 1) {
      const event = this.#nextOfPhase();
      if (event !== null) return event;
      if (this.#phase === "timers") this.#phase = "io";
      else if (this.#phase === "io") {
        this.#phase = "polls";
        // A stall may have come before all of the last turn had run.
        if (this.#polls.length > 0) this.#pollsInTurn.push(...this.#polls.splice(0));
      } else this.#phase = "timers";
    }
    return null;
  }

  #nextOfPhase(): Event | null {
    switch (this.#phase) {
      case "timers":
        return this.#queues.timer.takeDue(this.#nowMs);
      case "io":
        return this.#queues.io.takeDue(this.#nowMs);
      case "polls": {
        let event = this.#pollsInTurn.shift();
        while (event?.isOff === true) event = this.#pollsInTurn.shift();
        return event ?? null;
      }
    }
  }
}

/** The clock of one simulated process: what it has pending dies with it. */
export class ProcessClock implements Clock {
  readonly #clock: SimClock;
  #life: Life = { isOver: false };

  constructor(clock: SimClock) {
    this.#clock = clock;
  }

  nowMs(): number {
    return this.#clock.nowMs;
  }

  wallMs(): number {
    return this.#clock.wallMs;
  }

  after(delayMs: number, callback: () => void): Timer {
    // Node's timers fire on whole milliseconds, never early.
    return this.#clock.schedule("timer", Math.ceil(delayMs), callback, this.#life);
  }

  afterPoll(callback: () => void): void {
    this.#clock.afterPoll(callback, this.#life);
  }

  kill(): void {
    this.#life.isOver = true;
    // Its code still runs to the end of this turn, and what that begins finds its ports closed.
    this.#life = { isOver: false };
  }
}

const MIN_SWEEP_COUNT = 32;

/** A heap of events by (due time, order of scheduling). */
class EventQueue {
  #heap: Event[] = [];
  /** At this size what was cancelled is swept out: most events are timeouts that never come. */
  #sweepCount = MIN_SWEEP_COUNT;

  firstMs(): number {
    this.#dropCancelled();
    return this.#heap[0]?.dueMs ?? Infinity;
  }

  push(event: Event): void {
    this.#insert(event);
    if (this.#heap.length < this.#sweepCount) return;
    const events = this.#heap;
    this.#heap = [];
    for (const each of events) if (!each.isOff) this.#insert(each);
    this.#sweepCount = Math.max(MIN_SWEEP_COUNT, 2 * this.#heap.length);
  }

  #insert(event: Event): void {
    const heap = this.#heap;
    let index = heap.length;
    while (index > 0) {
      const parentIndex = (index - 1) >> 1;
      const parent = heap[parentIndex];
      if (parent === undefined || !isBefore(event, parent)) break;
      heap[index] = parent;
      index = parentIndex;
    }
    heap[index] = event;
  }

  takeDue(nowMs: number): Event | null {
    this.#dropCancelled();
    const first = this.#heap[0];
    if (first === undefined || first.dueMs > nowMs) return null;
    this.#pop();
    return first;
  }

  #dropCancelled(): void {
    while (this.#heap[0]?.isOff === true) this.#pop();
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let index = 0;
    for (;;) {
      const left = heap[2 * index + 1];
      const right = heap[2 * index + 2];
      if (left === undefined) break;
      const isRight = right !== undefined && isBefore(right, left);
      const child = isRight ? right : left;
      if (!isBefore(child, last)) break;
      heap[index] = child;
      index = 2 * index + (isRight ? 2 : 1);
    }
    heap[index] = last;
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.order < b.order);
}
