import { DEFAULT_TIMEOUT_MS, Pending } from "../../../../client/wait.ts";
import type { TopicCondition } from "../../../../faults/model/fault-target.ts";
import type { PartitionView } from "../../../../server/process/parent.ts";
import type { Snapshot } from "./snapshot.ts";
import { nameOf } from "../../../../client/topic-problems.ts";

/**
 * Returns null if a condition holds. `firstEndOffsets` is the state of one wait: the log end offset
 * that each leader had when it was first seen. Start with an empty map.
 */
export async function checkTopics(
  snapshot: Pick<Snapshot, "partitions" | "findLeader">,
  { topics, leader, isr, newRecords }: TopicCondition,
  firstEndOffsets: Map<string, number>,
): Promise<Pending | null> {
  const partitions = snapshot.partitions.filter(({ topic }) => topics.includes(topic));
  const missing = topics.find((name) => partitions.every(({ topic }) => topic !== name));
  if (missing !== undefined) return new Pending(`No running node knows topic ${missing}.`);

  const check = async (view: PartitionView): Promise<Pending | null> => {
    const name = nameOf(view);
    if (leader !== undefined && view.leader !== leader)
      return new Pending(`${name} is not led by node ${leader}.`);
    if (isr !== undefined && sorted(view.isr) !== sorted(isr))
      return new Pending(`${name} has the ISR [${sorted(view.isr)}].`);
    if (newRecords === undefined) return null;
    const node = snapshot.findLeader(view);
    if (node instanceof Pending) return node;
    const [replica = null] = (await node.replicas([view], DEFAULT_TIMEOUT_MS)) ?? [];
    if (replica === null) return new Pending(`${name} has no log on its leader.`);
    // A new leader also commits the records of its predecessor, which do not count.
    const key = `${name} ${node.id}`;
    const firstEndOffset = firstEndOffsets.get(key) ?? replica.logEndOffset;
    firstEndOffsets.set(key, firstEndOffset);
    return replica.highWatermark >= firstEndOffset + newRecords
      ? null
      : new Pending(`${name} has committed fewer than ${newRecords} new records.`);
  };
  return (await Promise.all(partitions.map(check))).find((each) => each !== null) ?? null;
}

function sorted(ids: readonly number[]): string {
  return ids.toSorted((a, b) => a - b).join(", ");
}
