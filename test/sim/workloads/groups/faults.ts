import { type Fault, FAULTS, type FaultSchedule } from "../../cluster/faults.ts";
import { strikeLeader } from "../data/leader-faults.ts";
import type { TransitionTools } from "../data/transition-faults.ts";
import type { Coverage } from "./coverage.ts";
import type { Ownership } from "./ownership.ts";
import { topicNameOf } from "./partitions.ts";
import { GROUP_PARTITION, RECREATED_TOPIC, SUBSCRIBED_TOPICS } from "./plan.ts";

export interface GroupTools extends Pick<TransitionTools, "admin" | "triggers"> {
  readonly coverage: Coverage;
  readonly ownership: Ownership;
}

/** If the step has not come after this long, the fault strikes anyway. */
const STEP_MS = 1_500;
const GENERAL_FAULTS = new Set([
  "partition",
  "crash at a disk call",
  "clean restart",
  "clock jump",
]);

/** The steps after which a fault strikes the coordinator, by the fault's name. */
const MOMENTS: Readonly<Record<string, readonly (keyof Coverage)[]>> = {
  "fault in a revocation": ["revocation started", "member waited for a release"],
  "fault after a handover": ["partition handed over"],
  "fault after a member left": ["member removed", "static member left", "static member replaced"],
  "fault in a migration": ["group upgraded", "group downgraded", "classic member reconciled"],
  "fault after a commit": ["offset committed", "offset committed in a transaction"],
};

/** The faults and topic changes of the groups workload, by name. */
export function groupFaults(tools: GroupTools): Readonly<Record<string, Fault>> {
  const aimed = Object.entries(MOMENTS).map(([name, steps]): [string, Fault] => [
    name,
    (schedule) => strikeAfter(schedule, tools, steps),
  ]);
  return {
    ...Object.fromEntries(Object.entries(FAULTS).filter(([name]) => GENERAL_FAULTS.has(name))),
    ...Object.fromEntries(aimed),
    ...topicChanges(tools),
  };
}

/** The changes to the subscribed topics, by name. */
export function topicChanges(tools: GroupTools): Readonly<Record<string, Fault>> {
  return {
    "topic grown": (schedule) => growTopic(schedule, tools),
    "topic deleted": (schedule) => deleteTopic(schedule, tools),
  };
}

async function strikeAfter(
  schedule: FaultSchedule,
  { admin, triggers, coverage }: GroupTools,
  steps: readonly (keyof Coverage)[],
): Promise<void> {
  const before = { ...coverage };
  const step = await triggers.when(
    () => steps.find((name) => coverage[name] > before[name]) ?? null,
    STEP_MS,
  );
  await strikeLeader(schedule, admin, GROUP_PARTITION, step ?? "no such step");
}

async function growTopic(schedule: FaultSchedule, { admin }: GroupTools): Promise<void> {
  const topic = schedule.world.reference.image.topicsByName.get(
    schedule.pick(SUBSCRIBED_TOPICS).name,
  );
  if (topic !== undefined) await admin.grow(topic.name, topic.partitions.length + 1);
}

/** Deletes a subscribed topic, and usually creates it again with the same name. */
async function deleteTopic(
  schedule: FaultSchedule,
  { admin, ownership, coverage }: GroupTools,
): Promise<void> {
  const { world } = schedule;
  const isOwned = [...ownership.owners]
    .flatMap(({ partitions }) => partitions)
    .some((key) => topicNameOf(world.reference.image, key) === RECREATED_TOPIC.name);
  await admin.delete(RECREATED_TOPIC.name);
  if (isOwned) coverage["owned topic deleted"] += 1;
  if (schedule.below(4) === 0) return;
  await world.sleep(schedule.pick([0, 1_500]));
  await admin.create({ ...RECREATED_TOPIC, replicationFactor: 3 }, 0);
}
