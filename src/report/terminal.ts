import { SystemClock } from "../base/clock.ts";
import type { Reporter, RunPhase } from "./reporter.ts";
import { formatSummary } from "./summary.ts";
import { formatSeconds, printable } from "./text.ts";

/** Where the terminal reporter prints. */
export interface Terminal {
  readonly hasColor: boolean;
  /** Prints the result, as text or as JSON. */
  printResult(result: { readonly json: unknown; readonly text: string }): void;
  /** Prints a line of progress. */
  printDiagnostic(line: string): void;
  /** Shows an activity and the time that it has taken, until the returned function is called. */
  showActivity(activity: string): () => void;
}

/** The other phases have no activity: a line that is redrawn would garble the command's own output. */
const ACTIVITIES: Readonly<Partial<Record<RunPhase, string>>> = {
  starting: "Starting the cluster",
  stopping: "Stopping the command",
  auditing: "Auditing",
};

/** Prints the progress of a run and its summary, which names the HTML report at `htmlPath`. */
export function terminalReporter(terminal: Terminal, htmlPath: string): Reporter {
  const clock = new SystemClock();
  let startMs = clock.nowMs();
  let endActivity: (() => void) | undefined;
  const log = (text: string): void => {
    const time = formatSeconds(clock.nowMs() - startMs);
    terminal.printDiagnostic(`holdfast: [${time}] ${printable(text)}`);
  };
  return {
    onPhase(phase) {
      endActivity?.();
      const activity = ACTIVITIES[phase];
      endActivity = activity === undefined ? undefined : terminal.showActivity(activity);
    },
    onBegin({ seed, bootstrapServers }) {
      startMs = clock.nowMs();
      log(`${seed === null ? "" : `Seed ${seed}, `}KAFKA_BOOTSTRAP_SERVERS=${bootstrapServers}`);
    },
    onNextSteps: (names) => log(`Next: ${names.join(", ")}`),
    onStepEnd({ name, metTraffic, steps }) {
      if (steps.length > 0) log(`${name}: ${steps.join(" ")}`);
      else if (!metTraffic) log(`${name}: No request to aim at arrived.`);
    },
    onNotice: log,
    onExit: ({ exitStatus }) => log(`The command ${exitStatus}.`),
    onEnd(report) {
      const { run } = report;
      const summary = formatSummary(report, { color: terminal.hasColor, run });
      const replay = run.replay === undefined ? "" : `\nReplay: ${run.replay}`;
      terminal.printResult({ json: report, text: `\n${summary}\n\nReport: ${htmlPath}${replay}` });
    },
  };
}
