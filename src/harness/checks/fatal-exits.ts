import type { RunEvent } from "../timeline/run-events.ts";
import type { EventReader } from "../timeline/writer.ts";
import type { Incident, Tally } from "./findings/findings.ts";

/** The time from the last recovery before some steps to the beginning of the next ones, and what happened in it. */
interface Period {
  readonly startMs: number;
  endMs: number;
  hasFatalError: boolean;
  hasExit: boolean;
}

/**
 * Rule `fatal-exit`: an application may exit at an error that clients do not retry. Like SIGKILL, that loses what it has
 * accepted into its memory only, so those ids are a warning. Input that its source can deliver again is still owed.
 */
export class FatalExits implements EventReader {
  #run = { isService: false, survivesKill: true };
  #lastWaitMs = -Infinity;
  /** A command has a single period, because its exit code does not tell which fault has caused it. */
  #current = periodFrom(-Infinity);
  readonly #periods = [this.#current];

  /** Whether the latest steps had a fatal error, and the application has exited with an error. */
  get hasJustExited(): boolean {
    return isFatalExit(this.#current);
  }

  read(event: RunEvent): void {
    if (event.kind === "run-begin") this.#run = event;
    else if (event.kind === "wait-begin") this.#lastWaitMs = event.timeMs;
    else if (event.kind === "step-begin" && this.#run.isService) {
      this.#current.endMs = event.timeMs;
      this.#periods.push((this.#current = periodFrom(this.#lastWaitMs)));
    } else if (event.kind === "step-end" && event.outcome === "hit")
      this.#current.hasFatalError ||= event.isFatal === true;
    else if (event.kind === "crash" || (event.kind === "application-exit" && event.code !== 0))
      this.#current.hasExit = true;
  }

  /** Whether a finding is only about ids that such an exit has taken with it. */
  explains({ incident, startMs, endMs }: Pick<Tally, "incident" | "startMs" | "endMs">): boolean {
    return (
      wasOnlyInMemory(incident) &&
      !this.#run.survivesKill &&
      this.#periods.some(
        (each) => isFatalExit(each) && each.startMs <= startMs && endMs <= each.endMs,
      )
    );
  }
}

/** A missing id whose write has failed is `abandoned` too. One that a group has committed past was safe in Kafka. */
function wasOnlyInMemory({ kind, lastSeen, isEndToEnd }: Incident): boolean {
  return kind === "missing"
    ? lastSeen !== "committed"
    : kind === "abandoned" && isEndToEnd === true;
}

function periodFrom(startMs: number): Period {
  return { startMs, endMs: Infinity, hasFatalError: false, hasExit: false };
}

function isFatalExit({ hasFatalError, hasExit }: Period): boolean {
  return hasFatalError && hasExit;
}
