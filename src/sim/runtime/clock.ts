import type { Clock, Timer } from "../../base/clock.ts";
import { DeadlineHeap } from "../../base/deadline-heap.ts";

/** The phase of Node's event loop in which an event runs. Due timers run before pending I/O. */
export type EventKind = "timer" | "io";

/** The lifetime of a simulated process. Its pending events are discarded once it is over. */
interface Lifetime {
  isOver: boolean;
}

class Event implements Timer {
  readonly dueMs: number;
  readonly order: number;
  readonly callback: () => void;
  readonly lifetime: Lifetime;
  isCancelled = false;

  constructor(dueMs: number, order: number, callback: () => void, lifetime: Lifetime) {
    this.dueMs = dueMs;
    this.order = order;
    this.callback = callback;
    this.lifetime = lifetime;
  }

  get isDiscarded(): boolean {
    return this.isCancelled || this.lifetime.isOver;
  }

  cancel(): void {
    this.isCancelled = true;
  }
}

/** The lifetime of events that belong to the simulation itself and not to a process. */
const SIMULATION_LIFETIME: Lifetime = { isOver: false };

/** Wall-clock time at the start of every run: 2027-01-15, an arbitrary fixed date. */
const START_WALL_MS = 1_800_000_000_000;

/**
 * Virtual time: a queue of events that the caller of `next` runs one at a time. It follows the
 * phases of Node's event loop: due timers, then due I/O, then `afterPoll` callbacks. Time advances
 * only when nothing is due, and then jumps to the next event.
 */
export class SimClock {
  readonly #queues: { readonly [kind in EventKind]: EventQueue } = {
    timer: new EventQueue(),
    io: new EventQueue(),
  };
  readonly #polls: Event[] = [];
  /** The `afterPoll` callbacks that were queued when the current poll phase began. */
  readonly #currentPolls: Event[] = [];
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

  /** Number of events run so far. */
  get eventCount(): number {
    return this.#eventCount;
  }

  schedule(
    kind: EventKind,
    delayMs: number,
    callback: () => void,
    lifetime = SIMULATION_LIFETIME,
  ): Timer {
    const dueMs = this.#nowMs + Math.max(0, delayMs);
    const event = new Event(dueMs, this.#nextOrder++, callback, lifetime);
    this.#queues[kind].push(event);
    return event;
  }

  afterPoll(callback: () => void, lifetime = SIMULATION_LIFETIME): void {
    this.#polls.push(new Event(this.#nowMs, this.#nextOrder++, callback, lifetime));
  }

  /**
   * Simulates a blocked event loop: advances time by `ms`, so events due in that span run late,
   * timers first.
   */
  stall(ms: number): void {
    this.#nowMs += ms;
    this.#phase = "timers";
  }

  /** Advances time to the next event and returns its callback, or null if no event is pending. */
  next(): (() => void) | null {
    for (;;) {
      const event = this.#nextDue();
      if (event !== null) {
        this.#eventCount += 1;
        return event.callback;
      }
      const { timer, io } = this.#queues;
      // A callback queued by another `afterPoll` callback runs before time advances.
      if (this.#polls.length + this.#currentPolls.length > 0) continue;
      const nextMs = Math.min(timer.firstMs(), io.firstMs());
      if (nextMs === Infinity) return null;
      this.#nowMs = Math.max(this.#nowMs, nextMs);
    }
  }

  /** Finds the next due event in one pass through the phases, starting at the current phase. */
  #nextDue(): Event | null {
    for (let passed = 0; passed < 3; passed += 1) {
      const event = this.#nextOfPhase();
      if (event !== null) return event;
      if (this.#phase === "timers") this.#phase = "io";
      else if (this.#phase === "io") {
        this.#phase = "polls";
        // Append, because a stall may have interrupted the previous poll phase.
        if (this.#polls.length > 0) this.#currentPolls.push(...this.#polls.splice(0));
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
        let event = this.#currentPolls.shift();
        while (event?.isDiscarded === true) event = this.#currentPolls.shift();
        return event ?? null;
      }
    }
  }
}

/** The clock of one simulated process. `kill` discards its pending timers and callbacks. */
export class ProcessClock implements Clock {
  readonly #clock: SimClock;
  #lifetime: Lifetime = { isOver: false };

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
    return this.#clock.schedule("timer", Math.ceil(delayMs), callback, this.#lifetime);
  }

  afterPoll(callback: () => void): void {
    this.#clock.afterPoll(callback, this.#lifetime);
  }

  kill(): void {
    this.#lifetime.isOver = true;
    // The killed process's code still runs to the end of this tick. Work that it starts then finds
    // its ports closed.
    this.#lifetime = { isOver: false };
  }
}

const MIN_SWEEP_COUNT = 32;

/** The pending events, ordered by due time and then by scheduling order. */
class EventQueue {
  readonly #heap = new DeadlineHeap<Event>();
  /** Heap size at which cancelled events are removed. Most events are timeouts that never fire. */
  #sweepCount = MIN_SWEEP_COUNT;

  firstMs(): number {
    this.#dropCancelled();
    return this.#heap.peek()?.dueMs ?? Infinity;
  }

  push(event: Event): void {
    this.#heap.push(event);
    if (this.#heap.size < this.#sweepCount) return;
    this.#heap.removeWhere((each) => each.isDiscarded);
    this.#sweepCount = Math.max(MIN_SWEEP_COUNT, 2 * this.#heap.size);
  }

  takeDue(nowMs: number): Event | null {
    this.#dropCancelled();
    const first = this.#heap.peek();
    if (first === undefined || first.dueMs > nowMs) return null;
    this.#heap.pop();
    return first;
  }

  #dropCancelled(): void {
    while (this.#heap.peek()?.isDiscarded === true) this.#heap.pop();
  }
}
