import { Page } from "../../components/page.tsx";
import { RestoreButton } from "../../components/recovery.tsx";
import { useQuery } from "../../data/use-poll.ts";
import { ActiveFaultsCard } from "./active.tsx";
import { AuditCard } from "./audit.tsx";
import { InjectCard } from "./inject.tsx";
import { NodesCard } from "./nodes.tsx";
import { RequestLogButton } from "./request-log.tsx";
import { ScenarioCard } from "./scenario.tsx";
import { TimelineCard } from "./timeline.tsx";

export function FaultsPage() {
  const active = useQuery("activeFaults", {});
  const actions = [<RequestLogButton key="log" />, <RestoreButton key="restore" class="primary" />];
  return (
    <Page title="Faults" actions={actions}>
      <NodesCard links={active.data?.links ?? []} />
      <div class="columns">
        <InjectCard />
        <div class="stack filling">
          <ActiveFaultsCard active={active} />
          <ScenarioCard scenarios={active.data?.scenarios ?? []} />
        </div>
      </div>
      <TimelineCard />
      <AuditCard />
    </Page>
  );
}
