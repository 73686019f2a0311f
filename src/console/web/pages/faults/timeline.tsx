import type { RecordedFault } from "../../../../timeline/source.ts";
import type { Timeline } from "../../../api/types.ts";
import { Badge, type Tone } from "../../components/badge.tsx";
import { Card } from "../../components/card.tsx";
import { Loaded } from "../../components/loaded.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { useCluster } from "../../data/cluster.ts";
import { useQuery } from "../../data/use-poll.ts";
import { formatDuration, formatTime } from "../../text/format.ts";

/** An injected fault or an observed change. */
interface Entry {
  readonly key: string;
  readonly timeMs: number;
  readonly kind: string;
  readonly tone: Tone;
  readonly description: string;
  readonly duration: string;
}

/** The lanes span the shortest of these that includes the first fault, or else the longest. */
const SPANS_MS = [60_000, 120_000, 300_000] as const;
const MAX_SPAN_MS = 900_000;

const COLUMNS: readonly Column<Entry>[] = [
  { title: "Time", cell: ({ timeMs }) => <span class="muted">{formatTime(timeMs)}</span> },
  { title: "Kind", isSecondary: true, cell: ({ kind, tone }) => <Badge tone={tone}>{kind}</Badge> },
  { title: "Event", layout: "prose", cell: ({ description }) => description },
  { title: "Duration", isSecondary: true, layout: "number", cell: ({ duration }) => duration },
];

/** The injected faults on a lane for each node, above the list of faults and their effects. */
export function TimelineCard() {
  const timeline = useQuery("timeline", {});
  return (
    <Card title="Timeline">
      <Loaded from={timeline}>
        {(data) => (
          <>
            <Lanes {...data} />
            <Table
              label="Events"
              rows={entriesOf(data)}
              columns={COLUMNS}
              keyOf={({ key }) => key}
              pageSize={8}
              empty="Nothing has happened yet."
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Lanes({ nowMs, faults }: Timeline) {
  const { nodes } = useCluster();
  const ageMs = nowMs - (faults[0]?.startMs ?? nowMs);
  const spanMs = SPANS_MS.find((each) => each >= ageMs) ?? MAX_SPAN_MS;
  const percentOf = (timeMs: number): number =>
    Math.max(100 - (100 * (nowMs - timeMs)) / spanMs, 0);
  const bar = ({ kind, description, startMs, endMs }: RecordedFault) => (
    <span
      key={`${startMs} ${description}`}
      title={`${description} at ${formatTime(startMs)}`}
      style={{
        right: `${100 - percentOf(endMs ?? nowMs)}%`,
        width: `${percentOf(endMs ?? nowMs) - percentOf(startMs)}%`,
      }}
    >
      {kind}
    </span>
  );
  const visible = faults.filter(({ endMs }) => (endMs ?? nowMs) > nowMs - spanMs);
  return (
    // The table below has the same information.
    <div class="lanes" aria-hidden="true">
      {nodes.map(({ id }) => (
        <div key={id} class="lane">
          <b>Node {id}</b>
          {tracksOf(
            visible.filter(({ nodeIds }) => nodeIds.length === 0 || nodeIds.includes(id)),
          ).map((track, index) => (
            <div key={index}>{track.map(bar)}</div>
          ))}
        </div>
      ))}
      <p class="lane-axis small muted">
        <span>{formatDuration(spanMs)} ago</span>
        <span>now</span>
      </p>
    </div>
  );
}

/** Distributes faults, oldest first, over tracks so that none hides another. There is always one track. */
function tracksOf(faults: readonly RecordedFault[]): RecordedFault[][] {
  const tracks: RecordedFault[][] = [[]];
  for (const fault of faults) {
    const free = tracks.find((track) =>
      track.every(({ endMs }) => endMs !== null && endMs <= fault.startMs),
    );
    if (free === undefined) tracks.push([fault]);
    else free.push(fault);
  }
  return tracks;
}

/** Newest first. */
function entriesOf({ faults, events }: Timeline): Entry[] {
  const injected = faults.map(({ kind, description, scenario, startMs, endMs }): Entry => ({
    key: `${startMs} ${description}`,
    timeMs: startMs,
    kind,
    tone: "error",
    description: scenario === null ? description : `${description} (scenario ${scenario})`,
    duration: endMs === null ? "In force" : formatDuration(endMs - startMs),
  }));
  const observed = events.map(({ id, timeMs, kind, severity, description }): Entry => ({
    key: String(id),
    timeMs,
    kind,
    tone: severity === "warning" ? "warning" : "neutral",
    description,
    duration: "",
  }));
  return [...injected, ...observed].sort((a, b) => a.timeMs - b.timeMs).reverse();
}
