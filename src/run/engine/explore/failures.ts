import type { Finding } from "../../../audit/report/model/types.ts";
import { KeyedMutex } from "../../../base/keyed-mutex.ts";
import { FINDING_KINDS } from "../../../audit/checks/results/types.ts";
import type { RunReport } from "../../../audit/report/model/reporter.ts";
import { describeRemark } from "../../../audit/report/exploration/doubts.ts";
import { errorsIn } from "../../../audit/report/summary/verdict.ts";
import type { Plan } from "../../../faults/model/plan.ts";
import type { Scenarios } from "../../../faults/selection.ts";
import type { Point } from "../strategies/strategy.ts";
import { confirmationFlagsOf } from "../saved/replay.ts";
import type { Reporters } from "../trial/reporters.ts";
import { signatureOf } from "./attribution.ts";
import type { ExplorationDirectory } from "./directory.ts";
import { distinctFailureOf, planOf } from "./report.ts";
import { shrink } from "./shrink.ts";
import type { Failure, State } from "./state.ts";

/** The number of times that a shrunk plan is run again. */
const REPLAY_COUNT = 3;

export interface FailuresDependencies {
  readonly directory: Pick<ExplorationDirectory, "path" | "keepAsFailure">;
  readonly reporters: Reporters;
  readonly scenarios: Scenarios;
}

/**
 * Runs a plan, and resolves with its report and the directory of the saved run, or with null if the exploration is over.
 */
export type Play = (plan: Plan) => Promise<PlayedRun | null>;

interface PlayedRun {
  readonly report: RunReport;
  readonly runPath: string;
  /** The time that the exploration had taken when the run ended. */
  readonly elapsedMs: number;
}

/** The work of one job on one failure. */
export interface Task {
  readonly name: string;
  run(play: Play): Promise<void>;
}

/** Keeps each distinct failure of a state once, shrinks its plan, and replays that. */
export class Failures {
  readonly #state: State;
  readonly #dependencies: FailuresDependencies;
  /** The number of tasks in progress, by the number of their failure. */
  readonly #busyCounts = new Map<number, number>();
  readonly #mutex = new KeyedMutex();

  constructor(state: State, dependencies: FailuresDependencies) {
    this.#state = state;
    this.#dependencies = dependencies;
  }

  /** Whether no failure is left to shrink. */
  get areShrunk(): boolean {
    return this.#state.failures.every(({ shrinking }) => shrinking !== "open");
  }

  /** Whether a job is working on a failure. */
  get isBusy(): boolean {
    return [...this.#busyCounts.values()].some((count) => count > 0);
  }

  /** Adds a failure unless an equal one is known. `runPath` has the saved run that shows it. */
  add({
    runPath,
    ...found
  }: Omit<Failure, "number" | "replays" | "shrinking"> & {
    readonly runPath: string;
  }): Promise<void> {
    // The state may be saved at any time, so it lists a failure only once its run has been copied.
    return this.#mutex.run("add", async () => {
      const { failures } = this.#state;
      if (failures.some(({ signature }) => signature === found.signature)) return;
      const number = failures.length + 1;
      await this.#dependencies.directory.keepAsFailure(runPath, number);
      const failure: Failure = {
        ...found,
        confirmationFlags: this.#confirmationFlagsOf(found),
        number,
        replays: { count: 0, failed: 0 },
        shrinking: found.played.length <= 1 ? "minimal" : "open",
      };
      failures.push(failure);
      this.#announce(failure);
    });
  }

  /** Returns work that no other job is doing, or null. The replays of one failure can run at the same time. */
  takeTask(): Task | null {
    const shrinkingFirst = this.#state.failures.toSorted(
      (a, b) => Number(b.shrinking === "open") - Number(a.shrinking === "open"),
    );
    for (const failure of shrinkingFirst) {
      const { number, replays } = failure;
      const isShrunk = failure.shrinking !== "open";
      const busyCount = this.#busyCounts.get(number) ?? 0;
      if (isShrunk ? replays.count + busyCount >= REPLAY_COUNT : busyCount > 0) continue;
      this.#busyCounts.set(number, busyCount + 1);
      const run = async (play: Play): Promise<void> => {
        await (isShrunk ? this.#replay(failure, play) : this.#shrink(failure, play));
        this.#busyCounts.set(number, (this.#busyCounts.get(number) ?? 1) - 1);
        if (failure.replays.count === REPLAY_COUNT) this.#announce(failure);
      };
      return { name: `${isShrunk ? "replaying" : "shrinking"} failure ${number}`, run };
    }
    return null;
  }

  async #replay(failure: Failure, play: Play): Promise<void> {
    const result = await play(planOf(failure.played));
    if (result === null) return;
    await this.#addOtherHarm(failure.played, result);
    const hasFailed = sameFindingsIn(result.report, failure).length > 0;
    failure.replays = {
      count: failure.replays.count + 1,
      failed: failure.replays.failed + Number(hasFailed),
    };
  }

  async #shrink(failure: Failure, play: Play): Promise<void> {
    const suspect = failure.played.at(-1);
    const last = { isCutShort: false };
    const { isMinimal } = await shrink(failure.played, async (played) => {
      const result = await play(planOf(played));
      last.isCutShort = result === null;
      if (result === null) return null;
      const findings = sameFindingsIn(result.report, failure);
      if (findings.length === 0) {
        await this.#addOtherHarm(played, result);
        return false;
      }
      await this.#dependencies.directory.keepAsFailure(result.runPath, failure.number);
      const events = result.report.run.scenarios.flatMap(({ steps }) => steps);
      const confirmationFlags = this.#confirmationFlagsOf({ played, findings });
      // This trial was chosen because it failed, so it does not count as a replay.
      Object.assign(failure, { played, findings, events, confirmationFlags });
      return true;
    });
    if (!last.isCutShort) failure.shrinking = isMinimal ? "minimal" : "exhausted";
    if (suspect !== undefined) this.#correctBlame(failure, suspect);
  }

  /** A run that was to repeat a failure may show a kind of harm that no failure has. That is a failure of its own. */
  async #addOtherHarm(
    played: readonly Point[],
    { report, runPath, elapsedMs }: PlayedRun,
  ): Promise<void> {
    const known = this.#state.failures.flatMap(({ findings }) => findings.map(({ kind }) => kind));
    const findings = errorsIn(report).filter(({ kind }) => !known.includes(kind));
    if (findings.length === 0) return;
    const signature = signatureOf(findings, { traits: null });
    const events = report.run.scenarios.flatMap(({ steps }) => steps);
    await this.add({ signature, findings, played, events, foundAfterMs: elapsedMs, runPath });
  }

  /** Shrinking may show that the harm came from an earlier point, or needs one. */
  #correctBlame({ played, signature, shrinking }: Failure, suspect: Point): void {
    const { results } = this.#state;
    const [culprit = suspect, ...earlier] = played.toReversed();
    const ofSuspect = results[suspect.id];
    const ofCulprit = results[culprit.id];
    if (ofSuspect === undefined || ofCulprit === undefined) return;
    results[suspect.id] = { ...ofSuspect, state: "untried", signature: null };
    const ids = earlier.toReversed().map(({ id }) => id);
    const note =
      shrinking === "minimal" && earlier.length > 0
        ? describeRemark({ code: "failed-after", ids })
        : null;
    results[culprit.id] = { ...ofCulprit, state: "failed", signature, note };
  }

  #confirmationFlagsOf({ played, findings }: Pick<Failure, "played" | "findings">): string | null {
    const { target } = this.#state.total;
    return confirmationFlagsOf(
      { target, findings },
      planOf(played).steps,
      this.#dependencies.scenarios,
    );
  }

  #announce(failure: Failure): void {
    const { directory, reporters } = this.#dependencies;
    const reported = distinctFailureOf(failure, this.#state, directory.path);
    reporters.emit((each) => each.onFailure?.(reported));
  }
}

/**
 * Returns the errors of a run if it has failed in the same way, which is with the failure's most serious kind of
 * finding. Otherwise shrinking could replace a loss with the duplicates that came with it.
 */
function sameFindingsIn(report: RunReport, failure: Failure): Finding[] {
  const errors = errorsIn(report);
  const worst = FINDING_KINDS.find((kind) => failure.findings.some((each) => each.kind === kind));
  return errors.some(({ kind }) => kind === worst) ? errors : [];
}
