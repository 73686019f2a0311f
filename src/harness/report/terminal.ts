import { stripVTControlCharacters } from "node:util";
import { type Clock, SystemClock } from "../../base/clock.ts";
import { describeLikelyFinding } from "./findings.ts";
import {
  clip,
  formatLines,
  formatScreen,
  type Line,
  type Pointer,
  type Summary,
  wrap,
} from "./layout.ts";
import type { Reporter, RunPhase, RunProgress, RunReport } from "./reporter.ts";
import { summaryOf } from "./summary.ts";
import { labeledReplaysOf } from "./target.ts";
import { formatCount, formatSeconds } from "./text.ts";
import { breakdownsIn } from "./verdict.ts";

/** The output of the terminal reporter. */
export interface Terminal {
  readonly hasColor: boolean;
  /** Hides the secrets of the run in the application's output, because a terminal may be the log of a CI job. */
  readonly redact?: (text: string) => string;
  /** Prints the result, as text or as JSON. */
  printResult(result: { readonly json: unknown; readonly text: string }): void;
  /** Prints a line of progress. */
  printDiagnostic(line: string): void;
  /** Shows a line that the next output replaces, or removes it for "". Null if the terminal cannot. */
  readonly showStatus: ((line: string) => void) | null;
  /** Shows an activity and the time that it has taken, until the returned function is called. */
  showActivity(activity: string): () => void;
}

/** How long a terminal without a status line stays silent before it gets a line of progress. */
const LOGGED_PROGRESS_INTERVAL_MS = 30_000;
/** How much of the application's output is shown if it does not work. */
const [MAX_TAIL_LINES, MAX_TAIL_LENGTH] = [20, 8_000];

/** The phases in which the application does not run. The others show its progress. */
const ACTIVITIES: Readonly<Partial<Record<RunPhase, string>>> = {
  starting: "Starting the cluster",
  auditing: "Auditing",
};

export interface TerminalOptions {
  readonly htmlPath: string;
  /** Whether the run prints the application's output to the same terminal. */
  readonly isVerbose?: boolean;
}

/** Prints the progress of a run, and its summary on one screen. */
export function terminalReporter(
  terminal: Terminal,
  { htmlPath, isVerbose = false }: TerminalOptions,
  clock: Pick<Clock, "nowMs"> = new SystemClock(),
): Reporter {
  const log = new ProgressLog(terminal, clock);
  const tail = new OutputTail();
  const warnings = new Set<string>();
  let hasBegun = false;
  let endActivity: (() => void) | undefined;
  return {
    onPhase(phase) {
      endActivity?.();
      terminal.showStatus?.("");
      const activity = ACTIVITIES[phase];
      if (activity !== undefined) log.endLine();
      endActivity = activity === undefined ? undefined : terminal.showActivity(activity);
    },
    onStartProgress: (sentence) => log.say(sentence),
    onBegin({ seed, bootstrapServers }) {
      if (!hasBegun) log.startMs = clock.nowMs();
      hasBegun = true;
      log.say(
        `${seed === null ? "" : `Seed ${seed}, `}KAFKA_BOOTSTRAP_SERVERS=${bootstrapServers}`,
      );
    },
    onStepEnd({ name, metTraffic, steps }) {
      if (steps.length > 0) log.sayBriefly(`${name}: ${steps.join(" ")}`);
      else if (!metTraffic) log.say(`${name}: No request to aim at arrived.`);
    },
    onProgress(progress) {
      if (endActivity === undefined) log.showStatus(formatProgress(progress));
    },
    onOutput(text) {
      if (isVerbose) log.makeWayFor(text);
      else tail.push(text);
    },
    onLikelyFinding: (finding) => log.alert(describeLikelyFinding(finding)),
    onWarning(sentence) {
      if (!warnings.has(sentence)) log.say(sentence);
      warnings.add(sentence);
    },
    onEnd(report) {
      if (hasNotWorked(report)) tail.print(terminal);
      printScreen(terminal, report, summaryOf(report, report.run), pointersOf(report, htmlPath));
    },
  };
}

/** The lines of a run's progress, each with its time, and its status line. */
class ProgressLog {
  startMs: number;
  #printedMs: number;
  /** Whether the application has left a line unfinished, which a status line would overwrite. */
  #isMidLine = false;
  readonly #terminal: Terminal;
  readonly #clock: Pick<Clock, "nowMs">;

  constructor(terminal: Terminal, clock: Pick<Clock, "nowMs">) {
    this.#terminal = terminal;
    this.#clock = clock;
    this.startMs = clock.nowMs();
    this.#printedMs = this.startMs;
  }

  say(text: string): void {
    this.#print(wrap(this.#prefix(), text));
  }

  sayBriefly(text: string): void {
    this.#print([{ text: clip(this.#prefix() + text) }]);
  }

  /** The blank lines make it stand out also without colors. */
  alert(text: string): void {
    this.#print([{ text: "" }, ...wrap(this.#prefix(), text, "error"), { text: "" }]);
  }

  showStatus(text: string): void {
    const { showStatus } = this.#terminal;
    if (showStatus !== null) {
      if (!this.#isMidLine) showStatus(clip(`holdfast: ${text}`));
    } else if (this.#clock.nowMs() - this.#printedMs >= LOGGED_PROGRESS_INTERVAL_MS) {
      this.sayBriefly(text);
    }
  }

  /** Removes the status line before the application's output is printed. */
  makeWayFor(output: string): void {
    this.#terminal.showStatus?.("");
    if (output !== "") this.#isMidLine = !output.endsWith("\n");
  }

  endLine(): void {
    if (this.#isMidLine && this.#terminal.showStatus !== null) this.#terminal.printDiagnostic("");
    this.#isMidLine = false;
  }

  #prefix(): string {
    return `holdfast: [${formatSeconds(this.#clock.nowMs() - this.startMs)}] `;
  }

  #print(lines: readonly Line[]): void {
    this.endLine();
    this.#printedMs = this.#clock.nowMs();
    this.#terminal.printDiagnostic(formatLines(lines, this.#terminal.hasColor));
  }
}

/** The end of the application's output, which usually says why it does not work. */
export class OutputTail {
  #text = "";

  push(text: string): void {
    this.#text = `${this.#text}${text}`.slice(-MAX_TAIL_LENGTH);
  }

  print(terminal: Terminal): void {
    const text = stripVTControlCharacters(this.#text).trimEnd();
    if (text === "") return;
    const lines = text
      .split(/\r?\n|\r/)
      .flatMap((line) => wrap("  ", terminal.redact?.(line) ?? line));
    const heading = { text: "The application's last output:" };
    terminal.printDiagnostic(formatLines([heading, ...lines.slice(-MAX_TAIL_LINES)]));
  }
}

/** Whether the application has broken the run, has failed by itself, or has not come as far as the first fault. */
function hasNotWorked(report: RunReport): boolean {
  const { verdict, timeline, run } = report;
  const isUntried = verdict === "inconclusive" && timeline.faults.length === 0;
  return !run.isInterrupted && (isUntried || run.exitCode !== 0 || breakdownsIn(report).length > 0);
}

function pointersOf({ run }: RunReport, htmlPath: string): Pointer[] {
  const output = run.outputPath === undefined ? [] : [["Output", run.outputPath] as const];
  return [["Report", htmlPath], ...output, ...labeledReplaysOf(run)];
}

/** Prints the result of a run or an exploration: its report as JSON, or its summary on one screen. */
export function printScreen(
  terminal: Terminal,
  report: object,
  summary: Summary,
  pointers: readonly Pointer[],
): void {
  terminal.printResult({
    json: report,
    text: `\n${formatScreen(summary, pointers, terminal.hasColor)}`,
  });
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
