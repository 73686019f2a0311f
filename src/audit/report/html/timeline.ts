import type { FaultEvent, PartitionChange, Timeline } from "../../checks/results/types.ts";
import type { Finding } from "../model/types.ts";
import { renderChart } from "./chart.ts";
import { type Content, type Markup, markup } from "../text/markup.ts";
import { countOf } from "../text/grammar.ts";
import { formatOffsets, formatSeconds, partitionName } from "../text/values.ts";

/** Each node has one row per partition, so a timeline shows only the most relevant ones. */
const MAX_PARTITIONS = 6;
const MAX_FINDING_ROWS = 8;
/** With narrower steps, the chart of a slow producer shows only jitter. */
const MAX_CHART_STEPS = 80;
/** The width of the shortest bar, as a percentage of the time axis. */
const MIN_BAR_PERCENT = 0.3;
/** The approximate width of one character of a bar's label. */
const CHARACTER_PERCENT = 0.75;

const LOSSES: ReadonlySet<Finding["kind"]> = new Set([
  "missing",
  "lost",
  "read-then-lost",
] as const);

/** The roles of a node in a partition. Each has the CSS class `bar-ROLE`. */
const ROLES = {
  leader: "Leader",
  unclean: "Leader by unclean election",
  "in-sync": "In the ISR",
  "out-of-sync": "Not in the ISR",
  offline: "No leader",
} as const;

type Role = keyof typeof ROLES;

type Period = Pick<Finding, "startMs" | "endMs">;

/** A horizontal position and size, as percentages of the time axis. */
interface Span {
  readonly x: number;
  readonly width: number;
}

/**
 * Renders the acks per second above a lane for each node, which shows its faults and its role in
 * each partition. The findings are marked above them.
 */
export function renderTimeline(timeline: Timeline, findings: readonly Finding[]): Markup {
  const histories = partitionHistories(timeline, findings);
  const shown = histories.slice(0, MAX_PARTITIONS);
  const unplaced = faultRows("Other faults", timeline, ({ nodeIds }) => nodeIds.length === 0);
  const lanes = [
    findingRows(timeline, findings),
    timeline.faults.some(({ nodeIds }) => nodeIds.length === 0) ? unplaced : [],
    ...timeline.nodeIds.map((nodeId) => [
      ...faultRows(`Node ${nodeId}`, timeline, ({ nodeIds }) => nodeIds.includes(nodeId)),
      ...shown.flatMap((changes) => roleRow(nodeId, changes, timeline) ?? []),
    ]),
  ];
  return markup`${acksChart(timeline, findings)}
${lanes.map((rows) => rows.length > 0 && markup`<div class="lane">${rows}</div>\n`)}
${renderKey(shown.flat())}
${
  histories.length > shown.length &&
  markup`<p class="muted">Showing ${shown.length} of ${countOf(histories.length, "partition")}: those with findings, then those with the most changes.</p>`
}`;
}

function acksChart(timeline: Timeline, findings: readonly Finding[]): Markup {
  const band = (kind: "fault" | "error", { startMs, endMs }: FaultEvent | Period) => ({
    kind,
    startMs: startMs - timeline.startMs,
    endMs: (endMs ?? timeline.endMs) - timeline.startMs,
  });
  const { acknowledged, bucketMs } = timeline;
  const merged = Math.max(Math.ceil(acknowledged.length / MAX_CHART_STEPS), 1);
  const counts = Array.from({ length: Math.ceil(acknowledged.length / merged) }, (_, step) => {
    const buckets = acknowledged.slice(step * merged, (step + 1) * merged);
    // The last step may have fewer buckets, which must not look like a drop in the rate.
    return (buckets.reduce((sum, count) => sum + count, 0) * merged) / buckets.length;
  });
  return renderChart({
    label: "Records acknowledged per second",
    durationMs: durationOf(timeline),
    bucketMs: bucketMs * merged,
    counts,
    bands: [
      ...timeline.faults.map((fault) => band("fault", fault)),
      ...findings
        .filter(({ kind }) => kind === "lost")
        .map((finding) => band("error", periodOf(finding))),
    ],
  });
}

/** The changes of each partition, the most relevant partition first. */
function partitionHistories(timeline: Timeline, findings: readonly Finding[]) {
  const affected = [...new Set(findings.map(partitionName))];
  const rankOf = ([first]: readonly [PartitionChange, ...PartitionChange[]]): number => {
    const index = affected.indexOf(partitionName(first));
    return index === -1 ? affected.length : index;
  };
  return [...Map.groupBy(timeline.partitionChanges, partitionName).values()].sort(
    (a, b) => rankOf(a) - rankOf(b) || b.length - a.length,
  );
}

/** A row for each kind of finding, and more rows where the labels would overlap. */
function findingRows(timeline: Timeline, findings: readonly Finding[]): Markup[] {
  return [...Map.groupBy(findings, ({ kind }) => kind)].flatMap(([kind, group]) => {
    const marks = group.map((finding) => findingMark(finding, timeline));
    return stack(marks)
      .slice(0, MAX_FINDING_ROWS)
      .map((bars, index) => tallRow(index === 0 ? kind : "", bars));
  });
}

/** A loss is drawn where it became final, at the last event of its trace. Its records may have been sent long before. */
function periodOf({ kind, trace, startMs, endMs }: Finding): Period {
  const last = trace.steps.at(-1);
  if (!LOSSES.has(kind) || last === undefined) return { startMs, endMs };
  return { startMs: last.timeMs, endMs: Math.max(last.timeMs, endMs) };
}

function findingMark(finding: Finding, timeline: Timeline): Span & { bar: Markup } {
  const { startMs, endMs } = periodOf(finding);
  const { x, width } = spanOf(timeline, startMs, endMs, MIN_BAR_PERCENT);
  const records =
    finding.offsets.length > 0
      ? `${finding.count === 1 ? "offset" : "offsets"} ${formatOffsets(finding.offsets, 2)}`
      : countOf(finding.count, "record");
  const label = finding.topic === null ? records : `${partitionName(finding)}: ${records}`;
  const labelWidth = (label.length + 2) * CHARACTER_PERCENT;
  // The label follows the bar, unless there is more space before it.
  const isBefore = x + width + labelWidth > 100 && x > 100 - x - width;
  const text = isBefore
    ? markup`<text class="offsets" x="${percent(x)}" dx="-5" y="13" text-anchor="end">${label}</text>`
    : markup`<text class="offsets" x="${percent(x + width)}" dx="5" y="13">${label}</text>`;
  return {
    x: isBefore ? x - labelWidth : x,
    width: width + labelWidth,
    bar: markup`<g class="${finding.severity}">${rectangle("finding", { x, width }, finding.message)}${text}</g>`,
  };
}

/** The rows of the selected faults, which are numbered from 1. There is always a row for the label. */
function faultRows(
  label: string,
  timeline: Timeline,
  isSelected: (fault: FaultEvent) => boolean,
): Markup[] {
  const marks = timeline.faults.flatMap((fault, index) => {
    if (!isSelected(fault)) return [];
    const number = `${index + 1}`;
    const name = `${index + 1}. ${fault.kind}`;
    const widthOf = (words: string): number => (words.length + 1.5) * CHARACTER_PERCENT;
    const span = spanOf(timeline, fault.startMs, fault.endMs, widthOf(number));
    const hasName = widthOf(name) <= span.width;
    const title = `${fault.description}, at ${formatSeconds(fault.startMs - timeline.startMs)}`;
    // The nested <svg> clips a name to the bar. A number stays whole, also on a narrow page.
    const bar = markup`<svg x="${percent(span.x)}" width="${percent(span.width)}" overflow="${hasName ? "hidden" : "visible"}">${rectangle("fault", { x: 0, width: 100 }, title)}<text x="3" y="13">${hasName ? name : number}</text></svg>`;
    return { bar, ...span };
  });
  const [first = [], ...others] = stack(marks);
  return [tallRow(label, first), ...others.map((bars) => tallRow("", bars))];
}

/** The node's role in a partition over time, or null if it never was an in-sync replica. */
function roleRow(
  nodeId: number,
  changes: readonly [PartitionChange, ...PartitionChange[]],
  timeline: Timeline,
): Markup | null {
  if (!changes.some(({ leader, isr }) => leader === nodeId || isr.includes(nodeId))) return null;
  const name = partitionName(changes[0]);
  const bars = changes.map((change, index) => {
    const role = roleOf(nodeId, change);
    const span = spanOf(timeline, change.timeMs, changes[index + 1]?.timeMs ?? null, 0);
    const title = `${name}: ${ROLES[role]} (leader epoch ${change.leaderEpoch}, ISR [${change.isr.join(", ")}])`;
    return rectangle(role, span, title);
  });
  return markup`<div class="row"><span>${name}</span><svg shape-rendering="crispEdges">${bars}</svg></div>`;
}

function roleOf(nodeId: number, { leader, isr, isUnclean }: PartitionChange): Role {
  if (leader === null) return "offline";
  if (leader === nodeId) return isUnclean ? "unclean" : "leader";
  return isr.includes(nodeId) ? "in-sync" : "out-of-sync";
}

function renderKey(changes: readonly PartitionChange[]): Markup {
  const hasUnclean = changes.some(({ isUnclean }) => isUnclean);
  const entries = Object.entries({ fault: "Fault", ...ROLES })
    .filter(([name]) => name !== "unclean" || hasUnclean)
    .map(
      ([name, text]) =>
        markup`<li><svg aria-hidden="true"><rect class="bar-${name}" width="14" height="10"/></svg>${text}</li>`,
    );
  return markup`<ul class="key">${entries}</ul>`;
}

/** Distributes bars over rows so that none overlap. */
function stack(marks: readonly (Span & { readonly bar: Markup })[]): Markup[][] {
  const rows: { end: number; readonly bars: Markup[] }[] = [];
  for (const { x, width, bar } of marks.toSorted((a, b) => a.x - b.x)) {
    const row = rows.find(({ end }) => end <= x) ?? { end: 0, bars: [] };
    if (row.bars.length === 0) rows.push(row);
    row.bars.push(bar);
    row.end = x + width;
  }
  return rows.map(({ bars }) => bars);
}

function tallRow(label: string, bars: Content): Markup {
  return markup`<div class="row tall"><span><b>${label}</b></span><svg>${bars}</svg></div>`;
}

function rectangle(kind: Role | "fault" | "finding", { x, width }: Span, title: string): Markup {
  return markup`<rect class="bar-${kind}" x="${percent(x)}" width="${percent(width)}" height="100%"><title>${title}</title></rect>`;
}

/** Places an interval on the time axis. An `endMs` of null means the end of the timeline. */
function spanOf(timeline: Timeline, startMs: number, endMs: number | null, minWidth: number): Span {
  const positionOf = (timeMs: number): number =>
    Math.min(Math.max((100 * (timeMs - timeline.startMs)) / durationOf(timeline), 0), 100);
  const x = Math.min(positionOf(startMs), 100 - minWidth);
  return { x, width: Math.max(positionOf(endMs ?? timeline.endMs) - x, minWidth) };
}

function durationOf({ startMs, endMs }: Timeline): number {
  return Math.max(endMs - startMs, 1);
}

function percent(value: number): string {
  return `${value.toFixed(2)}%`;
}
