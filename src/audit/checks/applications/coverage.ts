// Rule `stated-scope`: a pass requires that the planned faults really hit the application. A step of a set such as
// `default` may have nothing to test, and the report then lists it.
import type { RunEvent, StepOutcome } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import type { CodedDoubt } from "../findings/doubt.ts";
import { Programs } from "../processes/programs.ts";

/** The faults that a run has tested, as names of scenarios and kinds of fault. The lists are empty for `--faults none`. */
export interface FaultCoverage {
  /** The faults that have hit the application. */
  readonly hit: readonly string[];
  /** The faults that had to hit and did not. A name may be in `hit` too, if it was planned for several producers. */
  readonly missed: readonly string[];
  /** The scenarios of a set such as `default`, or of the option `lastFailed`, that had nothing to test in this application. */
  readonly untested: readonly string[];
  /** The scenarios that the option `skip` has left out. */
  readonly skipped: readonly string[];
  /** The default steps that the set `quick` has left out, such as "write-outage to invoices". Absent for any other run. */
  readonly leftOutByQuick?: readonly string[] | undefined;
  /** Of several processes, those of which an instance was stopped or killed. Absent if there is only one process. */
  readonly stoppedProcesses?: readonly string[] | undefined;
  /** The processes of which no instance was stopped or killed, although another process was. Absent if there are none. */
  readonly sparedProcesses?: readonly string[] | undefined;
}

/** Decides whether the faults of a trial support a pass. */
export class Coverage implements EventReader {
  #named: readonly string[] = [];
  #fromSets: readonly string[] = [];
  #skipped: readonly string[] = [];
  #leftOutByQuick: readonly string[] | undefined;
  #isLastFailed = false;
  /** Whether an input has arrived in a sink since the latest step ended. */
  #hasOutputSinceStep = false;
  /** The names of the planned steps, by id. */
  readonly #planned = new Map<string, string>();
  /** The steps that have ended with each outcome: their names, by id. A later round plays an id again. */
  readonly #ended: Record<StepOutcome, Map<string, string>> = {
    hit: new Map(),
    missed: new Map(),
    "nothing-to-test": new Map(),
  };
  readonly #programs = new Programs();

  read(event: RunEvent): void {
    if (event.kind === "faults-chosen") {
      this.#named = event.named;
      this.#fromSets = event.fromSets;
      this.#skipped = event.skipped;
      this.#isLastFailed = event.isLastFailed === true;
    } else if (event.kind === "quick-set") {
      this.#leftOutByQuick = event.leftOut;
    } else if (event.kind === "step-planned") {
      this.#planned.set(event.id, event.name);
    } else if (event.kind === "step-withdrawn") {
      this.#planned.delete(event.id);
    } else if (event.kind === "step-end") {
      for (const { id, name } of event.steps) this.#ended[event.outcome].set(id, name);
      this.#hasOutputSinceStep = false;
    } else if (event.kind === "obstacle" && event.code === "bailed") {
      // The scenarios that the run has not reached may well have something to test.
      const idle = new Set(this.#ended["nothing-to-test"].values());
      this.#fromSets = this.#fromSets.filter((name) => idle.has(name));
    } else if (event.kind === "sink-read") {
      this.#hasOutputSinceStep ||= event.arrived.length > 0;
    } else this.#programs.read(event);
  }

  hasHit(id: string): boolean {
    return this.#ended.hit.has(id);
  }

  /** A planned step must hit unless it had nothing to test. A name that the user has given must hit in any case. */
  get result(): FaultCoverage {
    const hit = new Set(this.#ended.hit.values());
    // A fix may remove the state that a failed step needs, such as a commit that is ahead of its output.
    const obsolete = new Set(this.#isLastFailed ? this.#ended["nothing-to-test"].values() : []);
    const missed = new Set(this.#named.filter((name) => !hit.has(name) && !obsolete.has(name)));
    for (const [id, name] of this.#planned)
      if (!this.hasHit(id) && !this.#ended["nothing-to-test"].has(id)) missed.add(name);
    const { running, stopped } = this.#programs;
    const spared = [...running].filter((name) => stopped.size > 0 && !stopped.has(name));
    return {
      hit: [...hit],
      missed: [...missed],
      untested: [...this.#fromSets, ...obsolete].filter(
        (name) => !hit.has(name) && !missed.has(name),
      ),
      skipped: this.#skipped,
      ...(this.#leftOutByQuick && { leftOutByQuick: this.#leftOutByQuick }),
      ...(running.size > 1 && { stoppedProcesses: [...stopped] }),
      ...(spared.length > 0 && { sparedProcesses: spared }),
    };
  }

  /**
   * Returns the reasons why the faults do not support a pass. The early end of a run explains the steps that were
   * never played, so only those that were played and missed count then.
   */
  doubts({ hasEndedEarly = false } = {}): CodedDoubt[] {
    const { hit, missed, untested } = this.result;
    const played = new Set(this.#ended.missed.values());
    const names = missed.filter((name) => !hasEndedEarly || played.has(name));
    const idle = [...this.#ended["nothing-to-test"].values()].filter((name) => !played.has(name));
    if (names.length > 0) return [{ code: "fault-missed", names, idle }];
    if (hasEndedEarly || hit.length > 0 || untested.length === 0) return [];
    // A fix may leave all the failed steps with nothing to test. So does a change that breaks the application, so demand output.
    return this.#isLastFailed && this.#hasOutputSinceStep ? [] : [{ code: "no-fault-hit" }];
  }
}
