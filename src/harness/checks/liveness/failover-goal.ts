import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import type { FailoverGoal, RunEvent } from "../../timeline/run-events.ts";
import { IDLE, noProgress, stallOfGroup, stallOfInputs } from "./labels.ts";
import type { Silence, Stall, WaitStatus } from "./types.ts";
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
 * The goal while a node stays down: its successor serves a request like the one that the node held. Output is no
 * progress, because the partitions of the other nodes keep supplying it.
 */
export class SuccessorGoal implements Goal {
  isMet: boolean;
  /** The time that the client gets to reach the successor. */
  readonly #failoverMs: number;
  readonly #work: Work;
  readonly #goal: FailoverGoal;
  readonly #beginMs: number;
  /** The inputs with lower numbers were accepted before the wait. */
  readonly #firstNewInput: number;
  /** The oldest input that is waiting, and when the application last came closer to it. */
  #oldestWaiting = 0;
  #movedMs: number;
  /** The offsets of each group with a lag, and since when it has had both. */
  readonly #lagging = new Map<string, { readonly committed: number; readonly sinceMs: number }>();

  constructor(work: Work, goal: FailoverGoal, beginMs: number) {
    this.#work = work;
    this.#goal = goal;
    this.#beginMs = beginMs;
    // A client may leave a failed commit to its next regular one.
    const gapMs = goal.groups.length > 0 ? (work.traffic.intervalOf([goal.api])?.maxGapMs ?? 0) : 0;
    this.#failoverMs = work.timeoutCovering(work.requestTimeout.announcedMs) + gapMs;
    this.#firstNewInput = work.inputCount;
    this.#movedMs = beginMs;
    // The retry may have come before the wait. It is the last of its kind if each transaction has a new id, as in Flink.
    this.isMet = goal.transactionalIds
      .flatMap((id) => work.traffic.lastInTransaction(goal.api, id) ?? [])
      .some((request) => this.#isAwaited(request));
    this.#findOldestWaiting();
  }

  /** An input that has stopped moving during the wait gets a whole timeout from then on. */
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
    // An application whose work goes on need not send such a request again.
    return work.hasSink || !isAcksAll ? IDLE : noProgress(work, { ...silence, downNode });
  }

  /** Work that still moves after this time does not depend on the node. */
  get #midpointMs(): number {
    return this.#beginMs + this.#failoverMs / 2;
  }

  /** Infinity if no input is waiting. */
  get #inputStuckSinceMs(): number {
    const acceptedMs = this.#work.deliveries.acceptedMs[this.#oldestWaiting] ?? Infinity;
    return Math.max(this.#movedMs, acceptedMs);
  }

  /** An input from before the wait that the application has gone past may be lost, and says nothing about this node. */
  #findOldestWaiting(): void {
    const { deliveries, oldestPending, inputCount } = this.#work;
    const firstNotPassed = Math.min(deliveries.newestArrived + 1, this.#firstNewInput);
    let input = Math.max(this.#oldestWaiting, oldestPending, firstNotPassed);
    while (input < inputCount && !deliveries.isPending(input)) input += 1;
    this.#oldestWaiting = input;
  }

  /** Returns the work that has not moved since the first half of the wait. */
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
