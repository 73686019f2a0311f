// The small indicators that several pages share.
import type { ComponentChildren } from "preact";
import type { NodeState } from "../../../kit/control/api/types.ts";
import { roleOf } from "../../api/replica-role.ts";
import type {
  DroppedCounts,
  GroupSummary,
  NodeSummary,
  PartitionProblem,
  PartitionSummary,
  Rated,
} from "../../api/types.ts";
import { useCluster, useIsCurrent } from "../data/cluster.ts";
import { formatNumber } from "../text/format.ts";
import { Badge, type Tone } from "./badge.tsx";

export const PROBLEMS = {
  "under-replicated": { label: "Under-replicated", tone: "warning" },
  "under-min-isr": { label: "Under min ISR", tone: "error" },
  offline: { label: "Offline", tone: "error" },
} as const satisfies Record<PartitionProblem, { label: string; tone: Tone }>;

/** Most severe first. */
export const PROBLEM_KINDS = ["offline", "under-min-isr", "under-replicated"] as const;

const HEALTHY = { label: "Healthy", tone: "good" } as const;
const GROUP_TONES: Readonly<Record<string, Tone>> = {
  Stable: "good",
  Empty: "neutral",
  Dead: "neutral",
};

const NODE_STATES: Readonly<Record<NodeState, readonly [string, Tone]>> = {
  starting: ["Starting", "warning"],
  running: ["Running", "good"],
  paused: ["Paused", "warning"],
  stopped: ["Stopped", "error"],
  killed: ["Killed", "error"],
  "powered-off": ["Powered off", "error"],
  crashed: ["Crashed", "error"],
};

/** A badge that says "Unknown" unless the value that it stands for is current. */
export function StateBadge({
  of,
  tone,
  children,
}: {
  of: Rated<object>;
  tone: Tone;
  children: ComponentChildren;
}) {
  return useIsCurrent(of) ? <Badge tone={tone}>{children}</Badge> : <Badge>Unknown</Badge>;
}

/** A partition's most severe problem. */
export function PartitionStatus(partition: Rated<Pick<PartitionSummary, "problems">>) {
  const [problem] = partition.problems;
  const { label, tone } = problem === undefined ? HEALTHY : PROBLEMS[problem];
  return (
    <StateBadge of={partition} tone={tone}>
      {label}
    </StateBadge>
  );
}

export function NodeStateBadge({ state }: { state: NodeState }) {
  const { outage, isServerLost } = useCluster();
  if (isServerLost) return <Badge>Unknown</Badge>;
  const [label, tone] = NODE_STATES[state];
  const isWaiting = state === "starting" && outage?.isQuorumLost === true;
  return <Badge tone={tone}>{isWaiting ? "Waiting for the quorum" : label}</Badge>;
}

/** The state of a node's process if that explains its absence, or else whether it is online. */
export function NodeStatus({ state, isOnline }: Pick<NodeSummary, "state" | "isOnline">) {
  const { outage, isServerLost } = useCluster();
  if (state !== null && state !== "running") return <NodeStateBadge state={state} />;
  if (isServerLost) return <Badge>Unknown</Badge>;
  if (isOnline) return <Badge tone="good">Online</Badge>;
  // During an outage, a node may be fenced or silent only because of the others.
  if (outage !== null && state !== null) return <NodeStateBadge state={state} />;
  return <Badge tone="error">Offline</Badge>;
}

export function GroupState(group: Rated<Pick<GroupSummary, "state">>) {
  return (
    <StateBadge of={group} tone={GROUP_TONES[group.state] ?? "warning"}>
      {group.state}
    </StateBadge>
  );
}

/** A group's lag, with a badge if the true one may differ. */
export function Lag(group: Rated<GroupSummary>) {
  const isCurrent = useIsCurrent(group);
  if (isCurrent && group.isLagComplete) return <>{formatNumber(group.lag)}</>;
  const doubt = isCurrent ? "Incomplete" : "Last known";
  const willSkip = isCurrent && group.beyondEndCount > 0;
  return (
    <>
      {formatNumber(group.lag)}{" "}
      <Badge tone={willSkip ? "error" : "warning"}>{willSkip ? "Will skip records" : doubt}</Badge>
    </>
  );
}

/** One of a share group's numbers of dropped records, or "Unknown" unless it is current. */
export function Dropped({ of, cause }: { of: Rated<GroupSummary>; cause: keyof DroppedCounts }) {
  const count = useIsCurrent(of) ? of.dropped?.[cause] : undefined;
  return count === undefined ? <Badge>Unknown</Badge> : <>{formatNumber(count)}</>;
}

/** The note beside the counts of dropped records, which explains their scope. */
export function DroppedNote() {
  return (
    <p class="muted small">
      A share group drops a record that reaches the delivery limit without a written dead letter.
      Each node counts since its own start, so a restart lowers the count. It is unknown while a
      broker cannot be read, on Apache Kafka, and outside a test cluster.
    </p>
  );
}

/** One chip per replica: filled for the leader, tinted in the ISR, dashed outside it, and gray if unknown. */
export function Replicas(partition: Rated<Pick<PartitionSummary, "replicas" | "leader" | "isr">>) {
  const isCurrent = useIsCurrent(partition);
  return (
    <span class="row">
      {partition.replicas.map((id) => {
        const role = roleOf({ ...partition, isCurrent }, id);
        const label = `Node ${id}: ${role}`;
        return (
          <span key={id} class={`replica ${role}`} role="img" aria-label={label} title={label}>
            {id}
          </span>
        );
      })}
    </span>
  );
}
