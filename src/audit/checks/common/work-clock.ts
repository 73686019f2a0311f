import { actsAs } from "../../../intercept/faults/rules.ts";
import type { RunEvent } from "../../../timeline/run-events.ts";

/**
 * A clock that pauses while a fault keeps the application from working, so that outages do not lengthen the measured
 * intervals between requests. During a step and its recovery, a gap between outputs advances it by no more than the longest
 * gap seen without a fault. In a run without sinks, it never pauses.
 */
export class WorkClock {
  /** The total time for which it has paused before `#silentSinceMs`. */
  #pausedMs = 0;
  /** When the current gap in the output began: at the latest output or end of a wait, or else at the first request. */
  #silentSinceMs: number | null = null;
  #usualSilenceMs = 0;
  #hasOutput = false;
  #hasFetched = false;
  #openStepCount = 0;
  #isRecovering = false;

  /** Whether a step is in progress, or the application is recovering from a fault or a restart by the run. */
  get isDisturbed(): boolean {
    return this.#openStepCount > 0 || this.#isRecovering;
  }

  /** Converts a wall-clock time, which must not precede the last event, to this clock. Both are in ms since the epoch. */
  at(timeMs: number): number {
    const silenceMs = timeMs - (this.#silentSinceMs ?? timeMs);
    const isPaused = this.#hasOutput && this.isDisturbed;
    return timeMs - this.#pausedMs - (isPaused ? Math.max(0, silenceMs - this.#usualSilenceMs) : 0);
  }

  read(event: RunEvent): void {
    const { timeMs } = event;
    if (event.kind === "sink-read" && event.arrived.length > 0) this.#readOutput(timeMs);
    else if (event.kind === "request") this.#readRequest(actsAs(event.request, "Fetch"), timeMs);
    else this.#readRun(event);
  }

  #readRun(event: RunEvent): void {
    if (event.kind === "step-begin") this.#openStepCount = event.names.length;
    else if (event.kind === "process-exit") this.#isRecovering ||= event.ownCode === undefined;
    else if (event.kind === "step-end") {
      this.#openStepCount -= 1;
      // A step that has missed has injected no fault, so the gaps between outputs after it are the application's normal
      // ones.
      this.#isRecovering ||= event.outcome !== "missed";
    } else if (event.kind === "wait-end") {
      this.#endSilence(event.timeMs);
      this.#isRecovering = false;
    }
  }

  /** Starts the first gap at the first Fetch (or else the first request), so that startup time does not count as a normal gap. */
  #readRequest(isFetch: boolean, timeMs: number): void {
    const isFirstFetch = isFetch && !this.#hasFetched;
    if (this.#silentSinceMs === null || (isFirstFetch && !this.#hasOutput))
      this.#silentSinceMs = timeMs;
    this.#hasFetched ||= isFirstFetch;
  }

  #readOutput(timeMs: number): void {
    const silenceMs = timeMs - (this.#silentSinceMs ?? timeMs);
    if (!this.isDisturbed) this.#usualSilenceMs = Math.max(this.#usualSilenceMs, silenceMs);
    this.#endSilence(timeMs);
    this.#hasOutput = true;
  }

  #endSilence(timeMs: number): void {
    this.#pausedMs = timeMs - this.at(timeMs);
    this.#silentSinceMs = timeMs;
  }
}
