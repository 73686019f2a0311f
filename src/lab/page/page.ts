// The HTML page of `holdfast lab`: the matrix, and one panel for each cell that opens from it.
import { FAULTS, type CellFaultKind } from "../matrix/cells.ts";
import { type CellReport, hasLoss, type LabReport } from "../matrix/results.ts";
import { timelineOf } from "./timeline.ts";
import { type Markup, markup } from "../../audit/report/text/markup.ts";
import { renderPage } from "../../audit/report/html/page.ts";
import { countOf, formatCount } from "../../audit/report/text/grammar.ts";
import { formatSeconds } from "../../audit/report/text/values.ts";

/** Up to this many cells are all shown. With more, a cell's panel opens when it is selected. */
const MAX_OPEN_CELLS = 12;

/** The CSS class that colors a cell. */
type Tone = "passed" | "possible" | "warning" | "failed";

const STYLES = `
main { max-width: 1480px; }
.possible { --tone: var(--muted); --tone-background: var(--grid); }
.scroll { overflow-x: auto; }
.matrix { width: auto; margin: 0; border-collapse: separate; border-spacing: 3px; font-size: 12px; }
.matrix th { padding: 4px 6px; font-size: 12px; }
.matrix thead th { width: 112px; min-width: 96px; vertical-align: bottom; color: var(--text); }
.matrix thead th:first-child { width: 300px; min-width: 200px; }
.matrix tbody th { vertical-align: middle; color: var(--text); font: 12px ui-monospace, monospace; }
.matrix td { padding: 0; border: 0; border-radius: 4px; background: var(--tone-background); }
.matrix a { display: block; padding: 4px 6px; color: var(--muted); line-height: 16px; text-decoration: none; white-space: nowrap; }
.matrix a:hover { outline: 2px solid var(--tone); border-radius: 4px; }
.matrix b { display: block; color: var(--tone); }
.cell { margin-top: 12px; }
.cell h3 { font: 600 14px ui-monospace, monospace; }
.close { display: none; float: right; }
.closed { padding-bottom: 420px; }
.closed .cell { display: none; }
.closed .cell:target {
  display: block; position: fixed; inset: auto 0 0; max-width: 1120px; max-height: 80vh; margin: 0 auto;
  overflow-y: auto; border-color: var(--tone); box-shadow: 0 0 24px #0005;
}
.closed .close { display: block; }
.timeline { margin-top: 12px; }
.row.acks > svg { height: 64px; margin: 3px 0; border-bottom: 1px solid var(--border); }
.row.axis > svg { overflow: visible; }
.row.axis text { fill: var(--muted); font-weight: 400; text-anchor: middle; }
.bar-kept { fill: var(--good); }
.bar-lost { fill: var(--error); }
`;

/** Renders the report as one self-contained HTML page. */
export function renderLabPage(report: LabReport): string {
  const { cells } = report;
  const body = markup`${verdictOf(report)}
<h2>Which configuration survives which fault</h2>
<p>Each configuration has a topic with three replicas. A cell shows what is expected and, in bold, how many records its runs lost. Select a cell for its timeline and the command that replays it.</p>
<div class="card cell scroll" tabindex="0" role="region" aria-label="Results">${matrixOf(cells)}</div>
<div class="${cells.length > MAX_OPEN_CELLS ? "closed" : "open"}">${cells.map(panelOf)}</div>`;
  return renderPage({ title: "Holdfast durability lab", body, styles: STYLES });
}

function verdictOf({ ok, profile, seconds, cells }: LabReport): Markup {
  const count = (tone: Tone): number => cells.filter((cell) => toneOf(cell) === tone).length;
  const headline = ok
    ? "No configuration lost more than expected"
    : `${countOf(count("failed"), "cell")} broke a guarantee`;
  const totals = {
    "Must keep all, and did": count("passed"),
    "May lose, and did": count("warning"),
    "May lose, but kept all": count("possible"),
    Violations: count("failed"),
  };
  return markup`<header class="verdict ${ok ? "passed" : "failed"}">
<span class="badge">${ok ? "Passed" : "Failed"}</span> Holdfast durability lab
<h1>${headline}</h1>
<p>${countOf(cells.length, "cell")} ran in the simulator, with the <code>${profile}</code> profile, in ${formatSeconds(seconds * 1000)}.</p>
</header>
<dl class="totals">${Object.entries(totals).map(([name, value]) => markup`<div><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>`;
}

function matrixOf(cells: readonly CellReport[]): Markup {
  const faults = [...new Set(cells.map(({ fault }) => fault))];
  const configurations = [...new Set(cells.map(({ configuration }) => configuration))];
  const entryOf = (configuration: string, fault: CellFaultKind): Markup => {
    const cell = cells.find((each) => each.configuration === configuration && each.fault === fault);
    if (cell === undefined) return markup`<td></td>`;
    return markup`<td class="${toneOf(cell)}"><a href="#${cell.cell}" title="Expected: ${cell.expected}">${expectedLabel(cell)}<b>${observedLabel(cell)}</b></a></td>`;
  };
  const rows = configurations.map(
    (name) =>
      markup`<tr><th scope="row">${name.replaceAll(",", ", ")}</th>${faults.map((fault) => entryOf(name, fault))}</tr>\n`,
  );
  return markup`<table class="matrix">
<thead><tr><th scope="col">Configuration</th>${faults.map((fault) => markup`<th scope="col">${capitalized(FAULTS[fault])}</th>`)}</tr></thead>
<tbody>${rows}</tbody>
</table>`;
}

function panelOf(cell: CellReport): Markup {
  const { expected, observed, result, replay, runs } = cell;
  const own = runs.filter(({ seed }) => seed === cell.seed);
  const run = own.find(({ violations }) => violations.length > 0) ?? own.find(hasLoss) ?? own[0];
  const problems = run?.violations.slice(0, 3) ?? [];
  const variant = run === undefined || run.variant === "default" ? "" : ` (${run.variant})`;
  // The link's target does not exist, so following it closes the panel without scrolling.
  return markup`<section class="card cell ${toneOf(cell)}" id="${cell.cell}">
<a class="close" href="#closed">Close</a>
<h3><span class="badge">${result}</span> ${cell.cell}</h3>
<dl class="fields">
<dt>Expected</dt><dd>${capitalized(expected)}</dd>
<dt>Observed</dt><dd>${capitalized(observed)}</dd>
${problems.map((problem) => markup`<dt>Problem</dt><dd>${problem}</dd>`)}
<dt>Run shown</dt><dd>Seed ${cell.seed}: ${FAULTS[cell.fault]}${variant}</dd>
<dt>Replay</dt><dd><code>${replay}</code></dd>
</dl>
${run?.timeline ? timelineOf(run.timeline) : null}
</section>
`;
}

/** A cell that may lose records is never green, even if its runs happened to keep them all. */
function toneOf(cell: CellReport): Tone {
  if (cell.result === "violation") return "failed";
  if (cell.runs.some(hasLoss) || missingCountOf(cell) > 0) return "warning";
  return cell.guarantee === "keeps-all" ? "passed" : "possible";
}

function expectedLabel({ guarantee }: CellReport): string {
  return { "keeps-all": "Must keep all", "may-lose": "May lose", none: "No guarantee" }[guarantee];
}

function observedLabel(cell: CellReport): string {
  if (cell.result === "violation") return "Violation";
  const lostCount = cell.runs.reduce(
    (sum, { lostOffsets }) => sum + lostOffsets.length,
    missingCountOf(cell),
  );
  if (lostCount > 0) return `Lost ${formatCount(lostCount)}`;
  return cell.runs.some(hasLoss) ? "Not atomic" : "Kept all";
}

/** Returns the number of records that were sent with acks=0 and are not in the log. */
function missingCountOf({ runs }: CellReport): number {
  return runs.reduce((sum, { unacknowledged }) => sum + (unacknowledged?.missingCount ?? 0), 0);
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
