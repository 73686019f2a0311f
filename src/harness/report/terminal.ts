import { type Clock, SystemClock } from "../../base/clock.ts";
import { describeLikelyFinding } from "./findings.ts";
import type { Reporter, RunPhase, RunProgress, RunReport } from "./reporter.ts";
import { formatSummary } from "./summary.ts";
import { labeledReplaysOf } from "./target.ts";
import { formatCount, formatSeconds, printable } from "./text.ts";

/** The output of the terminal reporter. */
export interface Terminal {
  readonly hasColor: boolean;
  /** Prints the result, as text or as JSON. */
  printResult(result: { readonly json: unknown; readonly text: string }): void;
  /** Prints a line of progress. */
  printDiagnostic(line: string): void;
  /** Shows a line that the next output replaces, or removes it for "". Null if the terminal cannot. */
  readonly showStatus: ((line: string) => void) | null;
  /** Shows an activity and the time that it has taken, until the returned function is called. */
  showActivity(activity: string): () => void;
}

/** The time between two lines of progress on a terminal without a status line. */
const LOGGED_PROGRESS_INTERVAL_MS = 10_000;

/** The phases in which the application does not run. The others show its progress. */
const ACTIVITIES: Readonly<Partial<Record<RunPhase, string>>> = {
  starting: "Starting the cluster",
  auditing: "Auditing",
};

/** Prints the progress of a run and its summary, which names the HTML report at `htmlPath`. */
export function terminalReporter(
  terminal: Terminal,
  htmlPath: string,
  clock: Pick<Clock, "nowMs"> = new SystemClock(),
): Reporter {
  let startMs = clock.nowMs();
  let endActivity: (() => void) | undefined;
  let loggedProgressMs = startMs;
  // A status line would overwrite a line that the application has not finished.
  let isMidLine = false;
  const print = (line: string): void => {
    terminal.printDiagnostic(isMidLine && terminal.showStatus !== null ? `\n${line}` : line);
    isMidLine = false;
  };
  const log = (text: string): void => {
    const time = formatSeconds(clock.nowMs() - startMs);
    print(`holdfast: [${time}] ${printable(text)}`);
  };
  return {
    onPhase(phase) {
      endActivity?.();
      terminal.showStatus?.("");
      const activity = ACTIVITIES[phase];
      if (activity !== undefined && isMidLine && terminal.showStatus !== null)
        terminal.printDiagnostic("");
      if (activity !== undefined) isMidLine = false;
      endActivity = activity === undefined ? undefined : terminal.showActivity(activity);
    },
    onStartProgress: log,
    onBegin({ seed, bootstrapServers }) {
      startMs = clock.nowMs();
      log(`${seed === null ? "" : `Seed ${seed}, `}KAFKA_BOOTSTRAP_SERVERS=${bootstrapServers}`);
    },
    onNextSteps: (names) => log(`Next: ${names.join(", ")}`),
    onStepEnd({ name, metTraffic, steps }) {
      if (steps.length > 0) log(`${name}: ${steps.join(" ")}`);
      else if (!metTraffic) log(`${name}: No request to aim at arrived.`);
    },
    onProgress(progress) {
      if (endActivity !== undefined) return;
      if (terminal.showStatus !== null) {
        if (!isMidLine) terminal.showStatus(`holdfast: ${printable(formatProgress(progress))}`);
      } else if (clock.nowMs() - loggedProgressMs >= LOGGED_PROGRESS_INTERVAL_MS) {
        loggedProgressMs = clock.nowMs();
        log(formatProgress(progress));
      }
    },
    onOutput(text) {
      terminal.showStatus?.("");
      if (text !== "") isMidLine = !text.endsWith("\n");
    },
    onLikelyFinding: (finding) => log(describeLikelyFinding(finding)),
    onWarning: log,
    onExit: ({ exitStatus }) => log(`The command ${exitStatus}.`),
    onEnd: (report) => printReport(terminal, report, htmlPath),
  };
}

function printReport(terminal: Terminal, report: RunReport, htmlPath: string): void {
  const { run } = report;
  const summary = formatSummary(report, { color: terminal.hasColor, run });
  printSummary(terminal, { report, summary, htmlPath }, labeledReplaysOf(run));
}

/** Prints the result of a run or an exploration. As text, it ends with the path of the HTML report and the `replays`. */
export function printSummary(
  terminal: Terminal,
  { report, summary, htmlPath }: { report: object; summary: string; htmlPath: string },
  replays: ReturnType<typeof labeledReplaysOf> = [],
): void {
  const pointers = [["Report", htmlPath], ...replays].map((pair) => printable(pair.join(": ")));
  terminal.printResult({ json: report, text: `\n${summary}\n\n${pointers.join("\n")}` });
}

/** For example "faults, scenario 2 of 7 (lost-ack), 120 accepted, 118 arrived, lag 2". */
function formatProgress({ phase, waitingFor, step, accepted, arrived, lag }: RunProgress): string {
  return [
    phase,
    ...(waitingFor === null ? [] : [`waiting for ${waitingFor}`]),
    ...(step === null ? [] : [`scenario ${step.index} of ${step.count} (${step.name})`]),
    ...(accepted === null ? [] : [`${formatCount(accepted)} accepted`]),
    ...(arrived === null ? [] : [`${formatCount(arrived)} arrived`]),
    ...(lag === null ? [] : [`lag ${formatCount(lag)}`]),
  ].join(", ");
}
