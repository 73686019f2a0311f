import { countOf, formatList } from "../../../audit/report/text/grammar.ts";
import { partitionName } from "../../../audit/report/text/values.ts";
import { printable } from "../../../audit/report/text/printable.ts";
import type { GroupDetails, GroupMember, PartitionLag, Rated } from "../../api/types.ts";
import { Card } from "../components/card.tsx";
import { Chart } from "../components/chart.tsx";
import { Loaded } from "../components/loaded.tsx";
import { Notice } from "../components/notice.tsx";
import { Page } from "../components/page.tsx";
import { PARTITION_COLUMN } from "../components/partition-table.tsx";
import { Dropped, DroppedNote, GroupState, Lag } from "../components/status.tsx";
import { type Column, ListTable, Table } from "../components/table.tsx";
import { Tile, Tiles } from "../components/tiles.tsx";
import { useIsCurrent } from "../data/cluster.ts";
import { useList } from "../data/use-list.ts";
import { useQuery } from "../data/use-poll.ts";
import { formatNumber, formatPartitions, UNKNOWN } from "../text/format.ts";
import { linkTo } from "../text/links.ts";

const CLIENT_COLUMNS: readonly Column<GroupMember>[] = [
  { title: "Client id", layout: "prose", cell: ({ clientId }) => printable(clientId) },
  { title: "Host", isSecondary: true, cell: ({ clientHost }) => clientHost },
  { title: "Assignment", layout: "prose", cell: ({ assignment }) => formatPartitions(assignment) },
];

const EPOCH_COLUMN: Column<GroupMember> = {
  title: "Epoch",
  layout: "number",
  cell: ({ memberEpoch }) => formatNumber(memberEpoch),
};

/** A member's progress towards its target assignment, in a KIP-848 group. */
const RECONCILIATION_COLUMNS: readonly Column<GroupMember>[] = [
  {
    title: "Target assignment",
    layout: "prose",
    cell: ({ targetAssignment }) => formatPartitions(targetAssignment ?? []),
  },
  EPOCH_COLUMN,
  { title: "Protocol", isSecondary: true, cell: ({ protocol }) => protocol ?? UNKNOWN },
];

const INSTANCE_ID_COLUMN: Column<GroupMember> = {
  title: "Instance id",
  isSecondary: true,
  layout: "prose",
  cell: ({ instanceId }) => printable(instanceId ?? UNKNOWN),
};

const MEMBER_ID_COLUMN: Column<GroupMember> = {
  title: "Member id",
  isSecondary: true,
  layout: "prose",
  cell: ({ memberId }) => <code>{printable(memberId)}</code>,
};

/** A share group has no static members and no reconciliation. */
function memberColumnsOf({ type, epochs }: GroupDetails): Column<GroupMember>[] {
  if (type === "share") return [...CLIENT_COLUMNS, EPOCH_COLUMN, MEMBER_ID_COLUMN];
  const reconciliation = epochs === null ? [] : RECONCILIATION_COLUMNS;
  return [...CLIENT_COLUMNS, ...reconciliation, INSTANCE_ID_COLUMN, MEMBER_ID_COLUMN];
}

function partitionColumnsOf({ type, members }: GroupDetails): Column<PartitionLag>[] {
  return [
    PARTITION_COLUMN,
    {
      title: "Assigned to",
      isSecondary: true,
      layout: "prose",
      cell: (row) =>
        type === "share" ? (
          clientsOf(row, members)
        ) : (
          <span title={row.memberId ?? undefined}>{printable(row.clientId ?? UNKNOWN)}</span>
        ),
    },
    {
      title: type === "share" ? "Start offset" : "Committed offset",
      layout: "number",
      cell: ({ committedOffset }) => formatNumber(committedOffset),
    },
    {
      title: "High watermark",
      layout: "number",
      cell: ({ highWatermark }) => formatNumber(highWatermark),
    },
    { title: "Lag", layout: "number", cell: ({ lag }) => formatNumber(lag) },
  ];
}

/** Lists the client ids of all members that share a partition. */
function clientsOf({ topic, partition }: PartitionLag, members: readonly GroupMember[]): string {
  const assigned = members.filter(({ assignment }) =>
    assignment.some((each) => each.topic === topic && each.partitions.includes(partition)),
  );
  return formatList(assigned.map(({ clientId }) => printable(clientId))) || UNKNOWN;
}

export function GroupPage({ group }: { group: string }) {
  const details = useQuery("group", { group });
  return (
    <Page
      title={printable(group) || '""'}
      parents={[["Groups", linkTo("groups")]]}
      badges={details.data && <GroupState {...details.data} />}
    >
      <Loaded from={details}>{(data) => <Group {...data} />}</Loaded>
    </Page>
  );
}

function Group(group: Rated<GroupDetails>) {
  const { groupId, members, coordinator, type, assignor, epochs, lagHistory } = group;
  const isCurrent = useIsCurrent(group);
  const isShare = type === "share";
  const partitions = useList("groupPartitions", { group: groupId });
  return (
    <>
      <Tiles>
        <Tile label="Lag">
          <Lag {...group} />
        </Tile>
        {isShare && <DroppedTiles {...group} />}
        <Tile label="Members" isCurrent={isCurrent}>
          {formatNumber(members.length)}
        </Tile>
        <Tile label="Coordinator" isCurrent={isCurrent}>
          Node {coordinator}
        </Tile>
        <Tile label="Protocol">{type}</Tile>
        {epochs !== null && (
          <>
            <Tile label="Group epoch">{formatNumber(epochs.group)}</Tile>
            <Tile label="Assignment epoch">{formatNumber(epochs.assignment)}</Tile>
          </>
        )}
      </Tiles>
      {isShare && <DroppedNote />}
      {isCurrent && group.beyondEndCount > 0 && <BeyondEnd {...group} />}
      <Card title="Lag over time">
        <Chart label="Lag" series={lagHistory} />
      </Card>
      <Card
        title="Members"
        aside={
          assignor !== null && <span class="muted small">Assignor: {printable(assignor)}</span>
        }
      >
        <Table
          label="Members"
          rows={members}
          columns={memberColumnsOf(group)}
          keyOf={({ memberId }) => memberId}
          empty={
            isCurrent ? "The group has no members." : "Unknown until its coordinator responds."
          }
        />
      </Card>
      <Card title="Partitions">
        <ListTable
          label="Partitions"
          list={partitions}
          columns={partitionColumnsOf(group)}
          keyOf={partitionName}
          empty={`The group has no ${isShare ? "start" : "committed"} offsets and no assignment.`}
        />
      </Card>
    </>
  );
}

function DroppedTiles(group: Rated<GroupDetails>) {
  const hasDropped = useIsCurrent(group) && (group.dropped?.atLimit ?? 0) > 0;
  return (
    <>
      <Tile label="Dropped" {...(hasDropped && { tone: "error" })}>
        <Dropped of={group} cause="atLimit" />
      </Tile>
      <Tile label="Rejected, no dead letter">
        <Dropped of={group} cause="rejected" />
      </Tile>
    </>
  );
}

function BeyondEnd({ beyondEndCount: count, type }: GroupDetails) {
  const isShare = type === "share";
  const title = `The ${isShare ? "start" : "committed"} offset is beyond the log's end in ${countOf(count, "partition")}`;
  return (
    <Notice tone="error" title={title}>
      The group skips the new records below that offset
      {isShare ? "" : ", unless a consumer notices in time"}. Reset it with{" "}
      <code>{isShare ? "kafka-share-groups" : "kafka-consumer-groups"} --reset-offsets</code>.
    </Notice>
  );
}
