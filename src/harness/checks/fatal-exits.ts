import type { RunEvent } from "../timeline/run-events.ts";
import { isIrregular } from "../timeline/variants.ts";
import type { EventReader } from "../timeline/writer.ts";
import type { Destination } from "./status.ts";

/** The time in which the ids were accepted that an exit at some steps can take with it, and what happened at those steps. */
interface Period {
  readonly startMs: number;
  endMs: number;
  /**
   * Input accepted up to this time may have been lost. It is the time of the first exit, and moves on to the time at which
   * the application delivers again. The input in between stays required until then, or an application that keeps exiting
   * would have nothing to deliver.
   */
  lostUntilMs: number | null;
  /** When the last passing run of the option `check` before those steps began. */
  readonly checkedMs: number;
  hasFatalError: boolean;
  /** The number of inputs at the last exit with an error, or null without one. */
  inputCountAtExit: number | null;
}

/**
 * The exits at an error that clients do not retry. Like SIGKILL, such an exit loses what the application has accepted into
 * its memory only. That excludes input that its source can deliver again, that it had gone past before the fault, or that
 * it has accepted when it worked again.
 */
export class FatalExits implements EventReader {
  #run = { isService: false, survivesKill: true };
  #lastWaitMs = -Infinity;
  #checkedMs = -Infinity;
  /** The steps between two waits share their start, because one may hold back an id for the next. */
  #startMs: number | null = null;
  readonly #order = new ArrivalOrder();
  /** A command has a single period, because its exit code does not tell which fault has caused it. */
  #current = periodFrom(-Infinity, -Infinity);
  readonly #periods = [this.#current];
  /** The number of points that have begun, and the numbers of those that have hit. */
  #pointCount = 0;
  readonly #hitPoints = new Set<number>();

  /** Whether the latest steps had a fatal error, and the application has exited with an error. */
  get hasJustExited(): boolean {
    return isFatalExit(this.#current);
  }

  /** Whether a command has exited at a fatal error. After several points, its exit code may report the harm of another. */
  get hasEndedCommand(): boolean {
    return !this.#run.isService && this.#hitPoints.size === 1 && this.hasJustExited;
  }

  read(event: RunEvent): void {
    const [period, order, { timeMs }] = [this.#current, this.#order, event];
    order.read(event);
    this.#readCheck(event);
    period.hasFatalError ||= this.#isFatal(event);
    if (event.kind === "run-begin") this.#run = event;
    else if (event.kind === "wait-begin") [this.#lastWaitMs, this.#startMs] = [timeMs, null];
    else if (event.kind === "step-begin") this.#beginPeriod(timeMs);
    else if (event.kind === "step-end" && event.outcome === "hit")
      this.#hitPoints.add(this.#pointCount);
    else this.#readExit(event);
  }

  /** Whether such an exit may have taken an input with it. For an aggregate, only a pass shows what had left the memory. */
  wasInMemory(input: number, destination: Destination): boolean {
    if (this.#run.survivesKill) return false;
    const timeMs = this.#order.acceptedMs[input] ?? Infinity;
    const covers = ({ checkedMs, startMs, endMs, lostUntilMs }: Period): boolean =>
      destination === "check"
        ? checkedMs <= timeMs && timeMs <= endMs
        : startMs <= timeMs && timeMs <= (lostUntilMs ?? -Infinity);
    return this.#periods.some((period) => isFatalExit(period) && covers(period));
  }

  #readExit(event: RunEvent): void {
    const [period, order] = [this.#current, this.#order];
    if (event.kind === "crash" || (event.kind === "application-exit" && event.code !== 0)) {
      period.inputCountAtExit = order.acceptedMs.length;
      period.endMs = Infinity;
      // The last ids that a command has reported may be read after its exit.
      period.lostUntilMs ??= this.#run.isService ? event.timeMs : Infinity;
    } else if (this.#run.isService && order.newestArrived >= (period.inputCountAtExit ?? Infinity))
      period.lostUntilMs = period.endMs = Math.min(period.endMs, event.timeMs);
  }

  #readCheck(event: RunEvent): void {
    if (event.kind === "check-result" && event.code === 0) this.#checkedMs = event.startMs;
  }

  /** A process may exit at a bad line too, and then loses the rest of its pipe. */
  #isFatal(event: RunEvent): boolean {
    if (event.kind === "input") return isIrregular(event.variant) && !this.#run.survivesKill;
    return event.kind === "step-end" && event.outcome === "hit" && event.isFatal === true;
  }

  #beginPeriod(timeMs: number): void {
    this.#pointCount += 1;
    if (!this.#run.isService) return;
    this.#current.endMs = Math.min(this.#current.endMs, timeMs);
    this.#startMs ??= Math.max(this.#lastWaitMs, this.#order.inMemorySinceMs(timeMs));
    this.#periods.push((this.#current = periodFrom(this.#startMs, this.#checkedMs)));
  }
}

/** Tells from the order of the arrivals which inputs the application has gone past. An input is known by its number. */
class ArrivalOrder {
  readonly acceptedMs: number[] = [];
  /** For each input before the newest that has arrived, when a later one first did. */
  readonly #overtakenMs: number[] = [];
  /** The longest time after which an overtaken input has still arrived, as with a batch for each partition. */
  #maxDelayMs = 0;
  newestArrived = -1;

  read(event: RunEvent): void {
    const { timeMs } = event;
    if (event.kind === "input") this.acceptedMs.push(timeMs);
    for (const input of event.kind === "sink-read" ? event.arrived : []) {
      this.#maxDelayMs = Math.max(this.#maxDelayMs, timeMs - (this.#overtakenMs[input] ?? timeMs));
      while (this.#overtakenMs.length < input) this.#overtakenMs.push(timeMs);
      this.newestArrived = Math.max(this.newestArrived, input);
    }
  }

  /** Returns when the oldest input was accepted that may still arrive, given twice the longest delay so far. */
  inMemorySinceMs(nowMs: number): number {
    const passed = this.#overtakenMs.findLastIndex((each) => each <= nowMs - 2 * this.#maxDelayMs);
    return passed === -1 ? -Infinity : (this.acceptedMs[passed + 1] ?? nowMs);
  }
}

function periodFrom(startMs: number, checkedMs: number): Period {
  return {
    startMs,
    endMs: Infinity,
    lostUntilMs: null,
    checkedMs,
    hasFatalError: false,
    inputCountAtExit: null,
  };
}

function isFatalExit({ hasFatalError, inputCountAtExit }: Period): boolean {
  return hasFatalError && inputCountAtExit !== null;
}
