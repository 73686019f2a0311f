import type { Address } from "../../../base/address.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import type { LedgerOptions } from "../../../intercept/ledger/host.ts";
import type { BrokerConfig } from "../../../server/config/keys.ts";
import type {
  BrokerMessage,
  NodeCallInput,
  NodeCallName,
  NodeCallOutput,
  NodeView,
  ReplicaView,
} from "../../../server/process/parent.ts";
import type { NodeLogEntry } from "../../control/api/ipc.ts";
import type { NodeInfo, NodeState } from "../../control/api/types.ts";
import type { NodeLog } from "./node-log.ts";

/** The topics, groups and transactional ids that an operation or a request names. */
export interface Subjects {
  readonly topics?: readonly string[];
  readonly groups?: readonly string[];
  readonly transactionalIds?: readonly string[];
}

/** A topic partition. */
export interface PartitionId {
  readonly topic: string;
  readonly partition: number;
}

/** How long a node may take to report its view before it is considered unresponsive. */
export const VIEW_TIMEOUT_MS = 2_000;

/** Callbacks for the events of a node. */
export interface NodeListeners {
  /** The cluster has a new node. This comes before its other events. */
  readonly onAdd: (node: SupervisedNode) => void;
  /** The node has a new interceptor. Calls that are made now take effect before its first request. */
  readonly onSpawn: (node: SupervisedNode) => void;
  /** Returns the ledger that the node's new interceptor is to write, if any. */
  readonly newLedger: (node: SupervisedNode) => LedgerOptions | null;
  readonly onMessage: (node: SupervisedNode, message: BrokerMessage) => void;
  /** The node has logged a line. `parse` is called only if the owner wants the logs. */
  readonly onLine: (node: SupervisedNode, parse: () => Omit<NodeLogEntry, "node">) => void;
  /** The node's process is about to get a signal that ends it. */
  readonly onEnding: (node: SupervisedNode) => void;
  /** The node's `info` has changed. */
  readonly onChange: (node: SupervisedNode) => void;
}

/** The broker configs that the supervisor itself needs. */
export type NodeConfig = Pick<
  BrokerConfig,
  "broker.rack" | "broker.session.timeout.ms" | "group.min.session.timeout.ms"
>;

export interface PartitionOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

/** The supervisor's interface to a node of any target. A `ProcessNode` can also be killed and started. */
export interface SupervisedNode {
  readonly id: number;
  readonly log: NodeLog;
  readonly isBroker: boolean;
  readonly isController: boolean;
  /** The address at which applications on this machine reach the node. Requests to it pass the interceptor. */
  readonly address: Address;
  /** The broker's own address, behind any proxy, and the supervisor's credentials for it. */
  readonly endpoint: Address & { readonly security: ConnectionSecurity };
  readonly config: NodeConfig;
  /** False while the node is down. Its interceptor has then ended, and its ledger is complete. */
  readonly hasProcess: boolean;
  /** False for a process of an older build, which reports no view and accepts no faults. */
  readonly acceptsCalls: boolean;
  readonly state: NodeState;
  readonly info: NodeInfo;
  /** Describes the node's state in a sentence, with the reason if it crashed. */
  describeState(): string;
  /** Calls the node without waiting for the result. Does nothing if the node is down. */
  send<Name extends NodeCallName>(name: Name, input: NodeCallInput<Name>): void;
  /**
   * Calls the node and waits for the result, which is undefined if the node cannot respond because it is
   * down or paused. Rejects with TIMEOUT if the node hangs.
   */
  call<Name extends NodeCallName>(
    name: Name,
    input: NodeCallInput<Name>,
  ): Promise<NodeCallOutput<Name> | undefined>;
  /** Returns the node's view of the cluster, or null if it is not running or does not respond. */
  view(timeoutMs?: number): Promise<NodeView | null>;
  /** Only the nodes of an external cluster have it. Their shared view lacks all that has not been passed to it. */
  watch?(subjects: Subjects): void;
  /** Returns the offsets of the node's replica, or null if it has none or does not respond in time. */
  replica(id: NodeCallInput<"replica">, timeoutMs: number): Promise<ReplicaView | null>;
  /** Returns the high watermarks of partitions that the node leads. It is for a node without `/metrics`. */
  highWatermarks?(ids: readonly NodeCallInput<"replica">[]): Promise<readonly PartitionOffset[]>;
}
