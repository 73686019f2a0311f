import { must } from "../../../base/assert.ts";
import type { GroupMembersEvent, RunEvent, WaitBeginEvent } from "../../timeline/run-events.ts";
import type { Deliveries } from "../deliveries.ts";
import { Completion } from "./completion.ts";
import { FailoverWait } from "./failover-wait.ts";
import { RecoveryWait } from "./recovery-wait.ts";
import type { LivenessDoubt, Pause, Stall, WaitStatus } from "./types.ts";
import { Work } from "./work.ts";

/** The result of the liveness check for a whole run. It has held if there is neither a stall nor a doubt. */
export interface LivenessResult {
  readonly stalls: readonly Stall[];
  /** The pauses that exceeded the recovery timeout, and ended by themselves. */
  readonly pauses: readonly Pause[];
  readonly doubts: readonly LivenessDoubt[];
  /** Whether the application had its full time. If not, as after Ctrl-C, an absent id may still have been on its way. */
  readonly hasRecoveryEnded: boolean;
  /** Whether the application has sent a Fetch request. The ledger has only those that returned records. */
  readonly hasFetched: boolean;
  /** Whether the application is a command that has reported no failure by its exit code, and will retry nothing. */
  readonly hasCommandSucceeded: boolean;
}

/** The sinks after the application has stopped. */
export interface FinalSinks {
  readonly arrivedCount: number;
  readonly absentCount: number;
  readonly isReadable: boolean;
  /** Whether a part of a sink was hidden, as by an open transaction. */
  readonly hasGaps: boolean;
}

interface Wait {
  readonly pauses: readonly Pause[];
  read(event: RunEvent): void;
  statusAt(nowMs: number): WaitStatus;
}

/**
 * Checks that the application goes on working after each fault. A run asks `statusAt` whether to wait on, and the
 * audit asks `result` after the same events (rule `pure-verdict`).
 */
export class Liveness {
  /** The status with which the last wait has ended. */
  lastStatus: WaitStatus = { state: "recovered" };
  readonly #work = new Work();
  readonly #completion = new Completion(this.#work);
  readonly #pauses: Pause[] = [];
  /** The members of each of the application's groups when it was last stable, on a shared cluster. */
  readonly #members = new Map<string, GroupMembersEvent["members"]>();
  #current: Wait | null = null;
  /** The wait after the last fault. It reads the events after its end too, in case the application goes on by itself. */
  #afterFault: RecoveryWait | null = null;
  /** The statuses with which the waits have ended: for the failovers that ran out, after the last fault, and at the end. */
  readonly #outcomes: { failovers: WaitStatus[]; afterFault?: WaitStatus; last?: WaitStatus } = {
    failovers: [],
  };
  #clusterProblems: readonly string[] = [];

  /** How long the application may make no progress. */
  get timeoutMs(): number {
    return this.#work.timeoutMs;
  }

  /** Whether the application has recovered from every fault. If not, another could cure it and hide a stall. */
  get hasRecovered(): boolean {
    const { failovers, afterFault } = this.#outcomes;
    return failovers.length === 0 && (afterFault?.state ?? "recovered") === "recovered";
  }

  /** Whether the application has stalled after the last fault. If it goes on during the drain, that was only a pause. */
  get isStalled(): boolean {
    return this.#outcomes.afterFault?.state === "stalled";
  }

  get deliveries(): Deliveries {
    return this.#work.deliveries;
  }

  read(event: RunEvent): void {
    this.#work.read(event);
    this.#completion.read(event);
    this.#afterFault?.read(event);
    if (this.#current !== this.#afterFault) this.#current?.read(event);
    if (event.kind === "wait-begin") this.#current = this.#beginWait(event, event.timeMs);
    else if (event.kind === "wait-end") this.#endWait(event.timeMs);
    else if (event.kind === "phase" && event.phase === "faults") delete this.#outcomes.last;
    else if (event.kind === "group-members") this.#members.set(event.group, event.members);
    else if (event.kind === "cluster-health") this.#clusterProblems = event.problems;
  }

  /** Returns the state of the wait in progress. */
  statusAt(nowMs: number): WaitStatus {
    return must(this.#current, "a wait has begun").statusAt(nowMs);
  }

  /** Returns the result after the last event. `sinks` is null if the run has none. */
  result(sinks: FinalSinks | null): LivenessResult {
    const general = this.#completion.doubts();
    const excuses = this.#excuses();
    const statuses = excuses.length > 0 ? [] : this.#finalStatuses(sinks);
    const doubts = statuses.flatMap((each) => (each.state === "unknown" ? each.doubt : []));
    const stalls = statuses.flatMap((each) => (each.state === "stalled" ? each.stalls : []));
    // If nothing has ever arrived, the description of the application is wrong rather than the application.
    const isObserved =
      sinks?.arrivedCount !== 0 &&
      excuses.length === 0 &&
      !doubts.some(({ code }) => code === "recovery-unobserved" || code === "not-restarted");
    return {
      stalls: stalls.filter(
        ({ pending }) =>
          sinks?.arrivedCount !== 0 && !(pending === "inputs" && this.#mayHideOutput(sinks)),
      ),
      pauses: excuses.length > 0 ? [] : this.#pauses,
      doubts: [...general, ...excuses, ...doubts],
      hasFetched: this.#work.traffic.firstFetchesMs.size > 0,
      hasRecoveryEnded: this.#hasHadTime && isObserved,
      hasCommandSucceeded:
        !this.#work.run.isService &&
        this.#hasHadTime &&
        !general.some(({ code }) => code === "run-broke"),
    };
  }

  /**
   * Whether inputs may have arrived unseen, which is a doubt about the sink and no stall. A read that hangs reports
   * its error only later, and on a shared cluster another producer's open transaction can hide the output.
   */
  #mayHideOutput(sinks: FinalSinks | null): boolean {
    if (sinks === null) return false;
    return !sinks.isReadable || (this.#work.run.isClusterShared && sinks.hasGaps);
  }

  /** A command that has ended by itself has had all the time that it wanted. */
  get #hasHadTime(): boolean {
    if (!this.#work.run.isService) return this.#completion.hasEndedByItself;
    return (this.#outcomes.last?.state ?? "waiting") !== "waiting";
  }

  #beginWait(event: WaitBeginEvent, beginMs: number): Wait {
    const work = this.#work;
    if (event.goal === "failover") return new FailoverWait(work, event, beginMs);
    if (event.goal !== "end")
      return (this.#afterFault = new RecoveryWait(work, event.goal, beginMs));
    if (!work.run.isService) return new ExitWait(work, beginMs);
    return new RecoveryWait(work, "drain", beginMs, this.#afterFault ?? undefined);
  }

  #endWait(timeMs: number): void {
    const [wait, outcomes] = [must(this.#current, "a wait has begun"), this.#outcomes];
    const status = wait instanceof RecoveryWait ? wait.end(timeMs) : wait.statusAt(timeMs);
    this.#current = null;
    this.lastStatus = status;
    this.#pauses.push(...wait.pauses);
    if (wait === this.#afterFault) outcomes.afterFault = status;
    else if (!(wait instanceof FailoverWait)) this.#endRun(status, timeMs);
    else if (status.state !== "recovered" && status.state !== "waiting")
      outcomes.failovers.push(status);
  }

  /** A stall that has ended before the application is stopped was a pause (rule `slow-is-not-stalled`). */
  #endRun(status: WaitStatus, endMs: number): void {
    const outcomes = this.#outcomes;
    outcomes.last = status;
    if (outcomes.afterFault?.state !== "stalled" || this.#afterFault?.isMet !== true) return;
    const lastProgressMs = outcomes.afterFault.stalls[0]?.lastProgressMs ?? endMs;
    const isSame = (pause: Pause): boolean => pause.lastProgressMs === lastProgressMs;
    this.#pauses.push(this.#afterFault.pauses.find(isSame) ?? { lastProgressMs, endMs });
    outcomes.afterFault = { state: "recovered" };
  }

  /** The first wait that ran out tells what happened. The drain after it only lets the rest of the work end. */
  #finalStatuses(sinks: FinalSinks | null): WaitStatus[] {
    const { failovers, afterFault, last } = this.#outcomes;
    const isRepetition = afterFault?.state === "stalled" || afterFault?.state === last?.state;
    const statuses = [afterFault ?? [], isRepetition ? [] : (last ?? [])].flat();
    return [
      ...failovers,
      ...statuses.flatMap((status): WaitStatus | [] => {
        if (status.state !== "stalled" || status.stalls[0]?.pending !== "inputs") return status;
        if (sinks?.absentCount !== 0) return status;
        // An application that writes in batches keeps the last one until it is stopped. That is no stall.
        return status === last ? [] : { state: "unknown", doubt: { code: "output-held-back" } };
      }),
    ];
  }

  /** Returns the reasons why the application is not to blame for a lack of progress, or for inputs that it never got. */
  #excuses(): LivenessDoubt[] {
    const foreign = [...this.#members].flatMap(([group, members]): LivenessDoubt[] => {
      const own = this.#work.traffic.groups.get(group)?.memberIds;
      const clients = members
        .filter(({ memberId }) => !own?.has(memberId))
        .map(({ client }) => client);
      return clients.length === 0 ? [] : [{ code: "foreign-members", group, clients }];
    });
    const problems = this.#clusterProblems;
    return problems.length > 0 ? [...foreign, { code: "cluster-unhealthy", problems }] : foreign;
  }
}

/** A wait until a command, which is a service that ends, has done so. The run ends the wait at the exit. */
class ExitWait implements Wait {
  readonly pauses = [];
  readonly #timeoutMs: number;
  readonly #beginMs: number;

  constructor({ run }: Work, beginMs: number) {
    this.#timeoutMs = run.commandTimeoutMs;
    this.#beginMs = beginMs;
  }

  read(): void {
    // Nothing that the command does prolongs the wait.
  }

  statusAt(nowMs: number): WaitStatus {
    const timeoutMs = this.#timeoutMs;
    if (nowMs <= this.#beginMs + timeoutMs) return { state: "waiting", awaited: "exit" };
    return { state: "unknown", doubt: { code: "command-cut-off", timeoutMs } };
  }
}
