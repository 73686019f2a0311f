import type { RequestEvent, RunEvent } from "../../timeline/run-events.ts";
import type { Deliveries } from "../deliveries.ts";
import { endsMembership, MEMBERSHIP_APIS } from "./memberships.ts";
import type { Block, WaitStatus } from "./types.ts";

/** Labels a wait that has run out as `blocked` if the application has stopped at an invalid or unusual input. */
export class Blocks {
  readonly #deliveries: Deliveries;
  readonly #byInput = new Map<number, Block>();
  /** The application's own exits since the last wait began. */
  #exitCount = 0;
  /** The groups that a running process has left during this step. */
  readonly #leftGroups = new Set<string>();

  constructor(deliveries: Deliveries) {
    this.#deliveries = deliveries;
  }

  /** An application that writes in batches keeps the last one until it is stopped. That is no block. */
  get lasting(): Block[] {
    const deliveries = this.#deliveries;
    const isWaiting = (input: number): boolean =>
      !deliveries.variants.has(input) && !deliveries.hasArrived(input);
    return [...this.#byInput.values()].filter(
      ({ input, sign, isSkipped }) =>
        isSkipped ||
        sign !== "no-progress" ||
        deliveries.ids.some((_, later) => later > input && isWaiting(later)),
    );
  }

  read(event: RunEvent): void {
    if (event.kind === "wait-begin") this.#exitCount = 0;
    else if (event.kind === "process-exit") this.#exitCount += Number(event.ownCode !== undefined);
    else if (event.kind === "step-begin" || event.kind === "process-start")
      this.#leftGroups.clear();
    else if (event.kind === "request") this.#readRequest(event.request);
    else if (event.kind === "group-moved") {
      const block = this.#byInput.get(event.input);
      if (block !== undefined) this.#byInput.set(event.input, { ...block, isSkipped: true });
    }
  }

  /** Records and returns the block that explains another label, if there is one. */
  explain(status: WaitStatus, endMs: number): Block | null {
    const { unpassed, latest } = this.#deliveries.irregular;
    const suspect = unpassed ?? latest;
    const sign = this.#sign;
    if (suspect === undefined || (sign !== "exits" && !this.#mayBeBlocked(status))) return null;
    const block = { input: suspect.input, variant: suspect.variant, sign, endMs, isSkipped: false };
    // An application that returns to a skipped input has not reached later ones.
    if (this.#byInput.get(block.input)?.isSkipped === true)
      for (const input of this.#byInput.keys())
        if (input > block.input) this.#byInput.delete(input);
    this.#byInput.set(block.input, block);
    return block;
  }

  get #sign(): Block["sign"] {
    if (this.#exitCount > 1) return "exits";
    return this.#leftGroups.size > 0 ? "left-group" : "no-progress";
  }

  /** A later stage may have stopped at an input that the first has passed on. */
  #mayBeBlocked(status: WaitStatus): boolean {
    const { unpassed, hasLaterStage } = this.#deliveries.irregular;
    // Input that the application has gone past is missing, unless nothing has followed the irregular one.
    if (status.state === "overdue" && status.stalls.length > 0)
      return unpassed?.isOvertaken === false;
    if (
      status.state === "unknown" &&
      status.doubt.code === "input-rejected" &&
      status.doubt.isLockedOut
    )
      return false;
    return unpassed !== undefined || hasLaterStage;
  }

  #readRequest(request: RequestEvent["request"]): void {
    for (const group of request.groups) {
      if (endsMembership(request)) this.#leftGroups.add(group);
      else if (MEMBERSHIP_APIS.has(request.api)) this.#leftGroups.delete(group);
    }
  }
}
