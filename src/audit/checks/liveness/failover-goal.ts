import type { FailoverGoal, RunEvent } from "../../../timeline/run-events.ts";
import { noProgress, stallOfGroup, stallOfInputs } from "./labels.ts";
import type { Silence, Stall, WaitStatus } from "../results/liveness.ts";
import type { Goal } from "./wait.ts";
import type { Work } from "./work.ts";

/**
 * The goal while a broker stays down: the client fails over. The broker was killed while it held a request, and the new
 * leader or coordinator must serve one of the same API for the same partition, group or transactional id. With a feed
 * and a sink, new input must also arrive from each partition that the broker has led, because one client's request does not show
 * that a consumer has moved. Only the output of those partitions restarts the timeout, because the others keep producing theirs.
 */
export class SuccessorGoal implements Goal {
  /** The time that the client gets to reach the new leader or coordinator. */
  readonly #failoverMs: number;
  readonly #work: Work;
  readonly #goal: FailoverGoal;
  readonly #beginMs: number;
  /** The inputs with lower numbers were accepted before the wait. */
  readonly #firstNewInput: number;
  /** The oldest input that the application has yet to deliver, as `#findOldestWaiting` defines it. */
  #oldestWaiting = 0;
  /** The last time at which the oldest waiting input, or an earlier one, arrived. */
  #movedMs: number;
  /** For each group with lag: the sum of its committed offsets, and since when it has lagged without a change of that sum. */
  readonly #lagging = new Map<string, { readonly committed: number; readonly sinceMs: number }>();
  /** The partitions of the input that have yet to deliver. */
  readonly #undelivered: Set<number>;

  constructor(work: Work, goal: FailoverGoal, beginMs: number) {
    this.#work = work;
    this.#goal = goal;
    this.#beginMs = beginMs;
    // A client may not retry a failed commit, and just commit again at its next interval. Allow for that interval.
    const gapMs = goal.groups.length > 0 ? (work.traffic.intervalOf([goal.api])?.maxGapMs ?? 0) : 0;
    this.#failoverMs = work.timeoutCovering(work.requestTimeout.announcedMs) + gapMs;
    this.#firstNewInput = work.inputCount;
    this.#movedMs = beginMs;
    const fed = work.isFed && work.hasSink && work.run.isService ? [...work.partitions] : [];
    this.#undelivered = new Set(fed.filter((at) => goal.led?.includes(`${work.inputTopic}-${at}`)));
    this.#findOldestWaiting();
  }

  get isMet(): boolean {
    return (
      this.#undelivered.size === 0 && this.#work.served.hasOneLike(this.#goal, this.#goal.downMs)
    );
  }

  /** If input gets stuck in the first half of the wait, the timeout is extended so that it counts from that moment. */
  get timeoutMs(): number {
    const sinceMs = this.#inputStuckSinceMs;
    return this.#failoverMs + (sinceMs <= this.#midpointMs ? sinceMs - this.#beginMs : 0);
  }

  read(event: RunEvent): boolean {
    const { timeMs } = event;
    if (event.kind === "group-lag") {
      const { group, pending, committed } = event;
      if (pending === 0) this.#lagging.delete(group);
      else if (this.#lagging.get(group)?.committed !== committed)
        this.#lagging.set(group, { committed, sinceMs: timeMs });
    }
    const { deliveries } = this.#work;
    const isProgress = deliveries.justArrived.some((at) =>
      this.#undelivered.has(deliveries.partitionOf(at)),
    );
    for (const input of deliveries.justArrived) {
      if (input <= this.#oldestWaiting) this.#movedMs = timeMs;
      if (input >= this.#firstNewInput) this.#undelivered.delete(deliveries.partitionOf(input));
    }
    this.#findOldestWaiting();
    return isProgress;
  }

  label(silence: Silence): WaitStatus {
    const whileDown = { ...silence, downNode: this.#goal.downNode };
    const stalls = this.#work.run.isService ? this.#stalls(whileDown) : [];
    // A stuck client need not leave work waiting: an HTTP service just stops accepting input. So a timeout never passes.
    return stalls.length > 0 ? { state: "stalled", stalls } : noProgress(this.#work, whileDown);
  }

  /** The middle of the wait. Work that still advances after this time is taken not to depend on the broker that is down. */
  get #midpointMs(): number {
    return this.#beginMs + this.#failoverMs / 2;
  }

  /** The time since which the oldest waiting input has seen no progress, or Infinity if no input is waiting. */
  get #inputStuckSinceMs(): number {
    const acceptedMs = this.#work.deliveries.acceptedMs[this.#oldestWaiting] ?? Infinity;
    return Math.max(this.#movedMs, acceptedMs);
  }

  /**
   * Advances `#oldestWaiting` to the first pending input. It skips input from before the wait that later input has
   * overtaken: an earlier fault may have lost that, so it is no sign of a failed failover.
   */
  #findOldestWaiting(): void {
    const { deliveries, oldestPending, inputCount } = this.#work;
    const firstNotPassed = Math.min(deliveries.newestArrived + 1, this.#firstNewInput);
    let input = Math.max(this.#oldestWaiting, oldestPending, firstNotPassed);
    while (input < inputCount && !deliveries.isPending(input)) input += 1;
    this.#oldestWaiting = input;
  }

  /** Returns a stall for the input, or else for each affected group, that has made no progress in the second half of the wait. */
  #stalls(silence: Silence): Stall[] {
    const work = this.#work;
    const { groups, topic } = this.#goal;
    const isInputStuck = this.#inputStuckSinceMs <= this.#midpointMs;
    if (isInputStuck) return [stallOfInputs(work, silence, work.deliveries.pendingInputs(), null)];
    const isAffected = (group: string): boolean =>
      groups.includes(group) || work.traffic.groups.get(group)?.topics.has(topic) === true;
    return [...this.#lagging]
      .filter(([group, { sinceMs }]) => sinceMs <= this.#midpointMs && isAffected(group))
      .map(([group]) => stallOfGroup(work, silence, group));
  }
}
