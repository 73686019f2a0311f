// The table of states by faults in the HTML report of a run. An exploration has its coverage map instead.
import {
  COMBINATIONS,
  FAULT_NAMES,
  partsOf,
  reportedNameOf,
  STATE_NAMES,
} from "../faults/combinations/table.ts";
import { card, type Content, type Markup, markup, section } from "./markup.ts";
import type { Report } from "./reporter.ts";
import type { Finding } from "./types.ts";
import { knownIn, errorsIn, type ShownGroup } from "./verdict.ts";

/** Each outcome is a symbol and a word, so that the table can be read without color. The classes are the coverage map's. */
const OUTCOMES = {
  survived: {
    text: "✓ survived",
    style: "is-survived",
    meaning: "it hit, and no finding names it",
  },
  failed: { text: "✕ failed", style: "is-failed", meaning: "links to its finding" },
  known: { text: "! known", style: "is-known", meaning: "its finding is known" },
  unclear: {
    text: "? unclear",
    style: "is-inconclusive",
    meaning: "it was played, but the run is inconclusive, or has a failure that names no step",
  },
  "not-played": {
    text: "– not played",
    style: "is-not-played",
    meaning: "it was not chosen, or met nothing to aim at",
  },
} as const;

export const MATRIX_STYLES = `
.matrix { overflow-x: auto; }
.matrix :is(th, td) { padding: 2px 8px 2px 0; white-space: nowrap; }
.matrix tbody th { border-top: 1px solid var(--border); color: var(--text); font-weight: 400; }
.matrix tbody th[scope="rowgroup"] { padding-top: 14px; color: var(--muted); font-weight: 600; }
.matrix thead th:not(:first-child) { padding-left: 8px; }
`;

/** A row of the table: its heading, and the name of its step in each state in which it has one. */
interface Row {
  readonly heading: string;
  readonly steps: ReadonlyMap<string, string>;
}

/** `groups` are the findings in the order of the page. A report without a planned step has no table. */
export function renderStateMatrix(report: Report, groups: readonly ShownGroup[]): Content {
  const { run, coverage, exploration } = report;
  if (run === undefined || coverage === undefined || exploration !== undefined) return false;
  const { hit, missed, untested, skipped } = coverage;
  const names = [...new Set([...hit, ...missed, ...untested, ...skipped, ...run.faults])];
  if (names.length === 0) return false;
  const isInGrid = (name: string): boolean =>
    COMBINATIONS.has(name) &&
    !COMBINATIONS.get(name)?.isForSchemaRegistry &&
    !isSingleFault(name, report);
  const others = names.filter((name) => !isInGrid(name));
  const cellOf = (name: string | undefined, isOwn: boolean): Markup =>
    markup`<td>${name !== undefined && renderCell(name, isOwn ? outcomeOf(name, report) : "not-played", groups)}</td>`;
  const renderRow = ({ heading, steps }: Row, isOwn: (name: string) => boolean): Markup =>
    markup`<tr><th scope="row">${heading}</th>${STATE_NAMES.map((state) => cellOf(steps.get(state), isOwn(steps.get(state) ?? "")))}</tr>\n`;
  const legend = Object.values(OUTCOMES).map(
    ({ text, style, meaning }) =>
      markup`<li><span class="cell ${style}">${text}</span> ${meaning}</li>`,
  );
  return section("States and faults", [
    card(markup`<p>Each fault in each state of the application. A blank cell is a combination that does not exist.${report.verdict === "failed" && " One failure can hide another, so run again after a fix."}</p>
<ul class="legend">${legend}</ul>
<div class="matrix" role="region" aria-label="States and faults" tabindex="0"><table>
<thead><tr><th scope="col">Fault</th>${STATE_NAMES.map((state) => markup`<th scope="col">${state}</th>`)}</tr></thead>
<tbody>${FAULT_NAMES.map((fault) => renderRow(rowOfFault(fault), isInGrid))}</tbody>
${others.length > 0 && markup`<tbody><tr><th scope="rowgroup" colspan="${STATE_NAMES.length + 1}">Other steps</th></tr>${others.map((name) => renderRow(rowOfOther(name), () => true))}</tbody>`}
</table></div>`),
  ]);
}

function rowOfFault(fault: string): Row {
  const steps = STATE_NAMES.map((state) => [state, reportedNameOf(`${state}/${fault}`)] as const);
  return { heading: fault, steps: new Map(steps.filter(([, name]) => COMBINATIONS.has(name))) };
}

/** A named sequence and a plan's single fault count as steady. */
function rowOfOther(name: string): Row {
  const combination = COMBINATIONS.get(name);
  const state = combination?.isForSchemaRegistry ? partsOf(combination).state : "steady";
  return { heading: name, steps: new Map([[state, name]]) };
}

/** A plan's single fault may have the name of a step, such as `application-crash`, and does not bring about its state. */
function isSingleFault(name: string, { timeline: { faults } }: Report): boolean {
  return (
    faults.some(({ kind, scenario }) => kind === name && scenario === null) &&
    !faults.some(({ scenario }) => scenario === name)
  );
}

/** Only the part that has played a step decides its outcome, since each part has its own cluster and application. */
function outcomeOf(name: string, report: Report): keyof typeof OUTCOMES {
  const part = report.parts?.find(({ hit }) => hit.includes(name));
  const errors = part?.findings ?? errorsIn(report);
  if (errors.some((error) => blames(error, name))) return "failed";
  const known = knownIn(report);
  if (known.some(({ fault }) => fault?.scenario === name)) return "known";
  if (report.coverage?.hit.includes(name) !== true) return "not-played";
  // A finding names a step through its fault. A step that only changes the input has none, so no finding can name it.
  const canBeBlamed = report.timeline.faults.some(({ scenario }) => scenario === name);
  const mayHaveHarmed = [...errors, ...known].some(({ fault }) => !canBeBlamed || !fault?.scenario);
  const isInDoubt = part?.verdict !== "passed" && hasDoubtAbout(name, report);
  return mayHaveHarmed || isInDoubt ? "unclear" : "survived";
}

/** That another step has missed says nothing about this one. */
function hasDoubtAbout(name: string, { coverage, doubts }: Report): boolean {
  return (
    coverage?.missed.includes(name) === true || doubts.some(({ code }) => code !== "fault-missed")
  );
}

function blames({ severity, fault }: Finding, name: string): boolean {
  return severity === "error" && fault?.scenario === name;
}

function renderCell(
  name: string,
  outcome: keyof typeof OUTCOMES,
  groups: readonly ShownGroup[],
): Markup {
  const { text, style } = OUTCOMES[outcome];
  if (outcome !== "failed")
    return markup`<span class="cell ${style}" title="${name}">${text}</span>`;
  const index = groups.findIndex(({ findings }) => findings.some((each) => blames(each, name)));
  return markup`<a class="cell ${style}" title="${name}" href="#finding-${index + 1}">${text}</a>`;
}
