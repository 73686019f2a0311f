import { SystemClock } from "../../base/clock.ts";
import { printDiagnostic } from "../common/output.ts";
import { exitCodeOfSignal } from "../../run/application/execution/exit.ts";

const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;
/** A wrapper such as npx forwards the signal that the terminal has already sent to this process. */
const REPEAT_MS = 1_000;

/** The first signal that asks this process to stop. A later one ends the process without a report. */
export class Interruption {
  received: NodeJS.Signals | null = null;
  readonly #controller = new AbortController();

  constructor() {
    const clock = new SystemClock();
    let firstMs = Infinity;
    const onSignal = (signal: NodeJS.Signals): void => {
      // The supervisor and the application's watchdog clean up.
      if (clock.nowMs() - firstMs > REPEAT_MS) process.exit(exitCodeOfSignal(signal));
      if (this.received !== null) return;
      firstMs = clock.nowMs();
      this.received = signal;
      printDiagnostic(
        `holdfast: Finishing the run. Send ${signal} again to quit without a report.`,
      );
      this.#controller.abort(signal);
    };
    for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
  }

  /** Its reason is the name of the signal. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }
}
