import type { FaultInfo, LinkFault } from "../../../../kit/control/api/types.ts";
import { countOf } from "../../../../audit/report/text/grammar.ts";
import type { ActiveFaults } from "../../../api/types.ts";
import { ActionButton } from "../../components/action-button.tsx";
import { Card } from "../../components/card.tsx";
import { Loaded } from "../../components/loaded.tsx";
import { HealButton } from "../../components/recovery.tsx";
import { control } from "../../data/client.ts";
import type { Polled } from "../../data/use-poll.ts";

export function ActiveFaultsCard({ active }: { active: Polled<ActiveFaults> }) {
  const hasLinkFaults = (active.data?.links.length ?? 0) > 0;
  return (
    <Card title="Active faults" aside={<HealButton isEnabled={hasLinkFaults} />}>
      <Loaded from={active}>{(data) => <FaultList {...data} />}</Loaded>
    </Card>
  );
}

function FaultList({ links, faults, states }: ActiveFaults) {
  if (links.length + faults.length + states.length === 0)
    return <p class="muted">No fault is in force.</p>;
  return (
    <ul class="item-list">
      {links.length > 0 && <li>Network: {links.map(describeLink).join(", ")}</li>}
      {states.map(({ text, undo }) => (
        <li key={text}>
          <span class="grow">{text}</span>
          <ActionButton label="Undo" subject={text} run={() => control(undo[0], undo[1])} />
        </li>
      ))}
      {faults.map((fault) => (
        <li key={fault.id}>
          <span class="grow">
            {fault.kind === "disk" ? `Disk of node ${fault.node}` : "Requests"}:{" "}
            <code>{describeRule(fault)}</code>
          </span>
          <span class="muted">{countOf(fault.hits, "hit")}</span>
          <ActionButton
            label="Remove"
            subject={`fault ${fault.id}`}
            run={() => control("removeFault", { id: fault.id })}
          />
        </li>
      ))}
    </ul>
  );
}

function describeLink({ from, to, isBlocked, latencyMs }: LinkFault): string {
  return `${from} → ${to} ${isBlocked ? "blocked" : `delayed by ${latencyMs} ms`}`;
}

/** For example "action=drop-response api=Produce times=1". */
function describeRule(fault: FaultInfo): string {
  const rule =
    fault.kind === "disk" ? { ...fault.rule.fault, ...fault.rule, fault: undefined } : fault.rule;
  return Object.entries(rule)
    .flatMap(([name, value]) => (value === undefined ? [] : `${name}=${String(value)}`))
    .join(" ");
}
