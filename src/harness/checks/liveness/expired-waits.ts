import type { WaitGoal } from "../../timeline/run-events.ts";
import { noProgress } from "./labels.ts";
import type { Stall, WaitStatus } from "./types.ts";
import type { Work } from "./work.ts";

export type GoalName = WaitGoal["goal"];

/** A wait that has run out, with a stall, overdue input or a doubt. */
interface ExpiredWait {
  readonly name: GoalName;
  readonly status: WaitStatus;
  /** The inputs that were seen to be pending for the whole timeout, described as a stall. */
  readonly timedOut: Stall;
  /** `Stall` documents these. */
  resumedAt?: number;
  isRestarted?: true;
}

/** The waits that have run out. Each stays in the result even if the application works again (rule `harm-stays`). */
export class ExpiredWaits {
  readonly #work: Work;
  readonly #all: ExpiredWait[] = [];

  constructor(work: Work) {
    this.#work = work;
  }

  get count(): number {
    return this.#all.length;
  }

  /** Whether one of them has shown a loss or a stall. The others have ended in a doubt. */
  get hasHarm(): boolean {
    return this.#all.some(({ status }) => "stalls" in status && status.stalls.length > 0);
  }

  get doubtCount(): number {
    return this.#all.filter(({ status }) => "doubt" in status).length;
  }

  /** Whether the run has restarted the application because of the last one, and it has not worked since. */
  get isRestarting(): boolean {
    const last = this.#all.at(-1);
    return last?.isRestarted === true && last.resumedAt === undefined;
  }

  get timedOutInputs(): number[] {
    return this.#all.flatMap(({ timedOut }) => timedOut.inputs ?? []);
  }

  /** The first wait that runs out tells what has happened. Until the application works again, others only repeat it. */
  add(wait: ExpiredWait, { wasWorking }: { wasWorking: boolean }): void {
    const { status } = wait;
    const isRepeat = !wasWorking && this.#all.at(-1)?.status.state === status.state;
    if (("stalls" in status || "doubt" in status) && !isRepeat) this.#all.push(wait);
  }

  /** Forgets the wait that has just ended with this status. */
  withdraw(status: WaitStatus): void {
    if (this.#all.at(-1)?.status === status) this.#all.pop();
  }

  /** Notes that the run has restarted the application because the last wait has run out. */
  noteRestart(): void {
    const last = this.#all.at(-1);
    if (last !== undefined) last.isRestarted = true;
  }

  /** Notes that the application works again, from this input on. */
  resumeAt(input: number): void {
    for (const wait of this.#all) wait.resumedAt ??= input;
  }

  /** Returns what these waits mean, now that it is known which of their inputs have arrived in the end. */
  finalStatuses(sinks: { readonly isReadable: boolean } | null): WaitStatus[] {
    return this.#all.flatMap(
      ({ name, status, timedOut, ...afterwards }): WaitStatus | WaitStatus[] => {
        if (!("stalls" in status)) {
          // To reject input is only a doubt, but to hold accepted input until a restart is a stall.
          const held =
            afterwards.isRestarted &&
            this.#finalStallOf(name, { ...timedOut, ...afterwards }, false);
          return held ? [status, held] : status;
        }
        const stalls = status.stalls.map((each) => ({ ...each, ...afterwards }));
        const [stall] = stalls;
        if (stall?.inputs === undefined || sinks === null) return { state: "stalled", stalls };
        // A read that hangs reports its error only later.
        if (!sinks.isReadable && afterwards.resumedAt === undefined) return [];
        return this.#finalStallOf(name, stall, status.state === "stalled") ?? [];
      },
    );
  }

  /** Input that has arrived only after its wait had run out, as after a restart or at the last stop, is a stall too. */
  #finalStallOf(name: GoalName, stall: Stall, wasWaiting: boolean): WaitStatus | null {
    const { deliveries, hasFeed } = this.#work;
    const { inputs = [] } = stall;
    const late = inputs.filter((input) => deliveries.hasArrived(input));
    const counted = { ...stall, lateCount: late.length };
    if (wasWaiting && late.length < stall.count) return { state: "stalled", stalls: [counted] };
    if (late.length === 0) return null;
    if (!hasFeed && name !== "failover") return noProgress(this.#work, stall);
    return { state: "stalled", stalls: [{ ...counted, inputs: late, count: late.length }] };
  }
}
