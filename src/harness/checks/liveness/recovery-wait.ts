import type { GroupLagEvent, RunEvent } from "../../timeline/run-events.ts";
import { type ProcessTraffic, UNKNOWN_PROCESS } from "../traffic.ts";
import { Deadline } from "./deadline.ts";
import type { Awaited, LivenessDoubt, Pause, Stall, WaitStatus } from "./types.ts";
import type { Work } from "./work.ts";

/** Beyond this many further outputs for each input, a replay is a loop and not progress. */
const MAX_REPLAY_COUNT = 10;
/** A consumer that has sent no Fetch for this long has stopped. Long polls take well under this time. */
const SILENT_CONSUMER_MS = 20_000;
/** How long to wait for a command between faults. Unlike a service, it may have nothing more to send. */
const COMMAND_TIMEOUT_MS = 15_000;
/** How long a drain lets the newest inputs arrive, if the older ones have already had their time. */
const QUIET_MS = 3_000;

/**
 * A wait until the application has done its work on a healthy cluster.
 *
 * - `recovery`: input from after the fault has arrived from each partition (rule `recover-each-partition`). Where
 *   no feed and sink show that, the consumers fetch again and the writers write again.
 * - `catch-up`: all earlier input has arrived too.
 * - `drain`: the input has stopped. All of it has arrived, and the groups have committed it.
 */
export class RecoveryWait {
  readonly #work: Work;
  readonly #goal: "recovery" | "catch-up" | "drain";
  /** For a drain, the wait after the last fault. */
  readonly #previous: RecoveryWait | undefined;
  readonly #deadline: Deadline;
  readonly #beginMs: number;
  /** The inputs with lower numbers were accepted before the wait. */
  readonly #firstNewInput: number;
  readonly #firstOutputCount: number;
  readonly #oldPartitions: ReadonlySet<number>;
  /** The partitions that have got new input, and whether any of it has arrived. */
  readonly #hasDelivered = new Map<number, boolean>();
  /** The first measurement of each group that began during the wait. */
  readonly #firstLags = new Map<string, GroupLagEvent>();
  /** The values that the counters of progress have had, as texts. To return to one is no progress. */
  readonly #counters = new Set<string>();
  /** The state in which the wait has ended. */
  #endState: WaitStatus["state"] = "waiting";

  constructor(
    work: Work,
    goal: "recovery" | "catch-up" | "drain",
    beginMs: number,
    previous?: RecoveryWait,
  ) {
    this.#work = work;
    this.#goal = goal;
    this.#previous = previous;
    this.#deadline = new Deadline(work, beginMs);
    this.#beginMs = beginMs;
    this.#firstNewInput = work.inputCount;
    this.#firstOutputCount = work.deliveries.arrivalCount;
    this.#oldPartitions = new Set(work.partitions);
    this.#counters.add(this.#readCounters());
  }

  get pauses(): readonly Pause[] {
    return this.#deadline.pauses;
  }

  /** Whether the application has done all that the wait asks of it, with the input that there is. */
  get isMet(): boolean {
    return this.#isExcused(this.#awaited());
  }

  read(event: RunEvent): void {
    this.#deadline.read(event);
    let hasProgressed = this.#readArrivals();
    if (event.kind === "input") {
      const partition = this.#work.deliveries.partitionOf(this.#work.inputCount - 1);
      if (this.#hasDelivered.has(partition)) return;
      this.#hasDelivered.set(partition, false);
      // The time of a partition runs from its first new input.
      hasProgressed ||= this.#oldPartitions.has(partition);
    } else if (event.kind === "group-lag" && event.startMs >= this.#beginMs) {
      if (!this.#firstLags.has(event.group)) this.#firstLags.set(event.group, event);
    }
    if (event.kind === "group-lag" || event.kind === "sink-read") {
      const counters = this.#readCounters();
      hasProgressed ||= !this.#counters.has(counters);
      this.#counters.add(counters);
    }
    if (hasProgressed) this.#deadline.onProgress(event.timeMs);
  }

  statusAt(nowMs: number): WaitStatus {
    const awaited = this.#awaited();
    if (awaited === null) return { state: "recovered" };
    if (nowMs <= this.#endMs()) return { state: "waiting", awaited };
    // A command may have finished its work.
    if (!this.#work.run.isService || this.isMet) return { state: "recovered", isIdle: true };
    return this.#explain({ lastProgressMs: this.#deadline.lastProgressMs, endMs: nowMs });
  }

  /** Returns the status with which the wait ends. */
  end(nowMs: number): WaitStatus {
    const status = this.statusAt(nowMs);
    this.#endState = status.state;
    return status;
  }

  /** An application that has delivered all new input is not to blame for a partition that has got none. */
  #isExcused(awaited: Awaited | null): boolean {
    return awaited === null || (awaited === "input" && this.#hasDelivered.size > 0);
  }

  #endMs(): number {
    const [work, deadline] = [this.#work, this.#deadline];
    if (!work.run.isService) return deadline.lastProgressMs + COMMAND_TIMEOUT_MS;
    return this.#hasHadItsTime() ? deadline.lastProgressMs + QUIET_MS : deadline.timeMs;
  }

  /** Whether the previous wait has already spent a whole timeout on the work that a drain waits for. */
  #hasHadItsTime(): boolean {
    const [{ pendingSinceMs, timeoutMs }, previous] = [this.#work, this.#previous];
    if (previous === undefined || previous.#endState === "recovered") return false;
    if (previous.#endState === "stalled") return !previous.isMet;
    // Whether the groups commit the overdue inputs tells a loss from a stall.
    return pendingSinceMs < this.#beginMs - timeoutMs && this.#laggingGroups().length === 0;
  }

  /** Returns the first thing that the application still lacks, or null. */
  #awaited(): Awaited | null {
    const hasOldInput = this.#work.oldestPending < this.#firstNewInput;
    if (this.#goal !== "recovery" && hasOldInput) return "arrival";
    if (this.#goal !== "drain") return this.#awaitedAfterFault();
    return this.#laggingGroups().length > 0 ? "commit" : null;
  }

  #awaitedAfterFault(): Awaited | null {
    const { isFed, oldestPending, inputCount, deliveries } = this.#work;
    if (this.#hasStuckPartition()) return "arrival";
    if (isFed) {
      // A stuck partition may have nothing pending yet.
      const isUntested = (partition: number): boolean => !this.#hasDelivered.has(partition);
      const hasUntested = [...this.#oldPartitions].some(isUntested);
      return hasUntested || this.#hasDelivered.size === 0 ? "input" : null;
    }
    if (oldestPending < inputCount && deliveries.arrivalCount === this.#firstOutputCount)
      return "arrival";
    if (!this.#haveConsumersResumed()) return "fetch";
    return this.#silentWriters().length > 0 ? "write" : null;
  }

  #hasStuckPartition(): boolean {
    return this.#work.hasSink && [...this.#hasDelivered.values()].includes(false);
  }

  /**
   * Returns whether the last event has brought an input that the wait needs. Only finitely many do, so that the
   * healthy partitions cannot prolong the wait for a stuck one.
   */
  #readArrivals(): boolean {
    const { deliveries } = this.#work;
    let hasProgressed = false;
    for (const input of deliveries.justArrived) {
      const partition = deliveries.partitionOf(input);
      hasProgressed ||=
        input < this.#firstNewInput ||
        (this.#oldPartitions.has(partition) && this.#hasDelivered.get(partition) === false);
      if (input >= this.#firstNewInput) this.#hasDelivered.set(partition, true);
    }
    return hasProgressed;
  }

  /** A replay is progress until new input arrives. So are the commits that a drain waits for, and the work on a backlog. */
  #readCounters(): string {
    const { deliveries, traffic } = this.#work;
    const maxCount = this.#firstOutputCount + MAX_REPLAY_COUNT * this.#firstNewInput;
    const hasNewArrival = [...this.#hasDelivered.values()].includes(true);
    const outputCount = hasNewArrival ? -1 : Math.min(deliveries.arrivalCount, maxCount);
    const lagging = this.#goal === "drain" ? this.#laggingGroups() : [];
    return [outputCount, traffic.backlogProgress, ...lagging.map((lag) => lag.committed)].join();
  }

  /**
   * Output from a consumer's buffer does not show that it has reconnected to the brokers. A Fetch does, and
   * so does a commit: a slow consumer may not fetch for a long time.
   */
  #haveConsumersResumed(): boolean {
    const { processes, lags } = this.#work.traffic;
    const consumers = [...processes.values()].filter(({ fetches }) => fetches.isSteady);
    return (
      consumers.length === 0 ||
      consumers.some(({ fetches }) => fetches.lastMs >= this.#beginMs) ||
      [...this.#firstLags].some(
        ([name, first]) => (lags.get(name)?.committed ?? 0) > first.committed,
      )
    );
  }

  /** The processes that wrote steadily or whose last write failed, and that have not written since the fault. */
  #silentWriters(): ProcessTraffic[] {
    if (this.#work.isFed) return [];
    return [...this.#work.traffic.processes.values()].filter(
      (process) =>
        process.name !== UNKNOWN_PROCESS &&
        process.writes.lastMs < this.#beginMs &&
        // A pipeline without input has nothing to write.
        ((hasFailedWrite(process) && !this.#isRelieved(process)) ||
          (process.writes.isSteady && process.fetches.count === 0)),
    );
  }

  /**
   * Whether the last write of a process was for the partitions that it had before, and another member of its group writes.
   * That one may have got them, and an idle instance owes nothing (rule `recover-each-partition`).
   */
  #isRelieved(process: ProcessTraffic): boolean {
    if (process.assignedMs <= (process.lastWrite?.timestampMs ?? 0)) return false;
    return [...this.#work.traffic.groups.values()].some(
      ({ processes }) =>
        processes.has(process) &&
        [...processes].some(({ writes }) => writes.lastMs >= this.#beginMs),
    );
  }

  /**
   * The groups that have not committed everything that there was at the begin. Later records do not count,
   * because a group that also reads the application's own traffic is always a little behind.
   */
  #laggingGroups(): GroupLagEvent[] {
    return [...this.#work.traffic.lags.values()].filter(({ group, pending, committed }) => {
      const first = this.#firstLags.get(group);
      return first === undefined || (pending > 0 && committed < first.committed + first.pending);
    });
  }

  /** Explains a lack of progress: as a stall if work is known to be pending, and otherwise as a doubt. */
  #explain(pause: Pause): WaitStatus {
    const { sinkError } = this.#work.deliveries;
    if (sinkError !== null)
      return { state: "unknown", doubt: { code: "recovery-unobserved", sinkError } };
    const start = this.#deadline.unconnectedStart;
    if (start !== undefined) {
      const waitedMs = pause.endMs - start.beginMs;
      return {
        state: "unknown",
        doubt: { code: "not-restarted", process: start.process, waitedMs },
      };
    }
    if (this.#goal === "catch-up" && this.#isExcused(this.#awaitedAfterFault()))
      return { state: "overdue" };
    const stalls = this.#stalls(pause);
    if (stalls.length > 0) return { state: "stalled", stalls };
    const doubt = this.#doubt(pause.endMs - pause.lastProgressMs);
    return doubt === null ? { state: "overdue" } : { state: "unknown", doubt };
  }

  #stalls(pause: Pause): Stall[] {
    const [work, afterFault] = [this.#work, this.#previous ?? this];
    const { hasFeed, hasSink, inputTopic, traffic } = work;
    // With a feed, the application should have read all records by now.
    const groups = (hasFeed ? [...traffic.lags.values()] : this.#laggingGroups())
      .filter(({ pending }) => pending > 0)
      .map(({ group }) => group);
    // Inputs that the application has gone past are dropped rather than waiting.
    const isBehind =
      inputTopic !== null && traffic.lags.size > 0
        ? groups.length > 0
        : afterFault.#hasStuckPartition();
    if (isBehind && work.oldestPending < work.inputCount)
      return [work.stallOfInputs(pause, groups[0] ?? null)];
    const silentSinceMs = pause.endMs - Math.min(SILENT_CONSUMER_MS, work.timeoutMs);
    const hasStopped = (group: string): boolean =>
      [...(traffic.groups.get(group)?.processes ?? [])].every(
        ({ fetches }) => fetches.lastMs < silentSinceMs,
      );
    return [
      ...afterFault
        .#silentWriters()
        .filter((process) => hasFailedWrite(process) && process.writes.isSteady)
        .map((process) => work.stallOfWrite(pause, process)),
      ...(hasSink ? [] : groups.filter(hasStopped)).map((group) => work.stallOfGroup(pause, group)),
    ];
  }

  #doubt(waitedMs: number): LivenessDoubt | null {
    const { hasSink, isFed, deliveries } = this.#work;
    const [silent] = (this.#previous ?? this).#silentWriters();
    if (silent !== undefined) return { code: "silent-writer", process: silent.name, waitedMs };
    // The sink is incomplete, which another check reports, or a group is only slow to commit.
    if (hasSink && this.#goal === "drain") return null;
    if (isFed && this.#hasDelivered.size === 0)
      return { code: "input-rejected", waitedMs, error: deliveries.inputError };
    return { code: "no-progress", waitedMs, hasSink };
  }
}

function hasFailedWrite({ lastWrite, writes }: ProcessTraffic): boolean {
  return lastWrite !== null && lastWrite.timestampMs > writes.lastMs;
}
