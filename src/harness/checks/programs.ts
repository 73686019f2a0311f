import { programOf, type RunEvent } from "../timeline/run-events.ts";

/** Follows the application's programs, without drivers, until the run stops them. The instances of a program share its name. */
export class Programs {
  /** Those that have started, except for the jobs that have finished. */
  readonly running = new Set<string>();
  /** Those of which a fault has ended an instance. */
  readonly stopped = new Set<string>();
  #isStopping = false;

  read(event: RunEvent): void {
    if (event.kind === "phase") this.#isStopping ||= event.phase === "stopping";
    if (event.kind !== "process-start" && event.kind !== "process-exit") return;
    if (event.isDriver === true || this.#isStopping) return;
    const name = programOf(event.process);
    if (event.kind === "process-start") this.running.add(name);
    else if (event.ownCode === undefined) this.stopped.add(name);
    // A job has finished. A service would start again.
    else if (event.ownCode === 0) this.running.delete(name);
  }
}
