import type { RequestEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import type { IrregularInput } from "../inputs/irregular-inputs.ts";
import { endsMembership, MEMBERSHIP_APIS } from "./memberships.ts";
import type { Block, WaitStatus } from "../results/liveness.ts";

/** Labels a wait that has timed out as `blocked` if the application has stopped at an invalid or unusual input (a poison pill). */
export class Blocks {
  readonly #deliveries: Deliveries;
  readonly #byInput = new Map<number, Block>();
  /** How often the application has exited by itself since the latest wait began. */
  #exitCount = 0;
  /** The groups that a running process has left during this step. */
  readonly #leftGroups = new Set<string>();

  constructor(deliveries: Deliveries) {
    this.#deliveries = deliveries;
  }

  /**
   * The blocks to report. A block is dropped if its only symptom was a lack of progress, and all later input arrived
   * without a skip by the run. The application was then only holding a partial batch, which it flushed at shutdown.
   */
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

  /** Records and returns the block that explains why a wait has timed out with `status`. Returns null if there is none. */
  explain(status: WaitStatus, endMs: number): Block | null {
    const suspect = this.suspectOf(status);
    const sign = this.#sign;
    if (suspect === undefined) return null;
    const block = { input: suspect.input, variant: suspect.variant, sign, endMs, isSkipped: false };
    // The application is back at an input that the run had skipped. It never reached the later ones, so forget their
    // blocks.
    if (this.#byInput.get(block.input)?.isSkipped === true)
      for (const input of this.#byInput.keys())
        if (input > block.input) this.#byInput.delete(input);
    this.#byInput.set(block.input, block);
    return block;
  }

  /** Returns the invalid or unusual input at which the application may have stopped, if a wait ends with `status`. */
  suspectOf(status: WaitStatus): IrregularInput | undefined {
    const { unpassed, latest } = this.#deliveries.irregular;
    return this.#sign === "exits" || this.#mayBeBlocked(status) ? (unpassed ?? latest) : undefined;
  }

  get #sign(): Block["sign"] {
    if (this.#exitCount > 1) return "exits";
    return this.#leftGroups.size > 0 ? "left-group" : "no-progress";
  }

  /**
   * Whether an invalid or unusual input can explain `status`: the application has not got past one, or it has a downstream
   * consumer, which may be stuck at an input that the first consumer has forwarded.
   */
  #mayBeBlocked(status: WaitStatus): boolean {
    const { unpassed, hasLaterStage } = this.#deliveries.irregular;
    // Overdue input is normally lost, not blocked. It is a block only if nothing after the irregular input has arrived from
    // its partition.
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
