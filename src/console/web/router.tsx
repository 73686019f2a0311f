import { Page } from "./components/page.tsx";
import { useCluster } from "./data/cluster.ts";
import { FaultsPage } from "./pages/faults/page.tsx";
import { GroupPage } from "./pages/group.tsx";
import { GroupsPage } from "./pages/groups.tsx";
import { OverviewPage } from "./pages/overview.tsx";
import { PartitionPage } from "./pages/partition/page.tsx";
import { TopicPage } from "./pages/topic/page.tsx";
import { TopicsPage } from "./pages/topics.tsx";
import { TransactionsPage } from "./pages/transactions.tsx";
import { segmentsOf } from "./text/links.ts";

/** The page for a link. The keys keep the data of one topic or group from showing under another's name. */
export function Router({ link }: { link: string }) {
  const { hasControlApi } = useCluster();
  const [section = "", name, tab, index] = segmentsOf(link);
  switch (section) {
    case "":
      return <OverviewPage />;
    case "topics":
      if (!name) return <TopicsPage />;
      if (index === undefined) return <TopicPage key={name} topic={name} tab={tab} />;
      if (!/^\d{1,9}$/.test(index)) return <NotFoundPage />;
      return <PartitionPage key={`${name}/${index}`} topic={name} partition={Number(index)} />;
    case "groups":
      return name === undefined ? <GroupsPage /> : <GroupPage key={name} group={name} />;
    case "transactions":
      return <TransactionsPage />;
    default:
      return section === "faults" && hasControlApi ? <FaultsPage /> : <NotFoundPage />;
  }
}

function NotFoundPage() {
  return (
    <Page title="Page not found">
      <p>The console has no page at this address.</p>
    </Page>
  );
}
