import type { Reporter, RunPhase, RunProgress } from "../report/reporter.ts";
import type { RunOptions } from "./options.ts";
import type { Reporters } from "./reporters.ts";

const PHASES: readonly RunPhase[] = [
  "starting",
  "baseline",
  "faults",
  "recovery",
  "stopping",
  "auditing",
  "finished",
];

/** The place of a trial in its run. Both can change while it runs. */
export interface Role {
  /** Whether it is the run's only trial, so that its end is the end of the run. */
  readonly isOnly: () => boolean;
  /** Whether its events count. Not those of a copy before its baseline has passed, nor those of a job that was stopped. */
  readonly isShown: () => boolean;
}

/** Passes the events of all trials of a run to its reporters, as if there were one trial. */
export class EventStream {
  readonly #reporters: Reporters<Reporter>;
  /** The latest progress of each trial that is shown, oldest trial first. */
  readonly #progress = new Map<Role, RunProgress>();
  readonly #ended = new Set<Role>();
  #phaseCount = 0;

  constructor(reporters: Reporters<Reporter>) {
    this.#reporters = reporters;
  }

  /** Announces the phases up to this one that have not been announced yet. */
  advanceTo(phase: RunPhase): void {
    for (const next of PHASES.slice(this.#phaseCount, PHASES.indexOf(phase) + 1)) this.enter(next);
  }

  enter(phase: RunPhase): void {
    if (PHASES.indexOf(phase) < this.#phaseCount) return;
    this.#phaseCount = PHASES.indexOf(phase) + 1;
    this.#reporters.emit((each) => each.onPhase?.(phase));
  }

  /** Forgets the counts of the trials so far. */
  reset(): void {
    this.#progress.clear();
  }

  /** Returns the reporter of a trial. It prints the application's output as `stdio` says, if the trial does not. */
  reporterOf(role: Role, stdio: RunOptions["stdio"] = "pipe"): Reporter {
    const emit = (notify: (reporter: Reporter) => unknown, isDue = role.isShown()): void => {
      if (isDue) this.#reporters.emit(notify);
    };
    return {
      onPhase: (phase) => {
        const isEarly = PHASES.indexOf(phase) <= PHASES.indexOf("faults");
        if (phase === "stopping") this.#ended.add(role);
        if (phase !== "finished" && (isEarly || role.isOnly())) this.enter(phase);
      },
      onStartProgress: (sentence) => emit((each) => each.onStartProgress?.(sentence)),
      onBegin: (run) => emit((each) => each.onBegin?.(run)),
      onNextSteps: (names) => emit((each) => each.onNextSteps?.(names)),
      onStepEnd: (result) => emit((each) => each.onStepEnd?.(result)),
      onLikelyFinding: (finding) => emit((each) => each.onLikelyFinding?.(finding)),
      onWarning: (sentence) => emit((each) => each.onWarning?.(sentence)),
      onExit: (exit) => emit((each) => each.onExit?.(exit), role.isOnly()),
      onOutput: (text, stream) => {
        emit((each) => each.onOutput?.(text, stream));
        const destination = stdio === "inherit" ? stream : stdio;
        if (role.isShown() && (destination === "stdout" || destination === "stderr"))
          process[destination].write(text);
      },
      onProgress: (progress) => {
        if (role.isShown()) this.#onProgress(role, progress);
      },
    };
  }

  /** The oldest trial that still runs sets the pace. */
  #onProgress(role: Role, progress: RunProgress): void {
    this.#progress.set(role, progress);
    const running = [...this.#progress].filter(([each]) => !this.#ended.has(each));
    if (running[0]?.[0] !== role) return;
    const sumOf = (name: "accepted" | "arrived" | "lag"): number | null => {
      const counts = [...this.#progress.values()].flatMap((each) => each[name] ?? []);
      return counts.length === 0 ? null : counts.reduce((sum, count) => sum + count);
    };
    const all = running.map(([, each]) => each);
    const [step = null] = all.flatMap((each) => each.step ?? []).sort((a, b) => b.index - a.index);
    const total = {
      ...(all.find(({ phase }) => phase === "faults") ?? progress),
      step,
      accepted: sumOf("accepted"),
      arrived: sumOf("arrived"),
      lag: sumOf("lag"),
    };
    this.#reporters.emit((each) => each.onProgress?.(total));
  }
}
