import { APIS } from "../../protocol/apis.ts";
import type { DescribeQuorumResponse } from "../../protocol/messages/55-describe-quorum.ts";
import type { ReplicaKey, VoterChange } from "../../raft/core/voters.ts";
import type { QuorumDescription } from "../../raft/raft-client.ts";
import { command, type ControllerCommand, type ControllerContext } from "./commands.ts";
import { type ControllerResult, errorFields } from "./core/controller.ts";
import { validateNode } from "./node-validation.ts";
import { CLUSTER_METADATA_TOPIC } from "../../protocol/topic-names.ts";

type ReplicaState =
  DescribeQuorumResponse["topics"][number]["partitions"][number]["currentVoters"][number];

/**
 * The DescribeQuorum command. It is read-only, but runs on the active controller because only the
 * Raft leader knows each replica's progress.
 */
export const DESCRIBE_QUORUM = command(APIS.describeQuorum, {
  requires: "Describe",
  decide: (_request, context) => () => ({
    records: [],
    response: description(context),
    respondsImmediately: true,
  }),
  errorResponse: (_request, _response, error) => ({ ...errorFields(error), topics: [], nodes: [] }),
});

function description(context: ControllerContext): DescribeQuorumResponse {
  const quorum = context.quorum();
  const { voters, leaderEpoch, highWatermark } = quorum;
  const isVoter = ({ nodeId, directoryId }: ReplicaKey): boolean =>
    voters.some((voter) => voter.nodeId === nodeId && voter.directoryId === directoryId);
  const partition = {
    partitionIndex: 0,
    ...errorFields(),
    leaderId: context.nodeId,
    leaderEpoch,
    highWatermark,
    currentVoters: voters.map((voter) => replicaState(quorum, voter, context)),
    observers: quorum.replicas
      .filter((replica) => !isVoter(replica))
      .map((replica) => replicaState(quorum, replica, context)),
  };
  return {
    ...errorFields(),
    topics: [{ topicName: CLUSTER_METADATA_TOPIC, partitions: [partition] }],
    nodes: voters.map(({ nodeId, endpoints }) => ({ nodeId, listeners: [...endpoints] })),
  };
}

/**
 * Describes one Raft replica for DescribeQuorum. Timestamps are converted to wall-clock time, with
 * -1 for "never".
 */
function replicaState(
  { replicas, endOffset }: QuorumDescription,
  { nodeId, directoryId }: ReplicaKey,
  context: ControllerContext,
): ReplicaState {
  const id = { replicaId: nodeId, replicaDirectoryId: directoryId };
  const { nowMs, wallMs } = context;
  const wall = wallMs();
  if (nodeId === context.nodeId) {
    // The leader is always caught up with itself.
    const times = { lastFetchTimestamp: wall, lastCaughtUpTimestamp: wall };
    return { ...id, logEndOffset: endOffset, ...times };
  }
  const progress = replicas.find(
    (each) => each.nodeId === nodeId && each.directoryId === directoryId,
  );
  const now = nowMs();
  const timeOf = (ms = -Infinity): number =>
    Number.isFinite(ms) ? Math.round(wall - (now - ms)) : -1;
  return {
    ...id,
    logEndOffset: progress?.endOffset ?? -1,
    lastFetchTimestamp: timeOf(progress?.fetchedAtMs),
    lastCaughtUpTimestamp: timeOf(progress?.caughtUpAtMs),
  };
}

/**
 * The AddRaftVoter command (KIP-853). RaftClient.changeVoters throws if the change is not possible
 * now.
 */
export const ADD_RAFT_VOTER = command(APIS.addRaftVoter, {
  requires: "Alter",
  decide: ({ voterId, voterDirectoryId, listeners }) => {
    validateNode({ nodeId: voterId, endPoints: listeners }, "INVALID_REQUEST");
    const voter = { nodeId: voterId, directoryId: voterDirectoryId, endpoints: listeners };
    return () => voterChangeResult({ kind: "add", voter });
  },
  errorResponse: (_request, _response, error) => ({ throttleTimeMs: 0, ...errorFields(error) }),
});

export const REMOVE_RAFT_VOTER = command(APIS.removeRaftVoter, {
  requires: "Alter",
  decide: ({ voterId, voterDirectoryId }) => {
    const voter = { nodeId: voterId, directoryId: voterDirectoryId };
    return () => voterChangeResult({ kind: "remove", voter });
  },
  errorResponse: (_request, _response, error) => ({ throttleTimeMs: 0, ...errorFields(error) }),
});

function voterChangeResult(voterChange: VoterChange): ControllerResult<{
  throttleTimeMs: number;
  errorCode: number;
  errorMessage: string | null;
}> {
  return { records: [], voterChange, response: { throttleTimeMs: 0, ...errorFields() } };
}

/** Controller commands that describe or change the Raft quorum. */
export const QUORUM_COMMANDS: readonly ControllerCommand[] = [
  DESCRIBE_QUORUM,
  ADD_RAFT_VOTER,
  REMOVE_RAFT_VOTER,
];
