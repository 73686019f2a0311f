// Decides which parts of a sample are still current. The supervisor of a test cluster knows of a fault before any sample does.
import {
  ADVICE_FOR_CODE,
  describeBlockedLinks,
  electableAmong,
  explainNoController,
  explainStranded,
  isBlockedBetween,
} from "../../../kit/targets/supervisor/state/quorum.ts";
import type { Supervisor } from "../../../kit/targets/supervisor/supervisor.ts";
import { NO_METADATA_LOSS } from "../../../kit/targets/supervisor/state/wiped-disks.ts";
import type { NodeSummary, Outage, PartitionSummary, Quorum } from "../../api/types.ts";
import type { Sample } from "./sample.ts";

const NO_BROKER = "Connection lost: no broker responds.";
const NO_CONTROLLER = "No active controller responds, so no leader or ISR can be confirmed.";
const REMEDY = "If this lasts, start, resume or reconnect the nodes that are down.";

/** The part of a supervisor that tells the state of the nodes without a request. */
export type Witness = Pick<Supervisor, "nodes" | "activeFaults" | "wipes">;

/** A sample, together with what is known now about the nodes. */
export interface Assessment {
  readonly sample: Sample;
  readonly nodes: readonly NodeSummary[];
  readonly quorum: Quorum | null;
  readonly outage: Outage | null;
  readonly hasAllGroups: boolean;
  readonly hasAllTransactions: boolean;
  /** Whether there is no outage, and the node is online. */
  readonly confirms: (nodeId: number) => boolean;
  /** Whether a partition's state is current. An offline member of the ISR is about to change it. */
  readonly isCurrent: (partition: PartitionSummary) => boolean;
}

/** `isConnected` is whether the latest attempt to take a sample has reached a broker. */
export function assess(sample: Sample, isConnected: boolean, supervisor?: Witness): Assessment {
  const nodes = nodesOf(sample, isConnected, supervisor);
  const links = supervisor?.activeFaults.links ?? [];
  const outage = outageOf({ sample, nodes, isConnected, links, supervisor });
  const quorum = outage === null ? sample.quorum : null;
  const isCutOff = (id: number) => quorum !== null && isBlockedBetween(links, id, quorum.leaderId);
  const onlineIds = nodes.filter((node) => node.isOnline && !isCutOff(node.id)).map(({ id }) => id);
  const confirms = (id: number) => outage === null && onlineIds.includes(id);
  // Any broker that leads a partition may be a coordinator.
  const hasAll = !outage && nodes.every((node) => node.leaderCount === 0 || confirms(node.id));
  return {
    sample,
    nodes,
    quorum,
    outage,
    hasAllGroups: hasAll && sample.hasAllGroups,
    hasAllTransactions: hasAll && sample.hasAllTransactions,
    confirms,
    isCurrent: ({ leader, isr }) => (leader === null ? outage === null : isr.every(confirms)),
  };
}

/** The supervisor knows all nodes, and knows at once when one stops running. */
function nodesOf({ nodes }: Sample, isConnected: boolean, supervisor?: Witness): NodeSummary[] {
  if (supervisor === undefined)
    return nodes.map((node) => ({ ...node, state: null, isOnline: node.isOnline && isConnected }));
  return supervisor.nodes
    .map(({ info: { id, roles, state, advertisedAddress }, config }) => {
      const sampled = nodes.find((node) => node.id === id);
      return {
        id,
        roles,
        address: advertisedAddress,
        rack: config["broker.rack"],
        isOnline: sampled?.isOnline === true && isConnected && state === "running",
        state,
        leaderCount: sampled?.leaderCount ?? 0,
        replicaCount: sampled?.replicaCount ?? (nodes.length === 0 ? null : 0),
      };
    })
    .sort((a, b) => a.id - b.id);
}

interface Evidence extends Pick<Assessment, "sample" | "nodes"> {
  readonly isConnected: boolean;
  readonly links: Witness["activeFaults"]["links"];
  readonly supervisor: Witness | undefined;
}

function outageOf(evidence: Evidence): Outage | null {
  const { sample, isConnected, links, supervisor } = evidence;
  const { formerVoterIds, strandedBrokerIds } = supervisor?.wipes.loss ?? NO_METADATA_LOSS;
  const voters = votersOf(evidence);
  const electable = electableAmong(voters, links, formerVoterIds);
  const isQuorumLost = voters.length > 0 && electable.length === 0;
  const faults = [...describeNodes(evidence, isQuorumLost), ...describeBlockedLinks(links)];
  if (isQuorumLost) {
    const all = explainNoController(voters, links, faults, formerVoterIds);
    return { isQuorumLost, explanation: all.filter((each) => !ADVICE_FOR_CODE.includes(each)) };
  }
  const leader = electable.find(({ id }) => id === sample.quorum?.leaderId);
  const hasLeader = sample.quorum === null || leader?.state === "running";
  if (isConnected && sample.isCurrent && hasLeader) return null;
  const [remedy = REMEDY] = explainStranded(strandedBrokerIds);
  return {
    isQuorumLost,
    explanation: [isConnected ? NO_CONTROLLER : NO_BROKER, ...faults, remedy],
  };
}

/** A quorum that has been described may have fewer voters than the cluster has controllers. */
function votersOf({ sample, nodes, isConnected }: Evidence) {
  const described = sample.nodes.filter(({ roles }) => roles.includes("controller"));
  return nodes
    .filter(({ roles }) => roles.includes("controller"))
    .filter(({ id }) => described.length === 0 || described.some((voter) => voter.id === id))
    .map(({ id, roles, isOnline, state }) => {
      const isBroker = roles.includes("broker");
      // Without a supervisor, a voter counts as down only if it is an offline broker and another broker responds.
      const isDown = isBroker && !isOnline && isConnected && !sample.isCurrent;
      return { id, isBroker, state: state ?? (isDown ? "stopped" : "running") };
    });
}

function describeNodes({ nodes, supervisor }: Evidence, isQuorumLost: boolean): string[] {
  return nodes.flatMap(({ id, roles, state, isOnline }) => {
    if (state === null)
      return roles.includes("broker") && !isOnline ? `Node ${id} is offline.` : [];
    if (state === "starting" && isQuorumLost) return `Node ${id} is waiting for the quorum.`;
    if (state === "running") return [];
    return supervisor?.nodes.find((node) => node.id === id)?.describeState() ?? [];
  });
}
