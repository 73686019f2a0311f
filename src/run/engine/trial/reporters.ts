import type { Reporter, RunReport } from "../../../audit/report/model/reporter.ts";

/** How often the reporters get the progress of a run or an exploration. */
export const PROGRESS_INTERVAL_MS = 500;

/** Passes the events of a run or an exploration to its reporters. Their errors wait for the end, so that it cleans up first. */
export class Reporters {
  readonly #reporters: readonly Reporter[];
  readonly #errors: unknown[] = [];

  constructor(reporters: readonly Reporter[]) {
    this.#reporters = reporters;
  }

  /** Whether any reporter wants an event, which may be costly to make. */
  has(method: keyof Reporter): boolean {
    return this.#reporters.some((reporter) => reporter[method] !== undefined);
  }

  /** `notify` calls one method of a reporter. If that method is async after all, its rejection counts as an error. */
  emit(notify: (reporter: Reporter) => unknown): void {
    for (const reporter of this.#reporters) void this.#call(() => notify(reporter));
  }

  /** Delivers the report to one reporter after another. Rejects with the first error of any of them. */
  async end(report: RunReport): Promise<void> {
    for (const reporter of this.#reporters) await this.#call(() => reporter.onEnd?.(report));
    if (this.#errors.length > 0) throw this.#errors[0];
  }

  async #call(method: () => unknown): Promise<void> {
    try {
      await method();
    } catch (error) {
      this.#errors.push(error);
    }
  }
}
