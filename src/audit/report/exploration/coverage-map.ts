// The coverage map: a row for each subject, and a cell for each of its outcomes.
import { card, type Content, type Markup, markup, prose, section } from "../text/markup.ts";
import { countIn, formatStates, STATE_NAMES } from "./text.ts";
import { type FaultPoint, POINT_STATES, type PointState } from "../model/exploration.ts";

/** Each state has a symbol and a border of its own, so that the map can be read without color. */
const STATES: Readonly<Record<PointState, { readonly symbol: string; readonly meaning: string }>> =
  {
    survived: { symbol: "✓", meaning: "the fault did no harm" },
    failed: { symbol: "✕", meaning: "links to its failure" },
    known: { symbol: "!", meaning: "its harm is known" },
    inconclusive: { symbol: "?", meaning: "harm is not ruled out" },
    "not-reached": { symbol: "–", meaning: "the request was not sent" },
    untried: { symbol: "·", meaning: "the exploration ended first" },
  };

export const COVERAGE_STYLES = `
.legend { display: flex; flex-wrap: wrap; gap: 4px 18px; margin: 8px 0 12px; padding: 0; color: var(--muted); font-size: 12px; list-style: none; }
.subject { display: grid; grid-template-columns: 230px minmax(0, 1fr) 48px; gap: 4px 12px; align-items: baseline; padding: 7px 0; border-top: 1px solid var(--border); font-size: 14px; }
.subject .name { margin: 0 0 0 16px; color: var(--text); font-weight: 600; list-style-position: outside; }
.subject .name:hover { color: var(--accent); }
.subject details:not([open]) ~ table { display: none; }
.subject .number { text-align: right; }
.subject table { grid-column: 1 / -1; margin: 4px 0; font-size: 13px; }
.subject td:first-child { width: 300px; padding-left: 16px; }
.subject td:nth-child(2) { width: 110px; }
.cells { display: flex; flex-wrap: wrap; gap: 4px; }
.cell { display: inline-block; padding: 0 7px; border: 1px solid transparent; border-radius: 4px; color: var(--muted); font-size: 12px; line-height: 20px; text-decoration: none; }
.is-survived { background: var(--good-background); color: var(--good); }
.is-failed { background: var(--error); color: var(--surface); font-weight: 700; }
.is-known { background: var(--warning-background); color: var(--warning); }
.is-inconclusive { border-color: var(--warning); background: var(--warning-background); color: var(--warning); font-weight: 700; }
.is-not-reached { background: var(--grid); }
.is-untried { border: 1px dashed var(--muted); }
a.cell:hover { text-decoration: underline; }
.pairs .subject { grid-template-columns: minmax(0, 1fr) minmax(0, 1fr) 48px; padding: 3px 0; font-size: 13px; }
.pairs .name { font-weight: 400; }
.pairs .cells { gap: 2px; }
.pairs .cells .cell { width: 18px; padding: 0; line-height: 16px; text-align: center; }
.pairs { margin-top: 10px; }
@media (max-width: 640px) {
  .subject, .pairs .subject { grid-template-columns: minmax(0, 1fr); }
  .subject .number { display: none; }
  .subject td:first-child, .subject td:nth-child(2) { width: 25%; padding-left: 0; }
}
`;

/** Renders the map of the single faults, and the more compact one of the pairs. */
export function renderCoverage(points: readonly FaultPoint[]): Content {
  const singles = points.filter(({ faultCount }) => faultCount === 1);
  const pairs = points.filter(({ faultCount }) => faultCount === 2);
  const legend = POINT_STATES.map(
    (state) =>
      markup`<li><span class="cell is-${state}">${STATES[state].symbol} ${STATE_NAMES[state]}</span> ${STATES[state].meaning}</li>`,
  );
  const singleMap = markup`<p>Each request of the application, with each outcome that Kafka can give it: ${formatStates(singles)}. Open a row for descriptions and sources. The number on the right is the share that the application survived.</p>
<ul class="legend">${legend}</ul>
${renderRows(singles)}`;
  const pairMap = markup`<p>A second fault during the recovery from the first: ${formatStates(pairs)}. Open a row to see its outcomes.</p>
<div class="pairs">${renderRows(pairs)}</div>`;
  return [
    singles.length > 0 && section("Coverage map", [card(singleMap)]),
    pairs.length > 0 && section("Pairs of faults", [card(pairMap)]),
  ];
}

/** A `summary` must not contain links, so the cells follow the `details`, whose state shows the table through CSS. */
function renderRows(points: readonly FaultPoint[]): Markup[] {
  return Array.from(
    Map.groupBy(points, ({ subject }) => subject),
    ([
      subject,
      row,
    ]) => markup`<div class="subject"><details><summary class="name">${subject}</summary></details>
<span class="cells">${row.map((point) => renderCell(point, point.faultCount === 1))}</span>
<span class="muted number" title="${formatStates(row)}">${countIn(row, "survived")}/${row.length}</span>
<table><tbody>${row.map(renderDetails)}</tbody></table></div>
`,
  );
}

function renderCell(point: FaultPoint, hasName: boolean): Markup {
  const { outcome, state, failure, description } = point;
  const title = `${outcome}: ${STATE_NAMES[state]}. ${description}`;
  const text = `${STATES[state].symbol}${hasName ? ` ${outcome}` : ""}`;
  return failure === null
    ? markup`<span class="cell is-${state}" title="${title}">${text}</span>`
    : markup`<a class="cell is-${state}" title="${title}" href="#failure-${failure}">${text}</a>`;
}

function renderDetails(point: FaultPoint): Markup {
  const { state, failure, description, source, note } = point;
  return markup`<tr><td>${renderCell(point, true)}</td>
<td>${failure === null ? STATE_NAMES[state] : markup`<a href="#failure-${failure}">failure ${failure}</a>`}</td>
<td>${prose(description)}${note !== null && markup` <strong>${prose(note)}</strong>`}${source !== null && markup`<br><span class="muted">Source: ${source}</span>`}</td></tr>`;
}
