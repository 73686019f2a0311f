import { programOf, type RunEvent } from "../../../timeline/run-events.ts";

/** Follows the application's programs, without drivers, until the run stops them. The instances of a program share its name. */
export class Programs {
  /** The programs that have started, except for one-off jobs that have finished. */
  readonly running = new Set<string>();
  /** The programs of which a fault has stopped or killed an instance. */
  readonly stopped = new Set<string>();
  #isStopping = false;

  read(event: RunEvent): void {
    if (event.kind === "phase") this.#isStopping ||= event.phase === "stopping";
    if (event.kind !== "process-start" && event.kind !== "process-exit") return;
    if (event.isDriver === true || this.#isStopping) return;
    const name = programOf(event.process);
    if (event.kind === "process-start") this.running.add(name);
    else if (event.ownCode === undefined) this.stopped.add(name);
    // Exit code 0 means a finished job. If it is a service, its restart adds it again.
    else if (event.ownCode === 0) this.running.delete(name);
  }
}
