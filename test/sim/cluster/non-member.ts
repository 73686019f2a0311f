import { uuidFromBytes } from "../../../src/base/ids.ts";
import { ignore } from "../../../src/base/ignore.ts";
import type { Message } from "../../../src/raft/core/messages.ts";
import { RAFT_SERVICE } from "../../../src/raft/transport/peer-transport.ts";
import { encodeRaftMessage } from "../../../src/raft/transport/raft-codec.ts";
import { encodeHello } from "../../../src/rpc/hello.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { CLUSTER_ID, PEER_PORT } from "../../../src/sim/cluster/plan.ts";
import type { FaultSchedule } from "./faults.ts";

// A process that knows the cluster id and reaches the controller port, but is neither a voter nor a
// registered broker (rule `members-only-elections`).

const NON_MEMBER = { nodeId: 99, directoryId: uuidFromBytes(Buffer.alloc(16, 99)) };
const MAX_EPOCH = 2 ** 31 - 1;
const ROUND_COUNT = 5;
const ROUND_MS = 100;

/**
 * Sends Raft requests with new epochs to every node. A node that has long been without a leader
 * considers a vote request from anyone, so during other faults the epoch may rise.
 */
export async function sendAsNonMember(schedule: FaultSchedule): Promise<void> {
  const { world } = schedule;
  const host = world.rpc.host(`n${NON_MEMBER.nodeId}`);
  const hello = encodeHello({
    ...NON_MEMBER,
    clusterId: CLUSTER_ID,
    brokerEpoch: null,
    address: null,
  });
  for (let round = 0; round < ROUND_COUNT; round += 1) {
    for (const node of world.nodes) {
      const request = encodeRaftMessage(schedule.pick(requestsFor(schedule, node)));
      const stream = host.open({ host: node.machine, port: PEER_PORT }, RAFT_SERVICE, hello, {
        onOpen: () => stream.send(request),
        onMessage: ignore,
        onEnd: ignore,
      });
    }
    await world.sleep(ROUND_MS);
  }
  host.kill();
}

/** Checks that a healthy quorum keeps its leader and epoch whatever a non-member requests. */
export async function checkNonMemberIsIgnored(schedule: FaultSchedule): Promise<void> {
  const { nodes, result } = schedule.world;
  const leaders = (): string => JSON.stringify(nodes.map(({ process }) => process?.raft?.leader));
  const before = leaders();
  result.logEvent("Raft requests from a non-member, with no other fault active");
  await sendAsNonMember(schedule);
  result.check(
    "members-only-elections",
    leaders() === before,
    () => `A non-member changed the quorum leaders from ${before} to ${leaders()}`,
  );
}

function requestsFor(schedule: FaultSchedule, node: ClusterNode): readonly Message[] {
  const { leaderEpoch = 0 } = node.process?.raft?.leader ?? {};
  const epoch = schedule.pick([leaderEpoch + 1, leaderEpoch + 100, MAX_EPOCH]);
  const voter = { nodeId: node.id, directoryId: node.directoryId ?? NON_MEMBER.directoryId };
  const logEnd = { lastEpoch: leaderEpoch, endOffset: 1_000_000 };
  return [
    { kind: "vote", epoch, isPreVote: false, voter, ...logEnd },
    { kind: "vote", epoch, isPreVote: true, voter, ...logEnd },
    { kind: "endQuorumEpoch", epoch, preferredSuccessors: [NON_MEMBER] },
    { kind: "fetch", epoch, fetchOffset: 0, lastFetchedEpoch: 0, highWatermark: 0 },
  ];
}
