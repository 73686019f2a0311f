import { stripVTControlCharacters } from "node:util";
import { type Clock, SystemClock } from "../../../base/clock.ts";
import type { LikelyFinding } from "../../checks/trial/likely-findings.ts";
import { describeLikelyFinding } from "../findings/findings.ts";
import {
  formatLines,
  formatScreen,
  type Line,
  type Pointer,
  SCREEN,
  wrap,
} from "../summary/layout.ts";
import type { Reporter, RunPhase, RunProgress, RunReport } from "../model/reporter.ts";
import {
  describeStepTotals,
  type RowLayout,
  rowLines,
  stepLines,
  titleOfStep,
} from "../summary/steps.ts";
import { summaryOf } from "../summary/summary.ts";
import { labeledReplaysOf } from "../summary/target-text.ts";
import { countOf, formatCount, formatList } from "../text/grammar.ts";
import { formatSeconds } from "../text/values.ts";
import type { Doubt, Finding, Step, Warning } from "../model/types.ts";
import {
  describeShrinking,
  formatExplorationProgress,
  formatRoughly,
} from "../exploration/text.ts";
import { holdfastCommand } from "../text/command.ts";

/** The output of the terminal reporter. */
export interface Terminal {
  readonly hasColor: boolean;
  /** Hides the secrets of the run in the application's output, because a terminal may be the log of a CI job. */
  readonly redact?: (text: string) => string;
  /** Prints the result, as text or as JSON. */
  printResult(result: { readonly json: unknown; readonly text: string }): void;
  /** Prints a line of progress. */
  printDiagnostic(line: string): void;
  /** Returns its width, or null if it is a log, which has no status. */
  liveColumns(): number | null;
  /** Shows lines that the next output replaces, or removes them for "". */
  showStatus(text: string): void;
  /** Shows an activity and the time that it has taken, until the returned function is called. */
  showActivity(activity: string): () => void;
}

const SPINNER = "⠋⠙⠹⠸⠼⠴⠦⠧⠇⠏";
/** How long a log stays silent before it gets the status. */
const LOGGED_PROGRESS_INTERVAL_MS = 30_000;
/** How much of the application's output is shown if it does not work. */
const MAX_TAIL_LINES = 20;
const MAX_TAIL_LENGTH = 8_000;

/** The phases in which the application does not run. The others show its progress. */
const ACTIVITIES: Readonly<Partial<Record<RunPhase, string>>> = {
  starting: "Starting the cluster",
  auditing: "Auditing",
};

export interface TerminalOptions {
  readonly htmlPath: string;
  /** Whether to print what each step does. The run then prints the application's output to the same terminal. */
  readonly isVerbose?: boolean;
}

/** Prints the steps of a run or the progress of an exploration, and the summary. */
export function terminalReporter(
  terminal: Terminal,
  { htmlPath, isVerbose = false }: TerminalOptions,
  clock: Pick<Clock, "nowMs"> = new SystemClock(),
): Reporter {
  const log = new ProgressLog(terminal, clock, isVerbose);
  const whole = stepReporter(log, null);
  let endActivity: (() => void) | undefined;
  return {
    ...whole,
    ...trialsReporter(log),
    onPhase(phase) {
      endActivity?.();
      terminal.showStatus("");
      const activity = ACTIVITIES[phase];
      if (activity !== undefined) log.endLine();
      endActivity = activity === undefined ? undefined : terminal.showActivity(activity);
    },
    onStartProgress: (sentence) => log.say(sentence),
    onBegin(run) {
      const seed = run.seed === null ? "" : `Seed ${run.seed}, `;
      log.say(`${seed}KAFKA_BOOTSTRAP_SERVERS=${run.bootstrapServers}`);
      whole.onBegin?.(run);
    },
    onOutput: (text) => log.makeWayFor(text),
    async onEnd(report) {
      await whole.onEnd?.(report);
      const totals = describeStepTotals(report);
      if (totals.length > 0) log.setApart(totals.flatMap((text) => log.wrap("", text)));
      const screen = formatScreen(
        summaryOf({ ...report, warnings: report.warnings.filter((each) => isNews(each, log)) }),
        pointersOf(report, htmlPath),
        terminal.hasColor,
        terminal.liveColumns() ?? undefined,
      );
      terminal.printResult({ json: report, text: `\n${screen}` });
    },
  };
}

/** A redelivery is normal, and a notice was printed when it happened, so the summary leaves both to the report. */
function isNews({ code, message }: Warning, { notices }: ProgressLog): boolean {
  return code !== "redelivery" && ![...notices].some((notice) => message.startsWith(notice));
}

/** Lists the steps of a run, or of its part with this number. In the end, it repeats those whose results have changed. */
function stepReporter(log: ProgressLog, part: number | null): Reporter {
  const [prefix, margin] = part === null ? ["", "  "] : [`Part ${part}: `, `${part} `];
  const layoutOf = (count: number | null) => ({ count, margin, columns: log.columns ?? Infinity });
  const shown = new Map<number, Step>();
  // Like the findings, the details count time from the start of the application.
  let originMs = log.nowMs;
  return {
    onBegin: () => void (originMs = log.nowMs),
    onProgress: (progress) =>
      log.showStatus(part, (mark) => statusLines(progress, mark, layoutOf(progress.stepCount))),
    onStepEnd({ name, steps }) {
      const label = `[${formatSeconds(log.nowMs - originMs)}] ${prefix}${name}: `;
      if (log.isVerbose) log.print(steps.flatMap((sentence) => log.wrap("", label + sentence)));
    },
    onStepResult(step, count) {
      log.print(stepLines(withAim(step, [...shown.values()]), layoutOf(count)));
      shown.set(step.number, step);
    },
    onRecoveryTimeout(timeoutMs) {
      const seconds = Math.round(timeoutMs / 1000);
      log.say(`${prefix}The run waits up to ${seconds} s for progress (--recovery-timeout).`);
    },
    onLikelyFinding(finding, audited) {
      if (finding === null)
        log.say(`${prefix}The records of the likely finding have arrived, maybe too late.`);
      else log.setApart(likelyLines(log, prefix, finding, audited));
    },
    onRisk: (risk) => log.announce(risk),
    onWarning(sentence) {
      if (!log.notices.has(sentence)) log.say(prefix + sentence);
      log.notices.add(sentence);
    },
    onEnd({ steps = [], earlyEnd }) {
      const count = steps.length + (earlyEnd?.unplayedSteps.length ?? 0);
      log.showStatus(part, null);
      const corrected = steps.flatMap((step) => {
        const earlier = shown.get(step.number);
        if (earlier === undefined || earlier.result === step.result) return [];
        const note = step.note || "no finding is blamed on this step";
        return stepLines({ ...step, note }, layoutOf(count));
      });
      if (corrected.length > 0)
        log.setApart([{ text: `${prefix}The audit has changed these results:` }, ...corrected]);
    },
  };
}

/** A step that repeats a scenario with another aim says which, because its line would look the same otherwise. */
function withAim(step: Step, earlier: readonly Step[]): Step {
  if (!earlier.some(({ name, aim }) => name === step.name && aim !== step.aim)) return step;
  return { ...step, note: [step.aim, step.note].filter(Boolean).join(": ") };
}

function likelyLines(
  log: ProgressLog,
  prefix: string,
  finding: LikelyFinding,
  audited?: Finding,
): Line[] {
  const { awaited } = finding;
  const sequel =
    awaited === undefined
      ? "Press Ctrl-C to get the report now."
      : `You can stop here with Ctrl-C. In case the records are only late, the run waits up to ${Math.round(awaited.timeoutMs / 1000)} s for them (--recovery-timeout).`;
  return [
    ...log.wrap("", prefix + describeLikelyFinding(finding), "error"),
    ...(audited === undefined
      ? []
      : [...log.wrap("  Cause: ", audited.cause), ...log.wrap("  Fix: ", audited.fix.text, "fix")]),
    ...log.wrap("  ", sequel),
  ];
}

/** The running step, or else the phase. Below it are the wait in progress and the counts. */
function statusLines(progress: RunProgress, mark: string, layout: RowLayout): Line[] {
  const { waitingFor, step, remainingMs, accepted, arrived, lag } = progress;
  const activity = waitingFor === null ? "Watching the application" : `Waiting for ${waitingFor}`;
  const note = [
    step === null || waitingFor === null ? [] : `waiting for ${waitingFor}`,
    accepted === null ? [] : `${formatCount(accepted)} accepted`,
    arrived === null ? [] : `${formatCount(arrived)} arrived`,
    lag === null ? [] : `lag ${formatCount(lag)}`,
  ];
  const row = {
    mark,
    number: step?.number ?? null,
    title: step === null ? activity : titleOfStep(step.name),
    right:
      remainingMs === null || remainingMs === 0 ? "" : `about ${formatRoughly(remainingMs)} left`,
    note: note.flat().join(", "),
  };
  return rowLines(row, layout);
}

/** Lists the steps of each part of a run. An exploration has too many, so only its failures are logged. */
function trialsReporter(log: ProgressLog): Reporter {
  return {
    onRun({ job, scenarios }) {
      const quiet: Reporter = {
        onStartProgress: (sentence) => log.say(sentence),
        onOutput: (text) => log.makeWayFor(text),
        onRisk: (risk) => log.announce(risk),
      };
      if (scenarios === undefined) return quiet;
      log.say(`Part ${job}: Starting a cluster for ${countOf(scenarios.length, "scenario")}.`);
      return { ...quiet, ...stepReporter(log, job) };
    },
    onExplorationProgress: (progress) =>
      log.showStatus(null, (mark) => log.wrap(`  ${mark} `, formatExplorationProgress(progress))),
    onFailure(failure) {
      const { name, title, replays, points } = failure;
      const origin = formatList(points, 1) || "without faults";
      if (replays.count > 0)
        log.say(`${name}: ${describeShrinking(failure)}. It is saved in ${failure.directory}.`);
      else log.setApart(log.wrap("", `${name}: ${title} (${origin})`, "error"));
    },
  };
}

/** The lines of a run's progress, and below them the status of each of its parts. */
class ProgressLog {
  readonly isVerbose: boolean;
  /** The warnings that were printed during the run. */
  readonly notices = new Set<string>();
  readonly #terminal: Terminal;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #statuses = new Map<number | null, (mark: string) => readonly Line[]>();
  #frame = 0;
  #printedMs: number;
  /** Whether the application has left a line unfinished, which the status would overwrite. */
  #isMidLine = false;
  #needsBlankLine = false;

  constructor(terminal: Terminal, clock: Pick<Clock, "nowMs">, isVerbose: boolean) {
    this.#terminal = terminal;
    this.#clock = clock;
    this.#printedMs = clock.nowMs();
    this.isVerbose = isVerbose;
  }

  get nowMs(): number {
    return this.#clock.nowMs();
  }

  /** Null for a log. */
  get columns(): number | null {
    return this.#terminal.liveColumns();
  }

  wrap(prefix: string, text: string, style?: Line["style"]): Line[] {
    return wrap(prefix, text, style, Math.min(this.columns ?? Infinity, SCREEN.columns));
  }

  say(text: string): void {
    this.print(this.wrap("", text));
  }

  /** Prints a risk, unless another trial has had it. */
  announce({ reason, remedy }: Doubt): void {
    if (this.notices.has(reason)) return;
    this.notices.add(reason);
    this.setApart([
      ...this.wrap("", `This run cannot pass: ${reason}`, "inconclusive"),
      ...this.wrap("  Remedy: ", remedy, "fix"),
      ...this.wrap(
        "  ",
        "You can stop here with Ctrl-C. The run goes on, because it may still find a loss.",
      ),
    ]);
  }

  /** The blank lines make it stand out also without colors. */
  setApart(lines: readonly Line[]): void {
    this.#needsBlankLine = true;
    this.print(lines);
    this.#needsBlankLine = true;
  }

  print(lines: readonly Line[]): void {
    if (lines.length === 0) return;
    this.endLine();
    this.#terminal.printDiagnostic(this.#format(lines));
    [this.#printedMs, this.#needsBlankLine] = [this.nowMs, false];
  }

  /** Replaces the status of a part, or removes it for null. `linesOf` gets the spinner. */
  showStatus(part: number | null, linesOf: ((mark: string) => readonly Line[]) | null): void {
    if (linesOf === null) this.#statuses.delete(part);
    else this.#statuses.set(part, linesOf);
    const statusOf = (mark: string) => [...this.#statuses.values()].flatMap((each) => each(mark));
    if (this.columns === null) {
      if (this.nowMs >= this.#printedMs + LOGGED_PROGRESS_INTERVAL_MS) this.print(statusOf("…"));
    } else if (!this.#isMidLine) {
      const lines = statusOf(SPINNER.charAt(this.#frame++ % SPINNER.length));
      this.#terminal.showStatus(lines.length === 0 ? "" : this.#format(lines));
    }
  }

  /** Removes the status before the application's output is printed. */
  makeWayFor(output: string): void {
    if (!this.isVerbose || output === "") return;
    this.#terminal.showStatus("");
    this.#isMidLine = !output.endsWith("\n");
  }

  endLine(): void {
    if (this.#isMidLine && this.columns !== null) this.#terminal.printDiagnostic("");
    this.#isMidLine = false;
  }

  #format(lines: readonly Line[]): string {
    const hasColor = this.#terminal.hasColor && this.columns !== null;
    return (this.#needsBlankLine ? "\n" : "") + formatLines(lines, hasColor);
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
  if (verdict === "passed") return [["Report", htmlPath]];
  const output = run.outputPath === undefined ? [] : [["Output", run.outputPath] as const];
  const pointers: Pointer[] = [["Report", htmlPath], ...output, ...labeledReplaysOf(run)];
  if (verdict !== "failed" || run.failedPlan === undefined) return pointers;
  const steps = countOf(run.failedPlan.steps.length, "step");
  return [
    ...pointers,
    ["Check a fix", `${holdfastCommand()} run --last-failed, with the same options (${steps})`],
  ];
}
