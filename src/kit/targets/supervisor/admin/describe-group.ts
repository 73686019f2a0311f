import { ClusterError } from "../../../../client/errors.ts";
import { Pending } from "../../../../client/wait.ts";
import { APIS } from "../../../../protocol/apis.ts";
import { errorName } from "../../../../protocol/errors/kafka-error.ts";
import type { DescribeGroupsResponse } from "../../../../protocol/messages/15-describe-groups.ts";
import type { ConsumerGroupDescribeResponse } from "../../../../protocol/messages/69-consumer-group-describe.ts";
import type { ShareGroupDescribeResponse } from "../../../../protocol/messages/77-share-group-describe.ts";
import type { Coordinator } from "./admin.ts";

export type ClassicGroup = DescribeGroupsResponse["groups"][number] & { readonly kind: "classic" };
/** A group whose coordinator assigns the partitions: one of the consumer protocol (KIP-848), or a share group. */
export type ConsumerGroup = (
  | ConsumerGroupDescribeResponse
  | ShareGroupDescribeResponse
)["groups"][number] & { readonly kind: "consumer" | "share" };
export type Group = ClassicGroup | ConsumerGroup;

/** Describes a group of any type. Each protocol has its own request, to which a group of another protocol does not exist. */
export async function describeGroup(
  { send }: Coordinator,
  groupId: string,
): Promise<Group | Pending> {
  const options = { includeAuthorizedOperations: false };
  const classic = await send(APIS.describeGroups, 5, { groups: [groupId], ...options });
  if (classic instanceof Pending) return classic;
  const [group] = classic.groups;
  if (group === undefined) return new Pending("The coordinator did not describe the group.");
  if (group.groupState !== "Dead") return { kind: "classic", ...group };
  const request = { groupIds: [groupId], ...options };
  for (const kind of ["consumer", "share"] as const) {
    const response = await (kind === "consumer"
      ? send(APIS.consumerGroupDescribe, 0, request)
      : send(APIS.shareGroupDescribe, 1, request).catch(noGroupsIfUnsupported));
    if (response instanceof Pending) return response;
    // UNSUPPORTED_VERSION means that the cluster has that protocol disabled.
    const found = response.groups.find(
      ({ errorCode }) =>
        !["GROUP_ID_NOT_FOUND", "UNSUPPORTED_VERSION"].includes(errorName(errorCode)),
    );
    if (found !== undefined) return { kind, ...found };
  }
  return { kind: "classic", ...group };
}

/** Kafka 3.9 has no ShareGroupDescribe. */
function noGroupsIfUnsupported(error: unknown): { groups: never[] } {
  if (error instanceof ClusterError && error.code === "INVALID_STATE") return { groups: [] };
  throw error;
}
