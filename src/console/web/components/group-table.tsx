import { formatList } from "../../../audit/report/text/grammar.ts";
import { printable } from "../../../audit/report/text/printable.ts";
import type { ConsoleInput } from "../../api/operations.ts";
import type { GroupSummary, Rated } from "../../api/types.ts";
import { useList } from "../data/use-list.ts";
import { formatNumber, UNKNOWN } from "../text/format.ts";
import { linkTo } from "../text/links.ts";
import { Dropped, DroppedNote, GroupState, Lag } from "./status.tsx";
import { type Column, ListTable } from "./table.tsx";

const COLUMNS: readonly Column<Rated<GroupSummary>>[] = [
  {
    title: "Group",
    layout: "prose",
    cell: ({ groupId }) => <a href={linkTo("groups", groupId)}>{printable(groupId) || '""'}</a>,
  },
  { title: "State", cell: (group) => <GroupState {...group} /> },
  {
    title: "Topics",
    isSecondary: true,
    layout: "clipped",
    cell: ({ topics }) => formatList(topics) || UNKNOWN,
  },
  { title: "Protocol", isSecondary: true, cell: ({ type }) => type },
  {
    title: "Coordinator",
    isSecondary: true,
    layout: "number",
    cell: ({ coordinator }) => coordinator,
  },
  { title: "Members", layout: "number", cell: ({ memberCount }) => formatNumber(memberCount) },
  { title: "Lag", layout: "number", cell: (group) => <Lag {...group} /> },
];

const DROPPED_COLUMN: Column<Rated<GroupSummary>> = {
  title: "Dropped",
  layout: "number",
  cell: (group) => (group.type === "share" ? <Dropped of={group} cause="atLimit" /> : UNKNOWN),
};

/** The live list of the groups that match `filter`. */
export function GroupTable({ filter, empty }: { filter: ConsoleInput<"groups">; empty: string }) {
  const list = useList("groups", filter);
  const hasShareGroup = list.data?.items.some(({ type }) => type === "share") === true;
  return (
    <>
      <ListTable
        label="Groups"
        list={list}
        columns={hasShareGroup ? [...COLUMNS, DROPPED_COLUMN] : COLUMNS}
        keyOf={({ groupId }) => groupId}
        empty={empty}
      />
      {hasShareGroup && <DroppedNote />}
    </>
  );
}
