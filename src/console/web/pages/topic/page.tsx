import { isInternalTopic } from "../../../../protocol/topic-names.ts";
import { GroupTable } from "../../components/group-table.tsx";
import { Page } from "../../components/page.tsx";
import { PartitionTable } from "../../components/partition-table.tsx";
import { Tabs } from "../../components/tabs.tsx";
import { linkTo } from "../../text/links.ts";
import { ConfigTab } from "./config.tsx";
import { DeleteTopicButton } from "./delete.tsx";
import { DurabilityTab } from "./durability.tsx";
import { ProduceButton } from "./produce.tsx";
import { RecordsTab } from "./records.tsx";

export function TopicPage({
  topic,
  tab = "partitions",
}: {
  topic: string;
  tab: string | undefined;
}) {
  const tabs = {
    Partitions: linkTo("topics", topic, "partitions"),
    Records: linkTo("topics", topic, "records"),
    Groups: linkTo("topics", topic, "groups"),
    Config: linkTo("topics", topic, "config"),
    Durability: linkTo("topics", topic, "durability"),
  };
  return (
    <Page
      title={topic}
      parents={[["Topics", linkTo("topics")]]}
      actions={
        !isInternalTopic(topic) && (
          <>
            <DeleteTopicButton topic={topic} />
            <ProduceButton topic={topic} />
          </>
        )
      }
    >
      <Tabs label="Topic" tabs={tabs} current={linkTo("topics", topic, tab)} />
      <Tab topic={topic} tab={tab} />
    </Page>
  );
}

function Tab({ topic, tab }: { topic: string; tab: string }) {
  switch (tab) {
    case "records":
      return <RecordsTab topic={topic} />;
    case "config":
      return <ConfigTab topic={topic} />;
    case "durability":
      return <DurabilityTab topic={topic} />;
    case "groups":
      return (
        <div class="card stack">
          <GroupTable filter={{ topic }} empty="No group has committed an offset for this topic." />
        </div>
      );
    default:
      return (
        <div class="card stack">
          <PartitionTable filter={{ topic }} empty="The cluster has no topic with this name." />
        </div>
      );
  }
}
