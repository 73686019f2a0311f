import { readGroupsOfTopic } from "../../../../client/groups.ts";
import { type Fill, readIdPage, readRecords, Uncommitted } from "../../../../client/topic-read.ts";
import { Blocked, Pending } from "../../../../client/wait.ts";
import type { InputOf, OutputOf } from "../../../control/api/operations.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import type { Admin } from "./admin.ts";
import { checkCanCommit } from "./high-watermark.ts";

/** Returns a topic's committed records, as `Cluster.readTopic` documents. */
export async function readTopic(
  admin: Admin,
  { topic, encoding }: InputOf<"readTopic">,
): Promise<OutputOf<"readTopic">> {
  return { records: await readRecords(topic, fillFrom(admin, topic), encoding) };
}

export function readIds(
  admin: Admin,
  { topic, partition = 0, offset = 0, withTexts }: InputOf<"readIds">,
): Promise<OutputOf<"readIds">> {
  return readIdPage(fillFrom(admin, topic), { partition, offset }, withTexts);
}

function fillFrom(admin: Admin, topic: string): Fill {
  return (read) =>
    admin.until(`the records of topic ${topic}`, async (snapshot) => {
      // An isolated leader still serves reads after it has been replaced, without its successor's records.
      const partitions = snapshot.checkCurrent() ?? snapshot.findPartitions(topic);
      if (partitions instanceof Pending) return partitions;
      // All partitions of one attempt share the connection to their leader.
      const connections = new Map<number, ReturnType<Admin["connect"]>>();
      const adding = read.addEach(partitions, async (partition) => {
        const leader = snapshot.findLeader(partition);
        if (leader instanceof Pending) return leader;
        const connection = connections.get(leader.id) ?? admin.connect(leader);
        connections.set(leader.id, connection);
        const pending = await read.add(connection.client, connection.send, partition);
        if (!(pending instanceof Uncommitted)) return pending;
        const obstacle = await checkCanCommit(admin, snapshot, partition);
        return obstacle === null ? pending : new Blocked(`${pending.reason} ${obstacle.reason}`);
      });
      return adding.finally(() => {
        for (const { client } of connections.values()) client.close();
      });
    });
}

/** Returns the topic's groups, as far as the running brokers know them now. */
export async function readGroups(
  admin: Admin,
  nodes: readonly SupervisedNode[],
  topic: string,
): Promise<OutputOf<"readGroups">> {
  const brokers = nodes
    .filter(({ isBroker, state }) => isBroker && state === "running")
    .map((node) => ({ nodeId: node.id, ...admin.connect(node) }));
  const groups = await readGroupsOfTopic(brokers, topic);
  for (const { client } of brokers) client.close();
  return { groups };
}
