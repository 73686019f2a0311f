import { countOf } from "../../../audit/report/text/grammar.ts";
import { partitionName } from "../../../audit/report/text/values.ts";
import { printable } from "../../../audit/report/text/printable.ts";
import type { GroupDetails, GroupMember, PartitionLag, Rated } from "../../api/types.ts";
import { Card } from "../components/card.tsx";
import { Chart } from "../components/chart.tsx";
import { Loaded } from "../components/loaded.tsx";
import { Notice } from "../components/notice.tsx";
import { Page } from "../components/page.tsx";
import { PARTITION_COLUMN } from "../components/partition-table.tsx";
import { GroupState, Lag } from "../components/status.tsx";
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

/** A member's progress towards its target assignment, in a KIP-848 group. */
const RECONCILIATION_COLUMNS: readonly Column<GroupMember>[] = [
  {
    title: "Target assignment",
    layout: "prose",
    cell: ({ targetAssignment }) => formatPartitions(targetAssignment ?? []),
  },
  { title: "Epoch", layout: "number", cell: ({ memberEpoch }) => formatNumber(memberEpoch) },
  { title: "Protocol", isSecondary: true, cell: ({ protocol }) => protocol ?? UNKNOWN },
];

const ID_COLUMNS: readonly Column<GroupMember>[] = [
  {
    title: "Instance id",
    isSecondary: true,
    layout: "prose",
    cell: ({ instanceId }) => printable(instanceId ?? UNKNOWN),
  },
  {
    title: "Member id",
    isSecondary: true,
    layout: "prose",
    cell: ({ memberId }) => <code>{printable(memberId)}</code>,
  },
];

const PARTITION_COLUMNS: readonly Column<PartitionLag>[] = [
  PARTITION_COLUMN,
  {
    title: "Assigned to",
    isSecondary: true,
    layout: "prose",
    cell: ({ clientId, memberId }) => (
      <span title={memberId ?? undefined}>{printable(clientId ?? UNKNOWN)}</span>
    ),
  },
  {
    title: "Committed offset",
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
  const partitions = useList("groupPartitions", { group: groupId });
  return (
    <>
      <Tiles>
        <Tile label="Lag">
          <Lag {...group} />
        </Tile>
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
      {isCurrent && group.beyondEndCount > 0 && <BeyondEnd count={group.beyondEndCount} />}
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
          columns={[
            ...CLIENT_COLUMNS,
            ...(epochs === null ? [] : RECONCILIATION_COLUMNS),
            ...ID_COLUMNS,
          ]}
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
          columns={PARTITION_COLUMNS}
          keyOf={partitionName}
          empty="The group has no committed offsets and no assignment."
        />
      </Card>
    </>
  );
}

function BeyondEnd({ count }: { count: number }) {
  const title = `The committed offset is beyond the log's end in ${countOf(count, "partition")}`;
  return (
    <Notice tone="error" title={title}>
      The group skips the new records below that offset, unless a consumer notices in time. Reset it
      with <code>kafka-consumer-groups --reset-offsets</code>.
    </Notice>
  );
}
