import type { NodeSummary, Quorum, QuorumMember } from "../../api/types.ts";
import { Badge, type Tone } from "../components/badge.tsx";
import { Card } from "../components/card.tsx";
import { Chart } from "../components/chart.tsx";
import { StartButtons } from "../components/node-buttons.tsx";
import { Page } from "../components/page.tsx";
import { PartitionTable } from "../components/partition-table.tsx";
import { NodeStatus, PROBLEM_KINDS, PROBLEMS } from "../components/status.tsx";
import { type Column, Table } from "../components/table.tsx";
import { Tile, Tiles } from "../components/tiles.tsx";
import { useChoice } from "../data/address.ts";
import { useCluster } from "../data/cluster.ts";
import { capitalize, formatCompact, formatNumber, formatTime, UNKNOWN } from "../text/format.ts";

const NODE_COLUMNS: readonly Column<NodeSummary>[] = [
  { title: "Node", cell: ({ id }) => <strong>{id}</strong> },
  { title: "Status", cell: (node) => <NodeStatus {...node} /> },
  { title: "Roles", isSecondary: true, cell: ({ roles }) => roles.join(", ") },
  {
    title: "Address",
    isSecondary: true,
    cell: ({ address, rack }) => `${address ?? UNKNOWN}${rack === null ? "" : ` (${rack})`}`,
  },
  { title: "Leaders", layout: "number", cell: (node) => <LeaderCount {...node} /> },
  { title: "Replicas", layout: "number", cell: ({ replicaCount }) => formatNumber(replicaCount) },
];

const QUORUM_COLUMNS: readonly Column<QuorumMember>[] = [
  { title: "Node", cell: ({ id }) => <strong>{id}</strong> },
  {
    title: "Role",
    cell: ({ role }) => (
      <Badge tone={role === "leader" ? "accent" : "neutral"}>{capitalize(role)}</Badge>
    ),
  },
  { title: "Log end", layout: "number", cell: ({ logEndOffset }) => formatNumber(logEndOffset) },
  { title: "Lag", layout: "number", cell: ({ lag }) => formatNumber(lag) },
  {
    title: "Last fetch",
    isSecondary: true,
    layout: "number",
    cell: ({ lastFetchMs }) => (lastFetchMs === null ? UNKNOWN : formatTime(lastFetchMs)),
  },
];

export function OverviewPage() {
  const { clusterId, nodes, quorum, throughput, problemCounts, ...counts } = useCluster();
  // Without a supervisor, nodes that the console cannot reach may still be running.
  const knowsNodes =
    !counts.isServerLost && (counts.hasControlApi || counts.connection.problem === null);
  const onlineCount = nodes.filter(({ isOnline }) => isOnline).length;
  const summary = [
    `Topics: ${formatNumber(counts.topicCount)}`,
    `Groups: ${formatNumber(counts.groupCount)}`,
    `Open transactions: ${formatNumber(counts.openTransactionCount)}`,
    `Cluster id: ${clusterId ?? UNKNOWN}`,
  ];
  return (
    <Page title="Overview" actions={<span class="muted small">{summary.join(" · ")}</span>}>
      <Tiles>
        <Tile label="Nodes online" tone={onlineCount < nodes.length ? "warning" : "neutral"}>
          {knowsNodes ? `${onlineCount} of ${nodes.length}` : "Unknown"}
        </Tile>
        <Tile label="Active controller" tone={quorum === null ? "warning" : "neutral"}>
          {quorum === null ? "Unknown" : `Node ${quorum.leaderId}`}
        </Tile>
        <CountTile label="Partitions" tone="neutral" count={counts.partitionCount} />
        {PROBLEM_KINDS.toReversed().map((kind) => (
          <CountTile key={kind} {...PROBLEMS[kind]} count={problemCounts?.[kind] ?? null} />
        ))}
      </Tiles>
      <Card
        title="Throughput"
        aside={
          <span class="muted">
            {formatCompact(counts.outage === null ? (throughput.values.at(-1) ?? null) : null)}{" "}
            records/s
          </span>
        }
      >
        <Chart label="Records per second" series={throughput} />
      </Card>
      <div class="columns">
        <Card title="Nodes" aside={counts.outage === null && <StartButtons nodes={nodes} />}>
          <Table
            label="Nodes"
            rows={nodes}
            columns={NODE_COLUMNS}
            keyOf={({ id }) => id}
            empty="No node is known yet."
          />
        </Card>
        <QuorumCard quorum={quorum} />
      </div>
      <ProblemsCard />
    </Page>
  );
}

function LeaderCount({ leaderCount }: NodeSummary) {
  return <>{useCluster().problemCounts === null ? UNKNOWN : formatNumber(leaderCount)}</>;
}

function CountTile({ label, tone, count }: { label: string; tone: Tone; count: number | null }) {
  if (count === null)
    return (
      <Tile label={label} tone="warning">
        Unknown
      </Tile>
    );
  return (
    <Tile label={label} tone={count > 0 ? tone : "neutral"}>
      {formatNumber(count)}
    </Tile>
  );
}

function QuorumCard({ quorum }: { quorum: Quorum | null }) {
  const summary =
    quorum && `Epoch ${quorum.leaderEpoch} · High watermark ${formatNumber(quorum.highWatermark)}`;
  return (
    <Card title="Controller quorum" aside={<span class="muted small">{summary}</span>}>
      <Table
        label="Controller quorum"
        rows={quorum?.members ?? []}
        columns={QUORUM_COLUMNS}
        keyOf={({ id }) => id}
        empty="There is no active controller, or the cluster does not describe its quorum."
      />
    </Card>
  );
}

function ProblemsCard() {
  const kinds = ["any", ...PROBLEM_KINDS.toReversed()] as const;
  const [problem, setProblem] = useChoice("problem", kinds);
  const buttons = kinds.map((kind) => (
    <button key={kind} aria-pressed={kind === problem} onClick={() => setProblem(kind)}>
      {kind === "any" ? "All" : PROBLEMS[kind].label}
    </button>
  ));
  const empty =
    problem === "any"
      ? "Every partition has a leader and a full ISR."
      : "No partition has this problem.";
  return (
    <Card title="Partitions with problems" aside={buttons}>
      <PartitionTable filter={{ problem }} empty={empty} />
    </Card>
  );
}
