import { ignore } from "../../../base/ignore.ts";
import type { Stragglers } from "../../checks/liveness/left-behind.ts";
import type { Liveness } from "../../checks/liveness/liveness.ts";
import type { Block, WaitStatus } from "../../checks/liveness/types.ts";
import { type HeldRequest, TRIGGER_APIS } from "../../faults/target.ts";
import type { WaitGoal } from "../../timeline/run-events.ts";
import type { LiveState } from "./monitor.ts";

interface WaitHooks {
  readonly onBegin?: () => void;
  readonly isCalledOff?: () => boolean;
}

/** Waits for the application for as long as the liveness check says. It records each wait, and decides nothing. */
export class Recovery {
  readonly #state: LiveState;
  readonly #liveness: Liveness;
  readonly #skip: (block: Block) => Promise<boolean>;
  #lastWait: Promise<unknown> = Promise.resolve();

  /** `skip` tries to get a blocked application past its input. */
  constructor(
    state: LiveState,
    liveness: Liveness,
    skip: (block: Block) => Promise<boolean> = () => Promise.resolve(false),
  ) {
    this.#skip = skip;
    this.#state = state;
    this.#liveness = liveness;
  }

  /** How long the application may make no progress. */
  get timeoutMs(): number {
    return this.#liveness.timeoutMs;
  }

  /** During the last wait for a service, the time until it runs out. */
  get leftMs(): number | undefined {
    const { drainEndMs } = this.#liveness;
    return drainEndMs === undefined ? undefined : Math.max(0, drainEndMs - this.#state.nowMs);
  }

  /** The inputs that have arrived or were left behind. They are updated before any later reader of the timeline gets an event. */
  get sinks(): Pick<Liveness, "deliveries" | "leftBehind"> {
    return this.#liveness;
  }

  /** Whether the application has stalled after the last fault. */
  get isStalled(): boolean {
    return this.#liveness.isStalled;
  }

  /** Whether the application has recovered from every fault, so that another may follow. */
  get hasRecovered(): boolean {
    return this.#liveness.hasRecovered;
  }

  /** Whether the run ends because the application is blocked. */
  get hasGivenUp(): boolean {
    return this.#liveness.deliveries.irregular.givenUpAt !== null;
  }

  /** Whether the application has not got past an invalid or unusual input, so far or for good. */
  get mayBeBlocked(): boolean {
    return this.hasGivenUp || this.#liveness.deliveries.irregular.unpassed !== undefined;
  }

  /** While the node that held a request is down, waits until another has served one like it. Resolves with whether it has. */
  async waitUntilServed(held: HeldRequest, downMs: number, signal: AbortSignal): Promise<boolean> {
    const { api, leader: downNode, topic, partition, groups, transactionalIds, isAcksAll } = held;
    const request = { api, topic, partition, groups, transactionalIds, isAcksAll };
    const goal = {
      goal: "failover",
      downNode,
      downMs,
      server: TRIGGER_APIS[api],
      ...request,
    } as const;
    const status = await this.#wait(goal, signal);
    return status.state === "recovered" && status.isIdle !== true;
  }

  /**
   * After a fault, waits until the application works again and, with `catchUp`, until all earlier input has arrived.
   * Resolves with whether the next fault may follow. Otherwise it would hit the same retry, or cure a deadlock.
   */
  async waitAfterFault(catchUp: boolean, signal: AbortSignal): Promise<boolean> {
    await this.#wait({ goal: catchUp ? "catch-up" : "recovery" }, signal);
    return this.hasRecovered;
  }

  /** Waits until the inputs that faults have left behind have arrived, or have had their time. `matters` selects among them. */
  async waitForLeftBehind(
    signal: AbortSignal,
    matters: (stragglers: Stragglers) => boolean = () => true,
  ): Promise<void> {
    const isCalledOff = (): boolean => !this.#liveness.leftBehind.awaited.some(matters);
    if (!isCalledOff()) await this.#wait({ goal: "left-behind" }, signal, { isCalledOff });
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
      if (signal.aborted || skipped.includes(block.input) || !(await this.#skip(block))) {
        this.#giveUp(block);
        return [...outcomes, "given-up"];
      }
      skipped.push(block.input);
    }
  }

  /**
   * After the last fault, waits until the application has done its work, or until `isCalledOff`. Resolves with whether
   * this or an earlier wait has run out of time.
   */
  async waitForEnd(isCalledOff: () => boolean, signal: AbortSignal): Promise<boolean> {
    const { state } = await this.#wait({ goal: "end" }, signal, { isCalledOff });
    return state !== "waiting" && (state !== "recovered" || !this.hasRecovered);
  }

  /** Waits until the option `check` passes, and resolves with whether it has. */
  async waitForCheck(onBegin: () => void, signal: AbortSignal): Promise<boolean> {
    const { state } = await this.#wait({ goal: "check" }, signal, { onBegin });
    return state === "recovered";
  }

  /** Whether the application had passed the option `check`, and does not now. */
  get isCheckPending(): boolean {
    const { hasPassed, isRight } = this.#liveness.aggregate;
    return hasPassed && !isRight;
  }

  /** A timeline has one wait at a time, so those that a user's scenario begins together take turns. */
  #wait(goal: WaitGoal, signal: AbortSignal, hooks: WaitHooks = {}): Promise<WaitStatus> {
    const wait = this.#lastWait.then(() => this.#waitNow(goal, signal, hooks));
    this.#lastWait = wait.catch(ignore);
    return wait;
  }

  async #waitNow(
    goal: WaitGoal,
    signal: AbortSignal,
    { onBegin, isCalledOff }: WaitHooks,
  ): Promise<WaitStatus> {
    const [state, liveness, callMs] = [this.#state, this.#liveness, this.#state.nowMs];
    // The inputs and arrivals from before the wait must precede it on the timeline.
    await state.until(() => state.deliveryPollMs >= callMs, signal);
    state.append({ kind: "wait-begin", ...goal });
    onBegin?.();
    await state.until(
      (nowMs) => liveness.statusAt(nowMs).state !== "waiting" || isCalledOff?.() === true,
      signal,
    );
    state.append({ kind: "wait-end" });
    const status = liveness.lastStatus;
    if (status.state === "blocked" && goal.goal !== "input") this.#giveUp(status.block);
    return status;
  }

  #giveUp({ input }: Block): void {
    if (!this.hasGivenUp) this.#state.append({ kind: "given-up", input });
  }
}
