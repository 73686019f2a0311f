import type { Fault, FaultSchedule } from "../../cluster/faults.ts";
import { strikeLeader } from "../data/leader-faults.ts";
import type { TransitionTools } from "../data/transition-faults.ts";
import type { TransactionChecks, TransactionStep } from "./checks.ts";

// Faults that wait for a step of a transaction and then strike a node that takes part in it. They
// are short, so that a run has many of them.

export interface TransactionTools extends Pick<TransitionTools, "admin" | "triggers"> {
  readonly checks: TransactionChecks;
}

/** A step that has not come after this long was prevented by another fault. */
const STEP_MS = 3_000;

/** The steps after which a fault strikes, by the fault's name. */
const MOMENTS: Readonly<Record<string, readonly TransactionStep["kind"][]>> = {
  "fault in an open transaction": ["Ongoing", "records"],
  "fault with pending offsets": ["offsets"],
  "fault after PrepareCommit": ["PrepareCommit"],
  "fault after PrepareAbort": ["PrepareAbort"],
  "fault between markers": ["marker"],
  "fault before a transaction is complete": ["last marker"],
  "fault after a transaction is complete": ["CompleteCommit", "CompleteAbort", "Empty"],
};

/** The faults that are aimed at transactions, by name. */
export function transactionFaults(tools: TransactionTools): Readonly<Record<string, Fault>> {
  return Object.fromEntries(
    Object.entries(MOMENTS).map(([name, kinds]): [string, Fault] => [
      name,
      (schedule) => strikeAfter(schedule, tools, kinds),
    ]),
  );
}

async function strikeAfter(
  schedule: FaultSchedule,
  tools: TransactionTools,
  kinds: readonly TransactionStep["kind"][],
): Promise<void> {
  const { world } = schedule;
  const { checks } = tools;
  const step = await tools.triggers.when(
    () => checks.steps.find(({ kind }) => kinds.includes(kind)) ?? null,
    STEP_MS,
  );
  if (step === null) return;
  const written = world.partitions.filter(({ key }) => step.state.partitions.includes(key));
  const coordinator = checks.statePartitionOf(step.state);
  const target = schedule.pick([coordinator, schedule.pick([step.partition, ...written])]);
  await strikeLeader(
    schedule,
    tools.admin,
    target,
    `${step.kind} of ${step.state.transactionalId}`,
  );
}
