// Draws one run of a matrix cell. It is plain SVG, because a page has hundreds of these.
import { type LeaderChange, type Timeline, TIMELINE_STEP_MS } from "../matrix/results.ts";
import { type Content, type Markup, markup } from "../../audit/report/text/markup.ts";

/** The brokers of every run. Broker 1 is the first leader. */
const BROKER_IDS = [1, 2, 3];
/** The time shown before the first acknowledgement and after the last event. */
const MARGIN_MS = 200;
const MAX_TICKS = 12;

const ROLES = {
  leader: "Leader",
  "in-sync": "In sync",
  "out-of-sync": "Out of sync or down",
} as const;

/** Renders the fault, the acknowledgements with the lost ones marked, and each broker's role. */
export function timelineOf({ faultEndMs, acks, leaders }: Timeline): Markup {
  const startMs = Math.min(0, acks[0]?.ms ?? 0) - MARGIN_MS;
  const endMs = Math.max(faultEndMs, acks.at(-1)?.ms ?? 0, leaders.at(-1)?.ms ?? 0) + MARGIN_MS;
  const percentAt = (ms: number): number =>
    (100 * (Math.max(ms, startMs) - startMs)) / (endMs - startMs);
  const bar = (name: string, fromMs: number, toMs: number, height = 100): Markup => {
    const x = percentAt(fromMs);
    const width = percentAt(toMs) - percentAt(fromMs);
    return markup`<rect class="bar-${name}" x="${x.toFixed(1)}%" width="${width.toFixed(2)}%" y="${100 - height}%" height="${height}%"/>`;
  };
  const maxCount = Math.max(...acks.map(({ count }) => count));
  const ackBars = acks.map(({ ms, count, lost }) => {
    const step = (name: string, value: number): Markup =>
      bar(name, ms, ms + TIMELINE_STEP_MS, Math.ceil((100 * value) / maxCount));
    return [count > lost && step("kept", count), lost > 0 && step("lost", lost)];
  });
  const roleBars = (id: number): Content =>
    leaders.map((change, index) =>
      bar(roleOf(id, change), change.ms, leaders[index + 1]?.ms ?? endMs),
    );
  const ticks = ticksBetween(startMs, endMs).map(
    (ms) => markup`<text x="${percentAt(ms).toFixed(1)}%" y="12">${ms / 1000} s</text>`,
  );
  return markup`<div class="timeline">
${lane("Fault", "", bar("fault", 0, Math.max(faultEndMs, TIMELINE_STEP_MS)))}
${lane(`Acks per ${TIMELINE_STEP_MS} ms`, "acks", ackBars)}
${BROKER_IDS.map((id) => lane(`Broker ${id}`, "", roleBars(id)))}
${lane("Since the fault", "tall axis", ticks)}
<ul class="key">${Object.entries({ kept: "Acknowledged and kept", lost: "Acknowledged and lost", ...ROLES }).map(keyOf)}</ul>
</div>`;
}

function lane(label: string, className: string, content: Content): Markup {
  return markup`<div class="row ${className}"><span>${label}</span><svg aria-hidden="true">${content}</svg></div>`;
}

function keyOf([name, label]: readonly [string, string]): Markup {
  return markup`<li><svg aria-hidden="true"><rect class="bar-${name}" width="14" height="10"/></svg>${label}</li>`;
}

function roleOf(id: number, { leader, isr }: LeaderChange): keyof typeof ROLES {
  if (leader === id) return "leader";
  return leader !== null && isr.includes(id) ? "in-sync" : "out-of-sync";
}

/** Returns evenly spaced whole seconds, including 0. */
function ticksBetween(startMs: number, endMs: number): number[] {
  const stepMs = 1000 * Math.ceil((endMs - startMs) / 1000 / MAX_TICKS);
  const first = Math.ceil(startMs / stepMs);
  const last = Math.floor(endMs / stepMs);
  return Array.from({ length: last - first + 1 }, (_, index) => (first + index) * stepMs);
}
