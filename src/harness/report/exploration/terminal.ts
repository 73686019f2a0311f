import { clip, formatLines, wrap } from "../layout.ts";
import { OutputTail, printScreen, type Terminal } from "../terminal.ts";
import { countOf, formatCount, formatList } from "../text.ts";
import { explorationSummaryOf } from "./summary.ts";
import { describeShrinking, formatDuration } from "./text.ts";
import {
  type ExplorationProgress,
  type ExplorationReport,
  type ExplorationReporter,
  POINT_STATES,
} from "./types.ts";

/** The time between two lines of progress on a terminal without a status line. */
const LOGGED_PROGRESS_INTERVAL_MS = 30_000;

/** Prints the progress of an exploration, its failures as they are found, and its summary. */
export function explorationReporter(terminal: Terminal, htmlPath: string): ExplorationReporter {
  let elapsedMs = 0;
  let loggedProgressMs = 0;
  let latestTail = new OutputTail();
  const prefix = (): string => `holdfast: [${formatDuration(elapsedMs)}] `;
  const log = (text: string): void => terminal.printDiagnostic(formatLines(wrap(prefix(), text)));
  return {
    onProgress(progress) {
      ({ elapsedMs } = progress);
      const line = clip(prefix() + formatProgress(progress));
      if (terminal.showStatus !== null) terminal.showStatus(line);
      else if (elapsedMs - loggedProgressMs >= LOGGED_PROGRESS_INTERVAL_MS) {
        loggedProgressMs = elapsedMs;
        terminal.printDiagnostic(line);
      }
    },
    onWarning: log,
    onRun() {
      const tail = new OutputTail();
      latestTail = tail;
      return { onStartProgress: log, onOutput: (text) => tail.push(text) };
    },
    onFailure(failure) {
      const { number, title, replays, points } = failure;
      const place = points.length === 0 ? "" : ` (${formatList(points, 1)})`;
      log(
        `Failure ${number}: ${title}${replays.count > 0 ? `. ${describeShrinking(failure)}.` : place}`,
      );
      if (replays.count > 0)
        terminal.printDiagnostic(formatLines([{ text: `  Replay: ${failure.replay}` }]));
    },
    onEnd(report) {
      terminal.showStatus?.("");
      if (report.end === "broke" || report.end === "failed-without-faults")
        latestTail.print(terminal);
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
  printScreen(terminal, report, explorationSummaryOf(report), [["Report", htmlPath]]);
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
