// The changes that operators make to topics that are in use.
import { isDeepStrictEqual } from "node:util";
import { parse } from "../../../../client/validate.ts";
import { Pending } from "../../../../client/wait.ts";
import { APIS } from "../../../../protocol/apis.ts";
import { errorName } from "../../../../protocol/errors/kafka-error.ts";
import { newPartitionCount } from "../../../control/api/schemas.ts";
import { unlessCancelled } from "../state/caller.ts";
import { type Admin, pendingIfFailed } from "./admin.ts";
import type { PartitionId, SupervisedNode } from "../../nodes/node.ts";
import { nameOf } from "../../../../client/topic-problems.ts";

const TIMEOUT_MS = 5_000;
const UNCLEAN_ELECTION = 1;

/** Adds partitions, and resolves with the topic's partition count when all brokers know their leaders. */
export async function addPartitions(admin: Admin, topic: string, added: number): Promise<number> {
  parse(`Cannot add partitions to topic ${topic}`, newPartitionCount, added);
  const goal = `new partitions of topic ${topic}`;
  let wanted: number | undefined;
  return admin.until<number>(goal, async (snapshot) => {
    const first = snapshot.findPartition({ topic, partition: 0 });
    if (first instanceof Pending) return first;
    const { length } = snapshot.partitions.filter((each) => each.topic === topic);
    const count = (wanted ??= length + added);
    if (length >= count) return snapshot.checkTopic(topic) ?? length;
    const topics = [{ name: topic, count, assignments: null }];
    await admin.call(
      APIS.createPartitions,
      3,
      { topics, timeoutMs: TIMEOUT_MS, validateOnly: false },
      // An earlier attempt may have added them before this snapshot shows it.
      ({ results }) =>
        results.filter(({ errorCode }) => errorName(errorCode) !== "INVALID_PARTITIONS"),
    );
    admin.onAccepted();
    return new Pending("The brokers do not have them yet.");
  });
}

/** Moves a partition to other replicas. Resolves with the previous ones when the reassignment is complete. */
export async function reassign(
  admin: Admin,
  id: PartitionId,
  replicas: readonly number[],
): Promise<readonly number[]> {
  const goal = `the reassignment of ${id.topic}-${id.partition}`;
  const previous = await admin.until(goal, (snapshot) => snapshot.findPartition(id));
  const topics = [{ name: id.topic, partitions: [{ partitionIndex: id.partition, replicas }] }];
  await admin.call(
    APIS.alterPartitionReassignments,
    0,
    { timeoutMs: TIMEOUT_MS, allowReplicationFactorChange: true, topics },
    (response) => [response, ...response.responses.flatMap(({ partitions }) => partitions)],
  );
  admin.onAccepted();
  const completion = admin.until(goal, (snapshot) => {
    const now = snapshot.findPartition(id);
    if (now instanceof Pending) return now;
    const isComplete =
      isDeepStrictEqual(now.replicas, replicas) &&
      replicas.every((each) => now.isr.includes(each) || previous.replicas.includes(each));
    if (isComplete) return snapshot.findLeader(id);
    return new Pending(
      `Its replicas are ${now.replicas.join()}, and its ISR is ${now.isr.join()}.`,
    );
  });
  // A cancelled scenario needs the result, to take its change back.
  await completion.catch(unlessCancelled);
  return previous.replicas;
}

/** Gives a partition without a running leader any running replica as its leader, and resolves with that node. */
export function electUnclean(admin: Admin, id: PartitionId): Promise<SupervisedNode> {
  const { topic, partition } = id;
  const request = {
    electionType: UNCLEAN_ELECTION,
    topicPartitions: [{ topic, partitions: [partition] }],
    timeoutMs: TIMEOUT_MS,
  };
  return admin.until<SupervisedNode>(`a leader of ${topic}-${partition}`, async (snapshot) => {
    const leader = snapshot.findLeader(id);
    if (!(leader instanceof Pending)) return leader;
    const response = await admin.call(APIS.electLeaders, 2, request, (all) => [all]);
    const failure = pendingIfFailed(
      response.replicaElectionResults[0]?.partitionResult[0] ?? leader,
    );
    if (failure === null) admin.onAccepted();
    return failure ?? leader;
  });
}

/** Makes a partition's replicas forget the producers that have no open transaction in it. */
export async function expireProducers(
  admin: Admin,
  { topic, partition }: PartitionId,
  nodes: readonly SupervisedNode[],
): Promise<void> {
  const id = { topic, partition };
  await admin.until(nameOf(id), (snapshot) => snapshot.findPartition(id));
  await Promise.all(nodes.map((node) => node.call("expireProducers", id)));
}
