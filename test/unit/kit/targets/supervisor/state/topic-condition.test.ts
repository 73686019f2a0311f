import { expect, test } from "vitest";
import type { SupervisedNode } from "../../../../../../src/kit/targets/nodes/node.ts";
import { checkTopics } from "../../../../../../src/kit/targets/supervisor/state/topic-condition.ts";
import type { TopicCondition } from "../../../../../../src/faults/model/fault-target.ts";
import type { PartitionView } from "../../../../../../src/server/process/parent.ts";

/** Returns a snapshot in which `orders` has two partitions. The ISR of the second lacks node 2. */
function snapshotOf(leader: number, offsets = { highWatermark: 0, logEndOffset: 0 }) {
  const partitions = [
    { topic: "orders", partition: 0, leader, isr: [3, 1, 2] },
    { topic: "orders", partition: 1, leader, isr: [3, 1] },
    { topic: "invoices", partition: 0, leader, isr: [3, 1] },
  ] as unknown as PartitionView[];
  const node = {
    id: leader,
    replicas: () => Promise.resolve([offsets]),
  } as unknown as SupervisedNode;
  return { partitions, findLeader: () => node };
}

test.for<[TopicCondition, string | undefined]>([
  [{ topics: ["invoices"], leader: 1, isr: [1, 3] }, undefined],
  [{ topics: ["invoices", "typo"] }, "No running node knows topic typo."],
  [{ topics: ["invoices"], leader: 3 }, "Partition invoices-0 is not led by node 3."],
  [{ topics: ["orders"], isr: [1, 2, 3] }, "Partition orders-1 has the ISR [1, 3]."],
])("checks every partition for %j", async ([condition, reason]) => {
  expect((await checkTopics(snapshotOf(1), condition, new Map()))?.reason).toBe(reason);
});

test("counts only the committed records that the current leader has taken during the wait", async () => {
  const firstEndOffsets = new Map<string, number>();
  const holds = async (leader: number, highWatermark: number, logEndOffset: number) => {
    const snapshot = snapshotOf(leader, { highWatermark, logEndOffset });
    const condition = { topics: ["invoices"], newRecords: 2 };
    return (await checkTopics(snapshot, condition, firstEndOffsets)) === null;
  };
  expect(await holds(1, 10, 10)).toBe(false);
  expect(await holds(3, 12, 20)).toBe(false);
  expect(await holds(3, 21, 30)).toBe(false);
  expect(await holds(3, 22, 30)).toBe(true);
});
