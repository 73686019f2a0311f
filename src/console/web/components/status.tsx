// The small indicators that several pages share.
import type { NodeState } from "../../../harness/control/api/types.ts";
import type { NodeSummary, PartitionProblem, PartitionSummary } from "../../api/types.ts";
import { useCluster, useIsHealthKnown } from "../data/cluster.ts";
import { Badge, type Tone } from "./badge.tsx";

export const PROBLEMS = {
  "under-replicated": { label: "Under-replicated", tone: "warning" },
  "under-min-isr": { label: "Under min ISR", tone: "error" },
  offline: { label: "Offline", tone: "error" },
} as const satisfies Record<PartitionProblem, { label: string; tone: Tone }>;

/** Most severe first. */
export const PROBLEM_KINDS = ["offline", "under-min-isr", "under-replicated"] as const;

const NODE_STATES: Readonly<Record<NodeState, readonly [string, Tone]>> = {
  starting: ["Starting", "warning"],
  running: ["Running", "good"],
  paused: ["Paused", "warning"],
  stopped: ["Stopped", "error"],
  killed: ["Killed", "error"],
  "powered-off": ["Powered off", "error"],
  crashed: ["Crashed", "error"],
};

/** A partition's most severe problem. */
export function PartitionStatus({ problems: [problem] }: Pick<PartitionSummary, "problems">) {
  if (!useIsHealthKnown()) return <Badge>Unknown</Badge>;
  if (problem === undefined) return <Badge tone="good">Healthy</Badge>;
  return <Badge tone={PROBLEMS[problem].tone}>{PROBLEMS[problem].label}</Badge>;
}

export function NodeStateBadge({ state }: { state: NodeState }) {
  const [label, tone] = NODE_STATES[state];
  return <Badge tone={tone}>{label}</Badge>;
}

/** The state of a node's process if that explains its absence, or else whether it is online. */
export function NodeStatus({ state, isOnline }: Pick<NodeSummary, "state" | "isOnline">) {
  if (state !== null && state !== "running") return <NodeStateBadge state={state} />;
  return isOnline ? <Badge tone="good">Online</Badge> : <Badge tone="error">Offline</Badge>;
}

export function GroupState({ state }: { state: string }) {
  if (useCluster().isDisconnected) return <Badge>Unknown</Badge>;
  if (state === "Stable") return <Badge tone="good">{state}</Badge>;
  return (
    <Badge tone={state === "Empty" || state === "Dead" ? "neutral" : "warning"}>{state}</Badge>
  );
}

/** One chip per replica: filled for the leader, tinted in the ISR, and dashed outside it. */
export function Replicas({
  replicas,
  leader,
  isr,
}: Pick<PartitionSummary, "replicas" | "leader" | "isr">) {
  return (
    <span class="row">
      {replicas.map((id) => {
        const follower = isr.includes(id) ? "in-sync" : "out-of-sync";
        const role = id === leader ? "leader" : follower;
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
