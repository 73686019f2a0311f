import type { Rated, TopicSummary } from "../../api/types.ts";
import { Badge } from "../components/badge.tsx";
import { Checkbox } from "../components/checkbox.tsx";
import { Page } from "../components/page.tsx";
import { Search, useSearch } from "../components/search.tsx";
import { PROBLEM_KINDS, PROBLEMS, StateBadge } from "../components/status.tsx";
import { type Column, ListTable } from "../components/table.tsx";
import { useParameter } from "../data/address.ts";
import { useList } from "../data/use-list.ts";
import { formatCompact, formatNumber } from "../text/format.ts";
import { linkTo } from "../text/links.ts";
import { CreateTopicButton } from "./topic/create.tsx";
import { DeleteTopicButton } from "./topic/delete.tsx";

const COLUMNS: readonly Column<Rated<TopicSummary>>[] = [
  {
    title: "Topic",
    layout: "prose",
    cell: ({ name }) => <a href={linkTo("topics", name)}>{name}</a>,
  },
  { title: "Status", cell: (topic) => <TopicStatus {...topic} /> },
  {
    title: "Partitions",
    layout: "number",
    cell: ({ partitionCount }) => formatNumber(partitionCount),
  },
  {
    title: "Replication factor",
    isSecondary: true,
    layout: "number",
    cell: ({ replicationFactor }) => replicationFactor,
  },
  {
    title: "Offsets",
    isSecondary: true,
    layout: "number",
    cell: ({ offsetCount }) => formatNumber(offsetCount),
  },
  {
    title: "Records/s",
    isSecondary: true,
    layout: "number",
    cell: ({ recordsPerSecond }) => formatCompact(recordsPerSecond),
  },
  {
    title: "Actions",
    isSecondary: true,
    layout: "number",
    cell: ({ name, isInternal }) =>
      isInternal ? <Badge>Internal</Badge> : <DeleteTopicButton topic={name} />,
  },
];

export function TopicsPage() {
  const search = useSearch();
  const [internal, setInternal] = useParameter("internal");
  const includesInternal = internal === "true";
  const list = useList("topics", { search, includesInternal });
  return (
    <Page title="Topics" actions={<CreateTopicButton />}>
      <div class="card stack">
        <div class="row toolbar">
          <Search label="Filter topics" />
          <Checkbox
            label="Show internal topics"
            isChecked={includesInternal}
            onChange={(isChecked) => setInternal(isChecked ? "true" : "")}
          />
        </div>
        <ListTable
          label="Topics"
          list={list}
          columns={COLUMNS}
          keyOf={({ name }) => name}
          empty={search === "" ? "The cluster has no topics." : "No topic matches the filter."}
        />
      </div>
    </Page>
  );
}

/** The number of partitions with the topic's most severe problem. */
function TopicStatus(topic: Rated<TopicSummary>) {
  const kind = PROBLEM_KINDS.find((each) => topic.problemCounts[each] > 0);
  if (kind === undefined)
    return (
      <StateBadge of={topic} tone="good">
        Healthy
      </StateBadge>
    );
  const { label, tone } = PROBLEMS[kind];
  return (
    <StateBadge
      of={topic}
      tone={tone}
    >{`${label}: ${formatNumber(topic.problemCounts[kind])}`}</StateBadge>
  );
}
