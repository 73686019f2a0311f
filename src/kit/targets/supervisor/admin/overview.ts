import { Pending } from "../../../../client/wait.ts";
import type { ClusterOverview } from "../../../../faults/model/fault-target.ts";
import type { RequestLogEntry } from "../../../../intercept/supervised/request-log.ts";
import type { NodeInfo } from "../../../control/api/types.ts";
import type { Admin } from "./admin.ts";
import { groupsWithMembers } from "./expiry.ts";
import { describeConfigs } from "./configs.ts";

/** Describes the brokers and topics, and the groups whose members have sent one of `requests`. */
export async function overviewOf(
  admin: Admin,
  nodes: readonly NodeInfo[],
  requests: readonly RequestLogEntry[],
): Promise<ClusterOverview> {
  const snapshot = await admin.until("the topics", (each) => each);
  const { partitions } = snapshot;
  const groups = groupsWithMembers(requests);
  const names = [...new Set(partitions.map(({ topic }) => topic))];
  const configs = await describeConfigs(admin, "topic", names);
  const topics = names.map((name, index) => {
    const valueOf = (key: string) => configs[index]?.find((each) => each.name === key)?.value ?? "";
    return {
      name,
      replicas: partitions.filter(({ topic }) => topic === name).map(({ replicas }) => replicas),
      minInsyncReplicas: Number(valueOf("min.insync.replicas")),
      isCompacted: valueOf("cleanup.policy").includes("compact"),
      fsyncsEachWrite: valueOf("flush.messages") === "1",
    };
  });
  return {
    brokerIds: nodes.filter(({ roles }) => roles.includes("broker")).map(({ id }) => id),
    topics,
    groups,
    coordinatorIds: groups
      .map((group) => snapshot.findCoordinator({ group }))
      .flatMap((node) => (node instanceof Pending ? [] : node.id)),
    topicsReadWithoutGroup: topicsReadWithoutGroup(requests),
  };
}

/** An offset lookup counts as a read, because a client need not fetch a table that is empty. */
export function topicsReadWithoutGroup(
  requests: readonly Pick<RequestLogEntry, "api" | "groups" | "topics">[],
): string[] {
  const topicsOf = (some: typeof requests) =>
    new Set(some.flatMap(({ topics }) => topics.map(({ topic }) => topic)));
  const ofGroups = topicsOf(requests.filter(({ groups }) => groups.length > 0));
  const read = topicsOf(requests.filter(({ api }) => api === "Fetch" || api === "ListOffsets"));
  return [...read.difference(ofGroups)];
}
