import { partitionName } from "../../../audit/report/text/values.ts";
import type { ConsoleInput } from "../../api/operations.ts";
import type { PartitionSummary, Rated } from "../../api/types.ts";
import { useList } from "../data/use-list.ts";
import { formatNumber, UNKNOWN } from "../text/format.ts";
import { linkToPartition } from "../text/links.ts";
import { PartitionStatus, Replicas } from "./status.tsx";
import { type Column, ListTable } from "./table.tsx";

/** Shortens a long topic name, and never the partition's number. */
export const PARTITION_COLUMN: Column<{ topic: string; partition: number }> = {
  title: "Partition",
  cell: (row) => (
    <a href={linkToPartition(row)} title={row.topic} aria-label={partitionName(row)}>
      <span class="clipped">{row.topic}</span>-{row.partition}
    </a>
  ),
};

const COLUMNS: readonly Column<Rated<PartitionSummary>>[] = [
  PARTITION_COLUMN,
  { title: "Status", cell: (row) => <PartitionStatus {...row} /> },
  { title: "Replicas", cell: (row) => <Replicas {...row} /> },
  { title: "Leader", isSecondary: true, layout: "number", cell: ({ leader }) => leader ?? UNKNOWN },
  {
    title: "ISR",
    isSecondary: true,
    layout: "number",
    cell: ({ isr, replicas }) => `${isr.length} of ${replicas.length}`,
  },
  {
    title: "Leader epoch",
    isSecondary: true,
    layout: "number",
    cell: ({ leaderEpoch }) => formatNumber(leaderEpoch),
  },
  {
    title: "Log start",
    isSecondary: true,
    layout: "number",
    cell: ({ logStartOffset }) => formatNumber(logStartOffset),
  },
  {
    title: "High watermark",
    isSecondary: true,
    layout: "number",
    cell: ({ highWatermark }) => formatNumber(highWatermark),
  },
];

/** The live list of the partitions that match `filter`. */
export function PartitionTable({
  filter,
  empty,
}: {
  filter: ConsoleInput<"partitions">;
  empty: string;
}) {
  const list = useList("partitions", filter);
  return (
    <ListTable
      label="Partitions"
      list={list}
      columns={COLUMNS}
      keyOf={partitionName}
      empty={empty}
    />
  );
}
