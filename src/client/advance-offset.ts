import { APIS } from "../protocol/apis.ts";
import { checked } from "./checked.ts";
import type { ClusterClient } from "./cluster-client.ts";
import { messageOf } from "./errors.ts";
import type { CommittedOffset } from "./group-lag.ts";
import { Deadline, Pending } from "./wait.ts";

const TIMEOUT_MS = 5_000;

/**
 * Raises an offset of a group without members, as `kafka-consumer-groups --reset-offsets` does, but never lowers it. Resolves
 * with false if the coordinator has not accepted it within a few seconds, in which the last member may still be leaving.
 */
export function advanceOffset(
  client: ClusterClient,
  groupId: string,
  { topic: name, partition: partitionIndex, offset: committedOffset }: CommittedOffset,
): Promise<boolean> {
  const deadline = new Deadline(new AbortController().signal, TIMEOUT_MS);
  const partitions = [{ partitionIndex, committedOffset, committedMetadata: "" }];
  const request = { groupId, memberId: "", topics: [{ name, partitions }] };
  const query = { groups: [{ groupId, topics: [{ name, partitionIndexes: [partitionIndex] }] }] };
  const attempt = () =>
    client.withCoordinator(deadline, { type: "group", key: groupId }, async ({ send }) => {
      const { groups } = await send(APIS.offsetFetch, 8, query);
      const current = checked(checked(groups[0]).topics[0]?.partitions[0]);
      if (Number(current.committedOffset) >= committedOffset) return true;
      const { topics } = await send(APIS.offsetCommit, 8, request);
      checked(topics[0]?.partitions[0]);
      return true;
    });
  return deadline
    .until<boolean>(`a commit of group ${groupId}`, () =>
      attempt().catch((error: unknown) => new Pending(messageOf(error))),
    )
    .catch(() => false);
}
