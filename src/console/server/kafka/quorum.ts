import { ClusterError } from "../../../client/errors.ts";
import type { SendRequest } from "../../../client/send-request.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName } from "../../../protocol/errors/kafka-error.ts";
import { CLUSTER_METADATA_TOPIC } from "../../../protocol/topic-names.ts";
import type { Quorum, QuorumMember } from "../../api/types.ts";
import { checked } from "./errors.ts";

/**
 * Describes the controller quorum, or returns null if the cluster does not support or allow that.
 * Throws ClusterError unless the broker reaches an active controller.
 */
export async function readQuorum(send: SendRequest): Promise<Quorum | null> {
  const response = await send(APIS.describeQuorum, 1, {
    topics: [{ topicName: CLUSTER_METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }],
  }).catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === "INVALID_STATE") return null;
    throw error;
  });
  if (response === null || errorName(response.errorCode) === "CLUSTER_AUTHORIZATION_FAILED")
    return null;
  const action = "describe the quorum";
  const { leaderId, leaderEpoch, highWatermark, currentVoters, observers } = checked(
    action,
    checked(action, response).topics[0]?.partitions[0],
  );
  const leader = currentVoters.find(({ replicaId }) => replicaId === leaderId);
  const leaderEndOffset = leader?.logEndOffset ?? highWatermark;
  const memberOf = (
    { replicaId, logEndOffset, lastFetchTimestamp }: (typeof observers)[number],
    role: QuorumMember["role"],
  ): QuorumMember => ({
    id: replicaId,
    role: replicaId === leaderId && role === "follower" ? "leader" : role,
    logEndOffset: logEndOffset < 0 ? null : logEndOffset,
    lag: logEndOffset < 0 ? null : Math.max(0, leaderEndOffset - logEndOffset),
    lastFetchMs: lastFetchTimestamp < 0 ? null : lastFetchTimestamp,
  });
  const members = [
    ...currentVoters.map((voter) => memberOf(voter, "follower")),
    ...observers.map((observer) => memberOf(observer, "observer")),
  ];
  return { leaderId, leaderEpoch, highWatermark, members: members.sort((a, b) => a.id - b.id) };
}

/** Returns the metadata offset that a broker has applied. Under KRaft, that is the epoch of its finalized features. */
export async function readMetadataOffset(send: SendRequest): Promise<number> {
  const software = { clientSoftwareName: "holdfast", clientSoftwareVersion: "1" };
  return (await send(APIS.apiVersions, 3, software)).finalizedFeaturesEpoch;
}
