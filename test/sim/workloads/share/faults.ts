import {
  GROUP_METADATA_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
} from "../../../../src/protocol/topic-names.ts";
import { partitionsOf } from "../../../../src/sim/clients/cluster-client.ts";
import { type Fault, FAULTS, type FaultSchedule } from "../../cluster/faults.ts";
import { strikeLeader } from "../data/leader-faults.ts";
import type { TransitionTools } from "../data/transition-faults.ts";
import type { Coverage } from "./coverage.ts";
import { type SharePlan, statePartitionsOf } from "./plan.ts";

export interface ShareTools extends Pick<TransitionTools, "admin" | "triggers"> {
  readonly plan: SharePlan;
  readonly coverage: Coverage;
}

/** If the step has not come after this long, the fault strikes anyway. */
const STEP_MS = 1_000;
/** Longer than the 15 seconds for which a broker retries a write of the state. */
const OUTAGE_MS = 18_000;
const GENERAL_FAULTS = new Set(["partition", "crash at a disk call", "clean restart"]);

/** The steps after which a fault strikes a leader or a coordinator, by the fault's name. */
const MOMENTS: Readonly<Record<string, readonly (keyof Coverage)[]>> = {
  "fault after a delivery": ["record delivered"],
  "fault near the delivery limit": ["last attempt"],
  "fault in an acknowledgement": ["acknowledgement sent"],
  "fault after an accept": ["accept", "reject"],
  "fault after a write of the state": ["update stored", "snapshot stored"],
  "fault after pruning": ["state pruned"],
  "fault after a member left": ["member closed", "member crashed"],
};

/** The faults of the share workload, by name. */
export function shareFaults(tools: ShareTools): Readonly<Record<string, Fault>> {
  const { admin, plan } = tools;
  const aimed = Object.entries(MOMENTS).map(([name, steps]): [string, Fault] => [
    name,
    (schedule) => strikeAfter(schedule, tools, steps),
  ]);
  const deleteRecords: Fault = (schedule) =>
    admin.deleteAnyRecords(schedule.pick(partitionsOf([plan.topic])));
  return {
    ...Object.fromEntries(Object.entries(FAULTS).filter(([name]) => GENERAL_FAULTS.has(name))),
    ...Object.fromEntries(aimed),
    ...(plan.hasStateOutages && { "state outage": (schedule) => stopStateWrites(schedule, tools) }),
    ...(plan.removal === "DeleteRecords" && { "records deleted": deleteRecords }),
  };
}

/** Keeps the share coordinator from committing until the leader gives up its writes. Some commit later. */
async function stopStateWrites(
  schedule: FaultSchedule,
  { admin, plan }: ShareTools,
): Promise<void> {
  const { world } = schedule;
  await admin.setConfig(SHARE_GROUP_STATE_TOPIC, "min.insync.replicas", "3");
  const leader = world.partitionLeader(schedule.pick(partitionsOf([plan.topic])));
  const node = schedule.pick(world.nodes.filter((each) => each !== leader));
  node.kill();
  await world.sleep(OUTAGE_MS);
  world.start(node);
}

async function strikeAfter(
  schedule: FaultSchedule,
  { admin, triggers, coverage, plan }: ShareTools,
  steps: readonly (keyof Coverage)[],
): Promise<void> {
  const before = { ...coverage };
  const step = await triggers.when(
    () => steps.find((name) => coverage[name] > before[name]) ?? null,
    STEP_MS,
  );
  const consumed = partitionsOf([plan.topic]);
  const states = statePartitionsOf(plan);
  const groups = partitionsOf([{ name: GROUP_METADATA_TOPIC, partitionCount: 1 }]);
  const target = schedule.pick(schedule.pick([consumed, consumed, states, states, groups]));
  await strikeLeader(schedule, admin, target, step ?? "no such step", plan);
}
