import { ActionButton } from "../../components/action-button.tsx";
import { Page } from "../../components/page.tsx";
import { call, control } from "../../data/client.ts";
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
  const actions = (
    <>
      <RequestLogButton />
      <ActionButton
        label="Restore the cluster"
        class="primary"
        title="Cancel the scenarios, end all active faults, and wait until the cluster is healthy"
        run={restore}
      />
    </>
  );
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

async function restore(): Promise<void> {
  await control("cancelScenarios", {});
  await control("heal", {});
  for (const { id } of (await call("activeFaults", {})).faults)
    await control("removeFault", { id });
  // A disk fault may have crashed a node in the meantime.
  for (const { undo } of (await call("activeFaults", {})).states) await control(undo[0], undo[1]);
  await control("waitUntilHealthy", { timeoutMs: 120_000 });
}
