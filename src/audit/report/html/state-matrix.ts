// The table of states by faults in the HTML report of a run. An exploration has its coverage map instead.
import type { StepResult } from "../../checks/verdict/steps.ts";
import { COMBINATIONS, partsOf, STATE_NAMES } from "../../../faults/combinations/table.ts";
import { card, type Content, type Markup, markup, section } from "../text/markup.ts";
import type { Report } from "../model/reporter.ts";
import { labelOfResult, titleOfStep } from "../summary/steps.ts";
import type { ShownGroup } from "../summary/verdict.ts";

/** The CSS class of each result. The classes are the coverage map's. */
const STYLES: Readonly<Record<StepResult, string>> = {
  passed: "is-survived",
  failed: "is-failed",
  known: "is-known",
  undecided: "is-inconclusive",
  missed: "is-inconclusive",
  skipped: "is-not-reached",
};

export const MATRIX_STYLES = `
.matrix { overflow-x: auto; }
.matrix :is(th, td) { padding: 2px 8px 2px 0; white-space: nowrap; }
.matrix tbody th { border-top: 1px solid var(--border); color: var(--text); font-weight: 400; }
.matrix tbody th[scope="rowgroup"] { padding-top: 14px; color: var(--muted); font-weight: 600; }
.matrix .cell { display: block; width: fit-content; }
.matrix small { display: block; min-width: 150px; color: var(--muted); white-space: normal; }
.matrix .cell + .cell { margin-top: 2px; }
.matrix thead th:not(:first-child) { padding-left: 8px; }
`;

/** The position in the table of the steps with one name. */
interface Cell {
  readonly name: string;
  readonly row: string;
  readonly state: string;
  /** Whether the row is a fault that combines with states. The other rows are listed below those. */
  readonly isCombination: boolean;
}

/**
 * Shows the result that the checks have given each step. `groups` are the findings in the order of the page. A report
 * without steps has no table.
 */
export function renderStateMatrix(report: Report, groups: readonly ShownGroup[]): Content {
  const { steps = [], earlyEnd, exploration, verdict } = report;
  const unplayed = earlyEnd?.unplayedSteps ?? [];
  if (steps.length + unplayed.length === 0 || exploration !== undefined) return false;
  const all = [...steps, ...unplayed.map((name) => ({ name, result: null }))];
  const stepsByName = Map.groupBy(all, ({ name }) => name);
  const cells = Array.from(stepsByName.keys(), (name) => cellOf(name, report));
  const states = STATE_NAMES.filter((state) => cells.some((cell) => cell.state === state));
  const renderCell = (cell: Cell | undefined): Markup =>
    cell === undefined
      ? markup`<td></td>`
      : markup`<td>${renderResults(cell.name, stepsByName.get(cell.name) ?? [], groups)}<small>${cell.row === cell.name ? titleOfStep(cell.name) : renderStepName(cell.name)}</small></td>`;
  const renderRows = (shown: readonly Cell[]): Markup[] =>
    Array.from(
      Map.groupBy(shown, ({ row }) => row),
      ([row, inRow]) =>
        markup`<tr><th scope="row">${row}</th>${states.map((state) => renderCell(inRow.find((cell) => cell.state === state)))}</tr>\n`,
    );
  const combinations = cells.filter(({ isCombination }) => isCombination);
  const others = cells.filter(({ isCombination }) => !isCombination);
  const divider =
    combinations.length > 0 &&
    others.length > 0 &&
    markup`<tr><th scope="rowgroup" colspan="${states.length + 1}">Other steps</th></tr>`;
  return section("States and faults", [
    card(markup`<p class="muted">Each planned fault, by the state of the application.${verdict === "failed" && " One failure can hide another, so run again after a fix."}</p>
<div class="matrix" role="region" aria-label="States and faults" tabindex="0"><table>
<thead><tr><th scope="col">Fault</th>${states.map((state) => markup`<th scope="col">${state}</th>`)}</tr></thead>
<tbody>${renderRows(combinations)}</tbody>
<tbody>${divider}${renderRows(others)}</tbody>
</table></div>`),
  ]);
}

/** Names a step as the terminal does: by what it does, and by its name for `--faults`. */
export function renderStepName(name: string): Markup {
  const title = titleOfStep(name);
  return markup`${title !== name && `${title} `}<code>${name}</code>`;
}

/** A named sequence and a plan's single fault count as steady. */
function cellOf(name: string, report: Report): Cell {
  const combination = COMBINATIONS.get(name);
  if (combination === undefined || isSingleFault(name, report))
    return { name, row: name, state: "steady", isCombination: false };
  const { state, fault } = partsOf(combination);
  return combination.isForSchemaRegistry
    ? { name, row: name, state, isCombination: false }
    : { name, row: fault, state, isCombination: true };
}

/** A plan's single fault may have the name of a step, such as `application-crash`, and does not bring about its state. */
function isSingleFault(name: string, { timeline: { faults } }: Report): boolean {
  return (
    faults.some(({ kind, scenario }) => kind === name && scenario === null) &&
    !faults.some(({ scenario }) => scenario === name)
  );
}

/** A step that was played several times shows each of its results, with a count. A failure links to its finding. Null is not played. */
function renderResults(
  name: string,
  plays: readonly { readonly result: StepResult | null }[],
  groups: readonly ShownGroup[],
): Content {
  const index = groups.findIndex(
    ({ severity, steps }) => severity === "error" && steps.includes(name),
  );
  return Array.from(
    Map.groupBy(plays, ({ result }) => result),
    ([result, { length }]) => {
      const times = length > 1 ? ` ×${length}` : "";
      if (result === null)
        return markup`<span class="cell" title="${name}">not played${times}</span>`;
      const text = labelOfResult(result) + times;
      return result === "failed" && index >= 0
        ? markup`<a class="cell ${STYLES[result]}" title="${name}" href="#finding-${index + 1}">${text}</a>`
        : markup`<span class="cell ${STYLES[result]}" title="${name}">${text}</span>`;
    },
  );
}
