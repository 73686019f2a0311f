import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import type { FailoverGoal, RunEvent } from "../../../timeline/run-events.ts";
import { IDLE, noProgress, stallOfGroup, stallOfInputs } from "./labels.ts";
import type { Silence, Stall, WaitStatus } from "../results/liveness.ts";
import type { Goal } from "./wait.ts";
import type { Work } from "./work.ts";

/** The errors with which a broker says that it does not serve a partition, group or transactional id. */
const MISDIRECTED: ReadonlySet<string> = new Set([
  "NOT_LEADER_OR_FOLLOWER",
  "FENCED_LEADER_EPOCH",
  "NOT_COORDINATOR",
  "COORDINATOR_LOAD_IN_PROGRESS",
]);

/**
 * The goal while a broker stays down: the client fails over. The broker was killed while it held a request, and the new
 * leader or coordinator must serve one of the same API for the same partition, group or transactional id. Output does not
 * restart the timeout, because the partitions on the other brokers keep producing it.
 */
export class SuccessorGoal implements Goal {
  isMet: boolean;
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

  constructor(work: Work, goal: FailoverGoal, beginMs: number) {
    this.#work = work;
    this.#goal = goal;
    this.#beginMs = beginMs;
    // A client may not retry a failed commit, and just commit again at its next interval. Allow for that interval.
    const gapMs = goal.groups.length > 0 ? (work.traffic.intervalOf([goal.api])?.maxGapMs ?? 0) : 0;
    this.#failoverMs = work.timeoutCovering(work.requestTimeout.announcedMs) + gapMs;
    this.#firstNewInput = work.inputCount;
    this.#movedMs = beginMs;
    // The client may have retried before this wait began. If it uses a new transactional id for each transaction, as Flink
    // does, no further request with that id will come.
    this.isMet = goal.transactionalIds
      .flatMap((id) => work.traffic.lastInTransaction(goal.api, id) ?? [])
      .some((request) => this.#isAwaited(request));
    this.#findOldestWaiting();
  }

  /** If input gets stuck in the first half of the wait, the timeout is extended so that it counts from that moment. */
  get timeoutMs(): number {
    const sinceMs = this.#inputStuckSinceMs;
    return this.#failoverMs + (sinceMs <= this.#midpointMs ? sinceMs - this.#beginMs : 0);
  }

  read(event: RunEvent): boolean {
    const { timeMs } = event;
    if (event.kind === "request") this.isMet ||= this.#isAwaited(event.request);
    else if (event.kind === "group-lag") {
      const { group, pending, committed } = event;
      if (pending === 0) this.#lagging.delete(group);
      else if (this.#lagging.get(group)?.committed !== committed)
        this.#lagging.set(group, { committed, sinceMs: timeMs });
    }
    if (this.#work.deliveries.justArrived.some((input) => input <= this.#oldestWaiting))
      this.#movedMs = timeMs;
    this.#findOldestWaiting();
    return false;
  }

  label(silence: Silence): WaitStatus {
    const work = this.#work;
    const { isAcksAll, downNode } = this.#goal;
    if (!work.run.isService) return IDLE;
    const stalls = this.#stalls({ ...silence, downNode });
    if (stalls.length > 0) return { state: "stalled", stalls };
    // No work is stuck, and a healthy client need not repeat the request. Only after an acks=all write in a run without a
    // sink does a doubt remain, because nothing else would show that the producer has stopped.
    return work.hasSink || !isAcksAll ? IDLE : noProgress(work, { ...silence, downNode });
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

  #isAwaited(request: RequestLogEntry): boolean {
    const goal = this.#goal;
    const { api, timestampMs, errors, sender } = request;
    const isServed =
      errors === null ? sender.acks === 0 : !errors.some((each) => MISDIRECTED.has(each));
    if (!isServed || api !== goal.api || timestampMs < goal.downMs) return false;
    if (goal.server === "group") return request.groups.some((name) => goal.groups.includes(name));
    if (goal.server === "transaction")
      return request.transactionalIds.some((id) => goal.transactionalIds.includes(id));
    return request.topics.some(
      ({ topic, partitions }) => topic === goal.topic && partitions.includes(goal.partition),
    );
  }
}
