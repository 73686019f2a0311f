import { formatParagraphs, section } from "../summary.ts";
import { printSummary, type Terminal } from "../terminal.ts";
import { countOf, formatCount, formatList, printable } from "../text.ts";
import { formatExploration } from "./summary.ts";
import { describeShrinking, formatDuration } from "./text.ts";
import {
  type ExplorationProgress,
  type ExplorationReport,
  type ExplorationReporter,
  POINT_STATES,
} from "./types.ts";

/** The time between two lines of progress on a terminal without a status line. */
const LOGGED_PROGRESS_INTERVAL_MS = 30_000;
/** How much of the application's output is shown if it does not work without faults. */
const MAX_OUTPUT_LINES = 20;
const MAX_OUTPUT_LENGTH = 8_000;

/** Prints the progress of an exploration, its failures as they are found, and its summary. */
export function explorationReporter(terminal: Terminal, htmlPath: string): ExplorationReporter {
  let elapsedMs = 0;
  let loggedProgressMs = 0;
  let latestRun = { output: "" };
  const log = (text: string): void =>
    terminal.printDiagnostic(`holdfast: [${formatDuration(elapsedMs)}] ${printable(text)}`);
  return {
    onProgress(progress) {
      ({ elapsedMs } = progress);
      if (terminal.showStatus !== null) {
        terminal.showStatus(
          `holdfast: [${formatDuration(elapsedMs)}] ${printable(formatProgress(progress))}`,
        );
      } else if (elapsedMs - loggedProgressMs >= LOGGED_PROGRESS_INTERVAL_MS) {
        loggedProgressMs = elapsedMs;
        log(formatProgress(progress));
      }
    },
    onWarning: log,
    onRun() {
      const run = { output: "" };
      latestRun = run;
      return {
        onStartProgress: log,
        onOutput(text) {
          run.output = `${run.output}${text}`.slice(-MAX_OUTPUT_LENGTH);
        },
      };
    },
    onFailure(failure) {
      const { number, title, replays, points, replay } = failure;
      const place = points.length === 0 ? "" : ` (${formatList(points, 1)})`;
      log(
        `Failure ${number}: ${title}${replays.count > 0 ? `. ${describeShrinking(failure)}. Replay: ${replay}` : place}`,
      );
    },
    onEnd(report) {
      terminal.showStatus?.("");
      const { output } = latestRun;
      if (
        output.trim() !== "" &&
        (report.end === "broke" || report.end === "failed-without-faults")
      ) {
        const lines = output.trimEnd().split(/\r?\n/).slice(-MAX_OUTPUT_LINES);
        const indented = lines.map((line) => ({ text: `  ${line.replaceAll("\t", "  ")}` }));
        terminal.printDiagnostic(
          formatParagraphs([section("The application's last output", indented)], false),
        );
      }
      printExploration(terminal, report, htmlPath);
    },
  };
}

/** Prints the summary, which names the HTML report at `htmlPath`. */
export function printExploration(
  terminal: Terminal,
  report: ExplorationReport,
  htmlPath: string,
): void {
  const summary = formatExploration(report, terminal.hasColor);
  printSummary(terminal, { report, summary, htmlPath });
}

/** For example "40 of 212 points, 1 failure, about 6 min left; Produce to orders: lost-response". */
function formatProgress(progress: ExplorationProgress): string {
  const { activities, counts, failureCount } = progress;
  const total = POINT_STATES.reduce((sum, state) => sum + counts[state], 0);
  const tally = [
    `${formatCount(total - counts.untried)} of ${countOf(total, "point")}`,
    countOf(failureCount, "failure"),
    ...estimateOf(progress),
  ];
  return [...(total === 0 ? [] : [tally.join(", ")]), ...activities].join("; ") || "starting";
}

function estimateOf({ remainingMs, budgetMs, elapsedMs }: ExplorationProgress): string[] {
  if (remainingMs === null || remainingMs === 0) return [];
  const budgetLeftMs = Math.max(0, budgetMs - elapsedMs);
  const limit = remainingMs > budgetLeftMs ? ` (budget: ${formatRoughly(budgetLeftMs)})` : "";
  return [`about ${formatRoughly(remainingMs)} left${limit}`];
}

/** Rounds to minutes, or to ten seconds near the end, so that the status line does not flicker. */
function formatRoughly(durationMs: number): string {
  const unitMs = durationMs > 60_000 ? 60_000 : 10_000;
  return formatDuration(Math.ceil(durationMs / unitMs) * unitMs);
}
