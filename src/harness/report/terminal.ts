import { stripVTControlCharacters } from "node:util";
import { type Clock, SystemClock } from "../../base/clock.ts";
import { describeLikelyFinding } from "./findings.ts";
import { clip, formatLines, formatScreen, type Line, type Pointer, wrap } from "./layout.ts";
import type { Reporter, RunPhase, RunProgress, RunReport } from "./reporter.ts";
import { summaryOf } from "./summary.ts";
import { labeledReplaysOf } from "./target.ts";
import { countOf, formatCount, formatList, formatSeconds } from "./text.ts";
import { describeShrinking, formatExplorationProgress } from "./exploration/text.ts";
import { holdfastCommand } from "./command.ts";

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

/** Prints the progress of a run or an exploration, and its summary on one screen. */
export function terminalReporter(
  terminal: Terminal,
  { htmlPath, isVerbose = false }: TerminalOptions,
  clock: Pick<Clock, "nowMs"> = new SystemClock(),
): Reporter {
  const log = new ProgressLog(terminal, clock);
  let endActivity: (() => void) | undefined;
  return {
    ...stepReporter(log, log.whole),
    ...trialsReporter(log, isVerbose),
    onPhase(phase) {
      endActivity?.();
      terminal.showStatus?.("");
      const activity = ACTIVITIES[phase];
      if (activity !== undefined) log.endLine();
      endActivity = activity === undefined ? undefined : terminal.showActivity(activity);
    },
    onStartProgress: (sentence) => log.say(sentence),
    onBegin({ seed, bootstrapServers }) {
      log.begin(log.whole);
      log.say(
        `${seed === null ? "" : `Seed ${seed}, `}KAFKA_BOOTSTRAP_SERVERS=${bootstrapServers}`,
      );
    },
    onProgress(progress) {
      if (endActivity === undefined) log.showStatus(formatProgress(progress));
    },
    onOutput(text) {
      if (isVerbose) log.makeWayFor(text);
    },
    onEnd(report) {
      terminal.showStatus?.("");
      const screen = formatScreen(
        summaryOf(report),
        pointersOf(report, htmlPath),
        terminal.hasColor,
      );
      terminal.printResult({ json: report, text: `\n${screen}` });
    },
  };
}

/** Logs the steps of one trial, and what they provoke. */
function stepReporter(log: ProgressLog, trial: Subject): Reporter {
  const warnings = new Set<string>();
  return {
    onStepEnd({ name, metTraffic, steps }) {
      if (steps.length > 0) log.sayBriefly(`${name}: ${steps.join(" ")}`, trial);
      else if (!metTraffic) log.say(`${name}: No request to aim at arrived.`, trial);
    },
    onRecoveryTimeout(timeoutMs) {
      const seconds = Math.round(timeoutMs / 1000);
      log.say(
        `The run waits up to ${seconds} s for the application to make progress (--recovery-timeout).`,
        trial,
      );
    },
    onLikelyFinding: (finding) => log.alert(describeLikelyFinding(finding), trial),
    onWarning(sentence) {
      if (!warnings.has(sentence)) log.say(sentence, trial);
      warnings.add(sentence);
    },
  };
}

/** Logs the steps of each part of a run. An exploration has too many, so only its failures are logged. */
function trialsReporter(log: ProgressLog, isVerbose: boolean): Reporter {
  const statuses = new Map<number, string>();
  return {
    onRun({ job, scenarios }) {
      const quiet: Reporter = {
        onStartProgress: (sentence) => log.say(sentence),
        onOutput(text) {
          if (isVerbose) log.makeWayFor(text);
        },
        onEnd: () => void statuses.delete(job),
      };
      if (scenarios === undefined) return quiet;
      const prefix = `part ${job}: `;
      log.say(`${prefix}Starting a cluster for ${countOf(scenarios.length, "scenario")}.`);
      const part = { ...log.whole, prefix };
      return {
        ...quiet,
        ...stepReporter(log, part),
        onBegin: () => log.begin(part),
        onProgress({ phase, step }) {
          statuses.set(job, prefix + (step === null ? phase : `${step.index} of ${step.count}`));
          log.showStatus([...statuses.values()].sort().join("; "));
        },
      };
    },
    onExplorationProgress: (progress) => log.showStatus(formatExplorationProgress(progress)),
    onFailure(failure) {
      const { name, title, replays, points } = failure;
      if (replays.count > 0)
        log.say(`${name}: ${describeShrinking(failure)}. It is saved in ${failure.directory}.`);
      else log.alert(`${name}: ${title} (${formatList(points, 1) || "without faults"})`);
    },
  };
}

/** The run, or the part of it, that a line is about. Each counts time from the start of its application, as its findings do. */
interface Subject {
  readonly prefix: string;
  originMs: number;
}

/** The lines of a run's progress, each with its time, and its status line. */
class ProgressLog {
  readonly whole: Subject;
  #printedMs: number;
  /** Whether the application has left a line unfinished, which a status line would overwrite. */
  #isMidLine = false;
  readonly #terminal: Terminal;
  readonly #clock: Pick<Clock, "nowMs">;

  constructor(terminal: Terminal, clock: Pick<Clock, "nowMs">) {
    this.#terminal = terminal;
    this.#clock = clock;
    this.#printedMs = clock.nowMs();
    this.whole = { prefix: "", originMs: this.#printedMs };
  }

  begin(subject: Subject): void {
    subject.originMs = this.#clock.nowMs();
  }

  say(text: string, subject = this.whole): void {
    this.#print(wrap(this.#prefix(subject), text));
  }

  sayBriefly(text: string, subject = this.whole): void {
    this.#print([{ text: clip(this.#prefix(subject) + text) }]);
  }

  /** The blank lines make it stand out also without colors. */
  alert(text: string, subject = this.whole): void {
    this.#print([{ text: "" }, ...wrap(this.#prefix(subject), text, "error"), { text: "" }]);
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

  #prefix({ prefix, originMs }: Subject): string {
    return `holdfast: [${formatSeconds(this.#clock.nowMs() - originMs)}] ${prefix}`;
  }

  #print(lines: readonly Line[]): void {
    this.endLine();
    this.#printedMs = this.#clock.nowMs();
    this.#terminal.printDiagnostic(formatLines(lines, this.#terminal.hasColor));
  }
}

/** The end of the application's output, for `holdfast init`, which has no report to quote it. */
export class OutputTail {
  text = "";

  push(text: string): void {
    this.text = `${this.text}${text}`.slice(-MAX_TAIL_LENGTH);
  }

  print(terminal: Terminal): void {
    const text = stripVTControlCharacters(this.text).trimEnd();
    if (text === "") return;
    const lines = text
      .split(/\r?\n|\r/)
      .flatMap((line) => wrap("  ", terminal.redact?.(line) ?? line));
    const heading = { text: "The application's last output:" };
    terminal.printDiagnostic(formatLines([heading, ...lines.slice(-MAX_TAIL_LINES)]));
  }
}

function pointersOf({ run, verdict }: RunReport, htmlPath: string): Pointer[] {
  const output = run.outputPath === undefined ? [] : [["Output", run.outputPath] as const];
  const pointers: Pointer[] = [["Report", htmlPath], ...output, ...labeledReplaysOf(run)];
  if (verdict !== "failed" || run.failedPlan === undefined) return pointers;
  const steps = countOf(run.failedPlan.steps.length, "step");
  return [
    ...pointers,
    ["Check a fix", `${holdfastCommand()} run --last-failed, with the same options (${steps})`],
  ];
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
