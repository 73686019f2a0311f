import type { WaitGoal } from "../../timeline/run-events.ts";
import { noProgress } from "./labels.ts";
import type { Stall, WaitStatus } from "./types.ts";
import type { Work } from "./work.ts";

export type GoalName = WaitGoal["goal"];

/** A wait that has run out, with a stall, overdue input or a doubt. */
interface Lapse {
  readonly name: GoalName;
  readonly status: WaitStatus;
  /** `Stall.resumedAt` documents it. */
  resumedAt?: number;
}

/** The waits that have run out. Each stays in the result even if the application works again (rule `harm-stays`). */
export class Lapses {
  readonly #work: Work;
  readonly #all: Lapse[] = [];

  constructor(work: Work) {
    this.#work = work;
  }

  get count(): number {
    return this.#all.length;
  }

  /** The first wait that runs out tells what has happened. Until the application works again, others only repeat it. */
  add(name: GoalName, status: WaitStatus, { wasWorking }: { wasWorking: boolean }): void {
    const isRepeat = !wasWorking && this.#all.at(-1)?.status.state === status.state;
    if (("stalls" in status || "doubt" in status) && !isRepeat) this.#all.push({ name, status });
  }

  /** Forgets the wait that has just ended with this status. */
  withdraw(status: WaitStatus): void {
    if (this.#all.at(-1)?.status === status) this.#all.pop();
  }

  /** Notes that the application works again, from this input on. */
  resumeAt(input: number): void {
    for (const lapse of this.#all) lapse.resumedAt ??= input;
  }

  /** Returns what the lapses mean, now that it is known which of their inputs have arrived in the end. */
  finalStatuses(sinks: { readonly isReadable: boolean } | null): WaitStatus[] {
    return this.#all.flatMap(({ name, status, resumedAt }): WaitStatus | [] => {
      if (!("stalls" in status)) return status;
      const stalls = status.stalls.map((each) => ({ ...each, resumedAt }));
      const [stall] = stalls;
      if (stall?.inputs === undefined || sinks === null) return { state: "stalled", stalls };
      // A read that hangs reports its error only later.
      if (!sinks.isReadable && resumedAt === undefined) return [];
      return this.#finalStallOf(name, stall, status.state === "stalled") ?? [];
    });
  }

  /** Input that has arrived only after its wait had run out, as after a restart, is a stall too. */
  #finalStallOf(name: GoalName, stall: Stall, wasWaiting: boolean): WaitStatus | null {
    const { deliveries, hasFeed } = this.#work;
    const { inputs = [] } = stall;
    const late = inputs.filter((input) => deliveries.hasArrived(input));
    const isDone = (input: number): boolean =>
      deliveries.hasArrived(input) || deliveries.irregular.isCommitted(input) === true;
    // An application that writes in batches keeps the last one until it gets more input, or is stopped.
    const isLastBatch = name === "end" && late.length > 0;
    if (isLastBatch && inputs.every(isDone)) return null;
    if (wasWaiting && late.length < stall.count) return { state: "stalled", stalls: [stall] };
    if (late.length === 0 || isLastBatch) return null;
    if (!hasFeed && name !== "failover") return noProgress(this.#work, stall);
    return { state: "stalled", stalls: [{ ...stall, inputs: late, count: late.length }] };
  }
}
