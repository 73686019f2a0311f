import type { RequestEvent, RunEvent } from "../../timeline/run-events.ts";
import type { IrregularInput, IrregularInputs } from "../irregular-inputs.ts";
import { isLockedOut } from "./diagnosis.ts";
import type { Block, LivenessDoubt, WaitStatus } from "./types.ts";

/** This many exits at one input are a crash loop. An application may count its attempts, and skip it after three. */
const MAX_EXIT_COUNT = 4;
/** A process that has left its group for this long has stopped consuming, rather than replacing its consumer. */
const ABSENCE_MS = 10_000;
const MEMBER_APIS: ReadonlySet<string> = new Set(["JoinGroup", "SyncGroup", "Heartbeat"]);
/** The doubts which say only that nothing has happened. */
const SILENCES: ReadonlySet<string> = new Set(["no-progress", "silent-writer", "input-rejected"]);

/** Rule `blocked`: decides whether the application has stopped at an invalid or unusual input. */
export class Blocks {
  /** The blocks at which a wait has ended, by input. */
  readonly found = new Map<number, Block>();
  readonly #inputs: IrregularInputs;
  /** The input that the application has not got past. The exits are counted separately for each. */
  #suspect: IrregularInput | undefined;
  #exitCount = 0;
  #lastStartOrExitMs = -Infinity;
  /** When each group was left, unless it has had a member since. */
  readonly #leftMs = new Map<string, number>();
  /** The longest time after which a process has returned to its group, as one does that consumes in turns. */
  #maxAbsenceMs = 0;
  #stepBeginMs = -Infinity;

  /** `inputs` must read each event before this does. */
  constructor(inputs: IrregularInputs) {
    this.#inputs = inputs;
  }

  read(event: RunEvent): void {
    this.#maybeResetExitCount(event);
    if (event.kind === "process-start" || event.kind === "process-exit") {
      if (event.ownCode !== undefined) this.#exitCount += 1;
      this.#lastStartOrExitMs = event.timeMs;
      this.#leftMs.clear();
    } else if (event.kind === "request") this.#readRequest(event);
    else if (event.kind === "step-begin") this.#stepBeginMs = event.timeMs;
    else if (event.kind === "group-moved") {
      const block = this.found.get(event.input);
      if (block !== undefined) this.found.set(event.input, { ...block, isSkipped: true });
    }
  }

  /** Records the block at which a wait has ended. An application that returns to a skipped input has not reached later ones. */
  add(block: Block): void {
    if (this.found.get(block.input)?.isSkipped === true)
      for (const input of this.found.keys()) if (input > block.input) this.found.delete(input);
    this.found.set(block.input, block);
  }

  /** Returns the status of a wait, which is `blocked` if an irregular input keeps the application from going on. */
  statusOf(status: WaitStatus, nowMs: number): WaitStatus {
    const known = this.found.get(this.#inputs.givenUpAt?.input ?? -1);
    if (known !== undefined) return { state: "blocked", block: known };
    const sign = this.#signOf(status, nowMs);
    const suspect = sign === null ? undefined : (this.#suspect ?? this.#inputs.latest);
    if (suspect === undefined || sign === null) return status;
    const { input, variant } = suspect;
    return { state: "blocked", block: { input, variant, sign, endMs: nowMs, isSkipped: false } };
  }

  #maybeResetExitCount(event: RunEvent): void {
    const suspect = this.#inputs.unpassed;
    // An application may have exited at earlier inputs of the step, and got past them.
    const isNew =
      suspect !== this.#suspect || (event.kind === "wait-begin" && event.goal === "input");
    // One that exits for another reason, such as a backlog, still gets further with each start.
    // Once it is past the input, only a later stage can be blocked, which leaves inputs behind.
    const hasAdvanced =
      suspect === undefined
        ? this.#inputs.hasAdvancedInOrder
        : this.#inputs.hasPartitionAdvanced(suspect);
    if (isNew || hasAdvanced) this.#exitCount = 0;
    this.#suspect = suspect;
  }

  #readRequest({ request: { api, groups, timestampMs } }: RequestEvent): void {
    for (const group of timestampMs > this.#lastStartOrExitMs ? groups : []) {
      const absenceMs = timestampMs - (this.#leftMs.get(group) ?? Infinity);
      if (api === "LeaveGroup") this.#leftMs.set(group, timestampMs);
      else if (MEMBER_APIS.has(api) && absenceMs >= 0) {
        this.#maxAbsenceMs = Math.max(this.#maxAbsenceMs, absenceMs);
        this.#leftMs.delete(group);
      }
    }
  }

  /** A group that was left before the step, such as one that a process needs only at its start, shows nothing. */
  #hasLeftGroup(nowMs: number): boolean {
    const limitMs = nowMs - ABSENCE_MS - 2 * this.#maxAbsenceMs;
    return [...this.#leftMs.values()].some((each) => this.#stepBeginMs <= each && each < limitMs);
  }

  #signOf(status: WaitStatus, nowMs: number): Block["sign"] | null {
    if (this.#exitCount >= MAX_EXIT_COUNT) return "exits";
    // A later stage may have stopped at an input that the first has passed on.
    if (this.#inputs.unpassed === undefined && !this.#inputs.hasLaterStage) return null;
    if (status.state === "waiting") return this.#hasLeftGroup(nowMs) ? "left-group" : null;
    if (status.state === "unknown") return isSilence(status.doubt) ? "no-progress" : null;
    const isLagging = status.state === "overdue" && status.isLagging === true;
    return status.state === "stalled" || isLagging ? "no-progress" : null;
  }
}

function isSilence(doubt: LivenessDoubt): boolean {
  return SILENCES.has(doubt.code) && !isLockedOut(doubt);
}
