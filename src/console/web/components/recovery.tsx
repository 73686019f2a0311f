// The buttons that end faults.
import type { NodeSummary } from "../../api/types.ts";
import { call, control } from "../data/client.ts";
import { useQuery } from "../data/use-poll.ts";
import { ActionButton } from "./action-button.tsx";
import { StartButtons } from "./node-buttons.tsx";

/** The buttons that can end an outage, given the faults in force. */
export function RecoveryButtons({ nodes }: { nodes: readonly NodeSummary[] }) {
  const { links = [], faults = [] } = useQuery("activeFaults", {}).data ?? {};
  // A disk fault would crash a node again after its start.
  if (faults.some(({ kind }) => kind === "disk")) return <RestoreButton />;
  return (
    <>
      {links.length > 0 && <HealButton isEnabled />}
      <StartButtons nodes={nodes} />
    </>
  );
}

export function HealButton(props: { isEnabled: boolean }) {
  return <ActionButton label="Heal the network" run={() => control("heal", {})} {...props} />;
}

export function RestoreButton(props: { class?: string }) {
  return (
    <ActionButton
      label="Restore the cluster"
      class={props.class}
      title="Cancel the scenarios, end all active faults, and wait until the cluster is healthy"
      run={restore}
    />
  );
}

async function restore(): Promise<void> {
  // A scenario may need a healthy cluster to take back a topic's change, and may inject a fault before it stops.
  await Promise.all([control("cancelScenarios", {}), endFaults()]);
  await endFaults();
  await control("waitUntilHealthy", { timeoutMs: 120_000 });
}

async function endFaults(): Promise<void> {
  await control("heal", {});
  for (const { id } of (await call("activeFaults", {})).faults)
    await control("removeFault", { id });
  // A disk fault may have crashed a node in the meantime.
  for (const { undo } of (await call("activeFaults", {})).states) await control(undo[0], undo[1]);
}
