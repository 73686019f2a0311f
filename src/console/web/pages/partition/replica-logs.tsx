import { useState } from "preact/hooks";
import type { ReplicaLog } from "../../../api/types.ts";
import { Badge } from "../../components/badge.tsx";
import { Card } from "../../components/card.tsx";
import { Checkbox } from "../../components/checkbox.tsx";
import { NodeButtons } from "../../components/node-buttons.tsx";
import { NodeStateBadge } from "../../components/status.tsx";
import { useCluster } from "../../data/cluster.ts";
import { formatNumber } from "../../text/format.ts";
import { axisOf, type Range, type SegmentKind } from "./exposure.ts";
import { LogBar } from "./log-bar.tsx";

const ROLES = {
  leader: <Badge tone="accent">Leader</Badge>,
  "in-sync": <Badge tone="good">In the ISR</Badge>,
  "out-of-sync": <Badge tone="warning">Not in the ISR</Badge>,
  unknown: <Badge>Role unknown</Badge>,
};

const KEY: Readonly<Record<SegmentKind, string>> = {
  committed: "Committed and fsynced",
  "committed-unsynced": "Committed, not fsynced",
  uncommitted: "Fsynced, not committed",
  "uncommitted-unsynced": "Neither committed nor fsynced",
};
const KEY_WITHOUT_FSYNC = { committed: "Committed", uncommitted: "Not committed" };

/** The logs of a partition's replicas, one below the other on a common axis. */
export function ReplicaLogs({ logs }: { logs: readonly ReplicaLog[] }) {
  const { hasControlApi } = useCluster();
  const [showsWholeLog, setShowsWholeLog] = useState(false);
  const axis = axisOf(
    logs.flatMap(({ offsets }) => offsets ?? []),
    showsWholeLog,
  );
  return (
    <Card
      title="Replica logs"
      aside={
        <Checkbox
          label="Show the whole log"
          isChecked={showsWholeLog}
          onChange={setShowsWholeLog}
        />
      }
    >
      <div class={hasControlApi ? "replica-logs has-buttons" : "replica-logs"}>
        <p class="log-axis small muted">
          <span>Offset {formatNumber(axis.start)}</span>
          <span>{formatNumber(axis.end)}</span>
        </p>
        {logs
          .toSorted((a, b) => a.nodeId - b.nodeId)
          .map((log) => (
            <Replica key={log.nodeId} log={log} axis={axis} />
          ))}
      </div>
      <ul class="key">
        {Object.entries(hasControlApi ? KEY : KEY_WITHOUT_FSYNC).map(([kind, text]) => (
          <li key={kind}>
            <span class={`segment ${kind}`} /> {text}
          </li>
        ))}
        <li>
          <span class="watermark" /> High watermark
        </li>
        {!hasControlApi && <li>The Kafka protocol does not reveal what is fsynced.</li>}
      </ul>
    </Card>
  );
}

function Replica({
  log: { nodeId, role, state, offsets },
  axis,
}: {
  log: ReplicaLog;
  axis: Range;
}) {
  return (
    <div class="replica-log" role="group" aria-label={`Node ${nodeId}`}>
      <div class="replica-name">
        <h3>Node {nodeId}</h3>
        {ROLES[role]}
      </div>
      {offsets === null ? (
        <p class="log-bar unknown small muted">
          {state !== null && state !== "running" && <NodeStateBadge state={state} />}
          The node does not report its log.
        </p>
      ) : (
        <LogBar offsets={offsets} axis={axis} />
      )}
      {state !== null && (
        <div class="row">
          <NodeButtons
            subject={`node ${nodeId}`}
            nodes={[{ id: nodeId, state }]}
            only={["Kill", "Power off", state === "paused" ? "Resume" : "Start"]}
          />
        </div>
      )}
    </div>
  );
}
