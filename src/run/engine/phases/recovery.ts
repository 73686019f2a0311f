import { ignore } from "../../../base/ignore.ts";
import type { Liveness } from "../../../audit/checks/liveness/liveness.ts";
import { UNKNOWN_PROCESS } from "../../../audit/checks/processes/process-traffic.ts";
import { partitionsWithQueue } from "../../../audit/checks/trial/queues.ts";
import type { Block, WaitStatus } from "../../../audit/checks/results/liveness.ts";
import type { NodeOutage } from "../../../faults/model/application.ts";
import type { HeldRequest } from "../../../faults/model/fault-target.ts";
import type { WaitGoal } from "../../../timeline/run-events.ts";
import type { LiveState } from "./monitor.ts";

/** The things that an operator does about an application that makes no progress. */
export interface Operator {
  /** Resolves with the reasons why the cluster is not healthy. */
  clusterProblems(): Promise<readonly string[]>;
  restart(): Promise<void>;
  /** Tries to get a blocked application past its input, and resolves with whether that was possible. */
  skip(block: Block): Promise<boolean>;
}

interface WaitHooks {
  readonly onBegin?: () => void;
  readonly isCalledOff?: () => boolean;
  /** Returns whether the same wait is to follow, once this one has met its goal. */
  readonly isRepeated?: () => boolean;
}

/** Waits for the application for as long as the liveness check says, and records each wait. */
export class Recovery {
  readonly liveness: Liveness;
  readonly #state: LiveState;
  readonly #operator: Operator;
  #lastWait: Promise<unknown> = Promise.resolve();

  constructor(state: LiveState, liveness: Liveness, operator: Operator) {
    this.liveness = liveness;
    this.#state = state;
    this.#operator = operator;
  }

  /** Whether the run ends because the application is blocked. */
  get hasGivenUp(): boolean {
    return this.liveness.deliveries.irregular.givenUpAt !== null;
  }

  /** Waits on a healthy cluster, and resolves with whether the application works. */
  async waitFor(
    goal: "recovery" | "catch-up" | "end",
    signal: AbortSignal,
    hooks?: WaitHooks,
  ): Promise<boolean> {
    const status =
      goal === "recovery"
        ? await this.#waitForOwners(signal)
        : await this.#wait({ goal }, signal, hooks);
    if (status.state === "blocked") this.#giveUp(status.block);
    if (status.state !== "recovered" && status.state !== "called-off")
      this.#state.append({
        kind: "cluster-health",
        problems: await this.#operator.clusterProblems(),
      });
    return this.liveness.hasRecovered;
  }

  /** Restarts a stalled application, so that its stall hides no other harm. Resolves with whether it works again. */
  async restart(signal: AbortSignal): Promise<boolean> {
    if (!this.liveness.isStalled || signal.aborted) return false;
    await this.#operator.restart();
    return await this.waitFor("recovery", signal);
  }

  /** Waits between two faults of a step, as between two steps (rule `harm-stays`). Resolves with false if the application has stalled, or has just failed the run. */
  async waitWithinStep(signal: AbortSignal): Promise<boolean> {
    const { liveness } = this;
    const hadFailed = liveness.hasFailed;
    const works = liveness.hasRecovered && (await this.waitFor("recovery", signal));
    if (works && liveness.hasLeftInputBehind) await this.waitFor("catch-up", signal);
    return liveness.hasRecovered && liveness.hasFailed === hadFailed;
  }

  /** Resolves with the partitions of which an instance, or else any, has fetched input that a later read of the sinks lacks. */
  async queuedInputs(instance: string | undefined, signal: AbortSignal): Promise<string[]> {
    const fetches = [...this.#state.traffic.servedFetches.values()].filter(({ process }) =>
      [instance ?? process, UNKNOWN_PROCESS].includes(process),
    );
    await this.#state.syncDelivery(signal);
    return partitionsWithQueue(this.liveness.deliveries, fetches);
  }

  /** While the node that held a request is down, waits until another has served one like it. Resolves with whether it has. */
  async waitUntilServed(
    held: HeldRequest,
    outage: NodeOutage,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { api, leader: downNode, topic, partition, groups, transactionalIds } = held;
    const failover = { downNode, ...outage, api, topic, partition, groups, transactionalIds };
    const status = await this.#wait({ goal: "failover", ...failover }, signal);
    return status.state === "recovered";
  }

  /** Waits for all input so far while the feed is silent. */
  async waitWhileIdle(signal: AbortSignal): Promise<void> {
    await this.#wait({ goal: "idle" }, signal);
  }

  /** Waits until the application has got past the invalid or unusual input. Resolves with what became of each block. */
  async unblock(signal: AbortSignal): Promise<("skipped" | "given-up")[]> {
    const skipped: number[] = [];
    for (;;) {
      const status = await this.#wait({ goal: "input" }, signal);
      const outcomes = skipped.map(() => "skipped" as const);
      if (status.state !== "blocked") return outcomes;
      const { block } = status;
      // An application that keeps its own offsets returns to the input, however often its group is moved.
      if (signal.aborted || skipped.includes(block.input) || !(await this.#operator.skip(block))) {
        this.#giveUp(block);
        return [...outcomes, "given-up"];
      }
      skipped.push(block.input);
    }
  }

  /** Waits until the option `check` passes, and resolves with whether it has. */
  async waitForCheck(onBegin: () => void, signal: AbortSignal): Promise<boolean> {
    const { state } = await this.#wait({ goal: "check" }, signal, { onBegin });
    return state === "recovered";
  }

  /**
   * Waits for a recovery, and once more if partitions have changed their owners meanwhile. An instance that has returned to
   * its group may never work again, although the others have delivered its partitions while it was away.
   */
  async #waitForOwners(signal: AbortSignal): Promise<WaitStatus> {
    const { memberships } = this.liveness;
    const beginMs = this.#state.nowMs;
    let hasChanged = false as boolean;
    const isRepeated = (): boolean => (hasChanged = memberships.settledMs >= beginMs);
    const status = await this.#wait({ goal: "recovery" }, signal, { isRepeated });
    if (!hasChanged) return status;
    await this.#state.until((nowMs) => nowMs >= memberships.settledMs, signal);
    return this.#wait({ goal: "recovery" }, signal);
  }

  /** A timeline has one wait at a time, so those that begin together are queued. */
  #wait(goal: WaitGoal, signal: AbortSignal, hooks: WaitHooks = {}): Promise<WaitStatus> {
    const wait = this.#lastWait.then(() => this.#waitNow(goal, signal, hooks));
    this.#lastWait = wait.catch(ignore);
    return wait;
  }

  async #waitNow(
    goal: WaitGoal,
    signal: AbortSignal,
    { onBegin, isCalledOff, isRepeated }: WaitHooks,
  ): Promise<WaitStatus> {
    const state = this.#state;
    const { liveness } = this;
    const isCutOff = (): boolean => state.nowMs > liveness.cutOffMs;
    const isOver = (): boolean =>
      liveness.wait?.goal.isMet === true ||
      (liveness.wait?.isOverAt(state.nowMs) === true && !isCutOff());
    const mayEnd = (): boolean =>
      isOver() || isCutOff() || signal.aborted || isCalledOff?.() === true;
    // The inputs and arrivals from before the wait must precede it on the timeline.
    await state.syncDelivery(signal);
    state.append({ kind: "wait-begin", ...goal });
    onBegin?.();
    // Another event may come between the end of `until` and the next line.
    while (!mayEnd()) await state.until(mayEnd, signal);
    const goesOn = liveness.wait?.goal.isMet === true && isRepeated?.() === true;
    state.append({
      kind: "wait-end",
      ...(!isOver() && { isCalledOff: true }),
      ...(goesOn && { isRepeated: true }),
    });
    return liveness.lastStatus;
  }

  #giveUp({ input }: Block): void {
    if (!this.hasGivenUp) this.#state.append({ kind: "given-up", input });
  }
}
