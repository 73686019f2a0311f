import type { FileRule } from "../../base/disk-fault-schema.ts";
import type { LedgerOptions } from "../../intercept/ledger/host.ts";
import type { LinkFault, NodeAddress } from "../../rpc/faulty-rpc.ts";
import type { Broker } from "../broker.ts";
import type { InterceptorCalls, InterceptorMessage } from "../../intercept/supervised/calls.ts";

// The messages on the IPC channel between a node and its parent process.

/**
 * The environment variable with which the test kit's supervisor enables {@link NodeCalls}. It has no
 * effect on a process without an IPC channel.
 */
export const SUPERVISED_VARIABLE = "HOLDFAST_SUPERVISED";

/** A partition's state in a node's metadata. */
export interface PartitionView {
  readonly topic: string;
  readonly partition: number;
  readonly leader: number | null;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly elr: readonly number[];
}

/** The cluster as one node sees it. It is the metadata that the node serves to clients. */
export interface NodeView {
  /** The last applied offset of the metadata log. Of two views, the higher offset is the newer. */
  readonly offset: number;
  /** The last committed offset, from an active controller whose broker may not have applied it yet. */
  readonly committedOffset?: number;
  readonly controllerId: number | null;
  /** The node ids in the latest voter set of the node's metadata log. Only Holdfast reports them. */
  readonly voterIds?: readonly number[];
  /** Whether the node is about to become a voter by itself, as it does after a wipe. */
  readonly isJoiningQuorum: boolean;
  /** The brokers that are not fenced. */
  readonly brokers: readonly { readonly id: number; readonly epoch: number }[];
  readonly partitions: readonly PartitionView[];
  /** One sentence for each readiness check that fails, apart from `isJoiningQuorum`. */
  readonly failedChecks: readonly string[];
  /** Whether the node applies no metadata changes, because it cannot write its metadata log. Only Holdfast reports it. */
  readonly hasMetadataLogFailed?: boolean;
  /** Whether a log directory is offline, which only a restart ends. Only Holdfast reports it. */
  readonly hasOfflineDirectory?: boolean;
  /** One sentence for each problem that leaves the node ready, such as a full disk. Only Holdfast reports them. */
  readonly degradedChecks?: readonly string[];
}

/** The offsets of a local replica's log. */
export interface ReplicaView {
  readonly logStartOffset: number;
  /** Everything below this offset survives a power loss. */
  readonly fsyncedOffset: number;
  readonly highWatermark: number;
  readonly logEndOffset: number;
}

/**
 * What the supervisor can call on a node. Calls run in order, and a fault is in force when the node
 * sends the result. To add a call, declare it here and implement it in supervision.ts.
 */
export interface NodeCalls extends InterceptorCalls {
  /** Lets the node start. The faults that were sent before are in force from its first disk access. */
  begin(input: {
    readonly nodes: readonly NodeAddress[];
    readonly ledger: LedgerOptions | null;
  }): null;
  /** Returns null until the node has opened its metadata log. */
  view(input: null): NodeView | null;
  /** The result has the order of `ids`, with null for a partition of which the node has no usable log. */
  replicas(input: {
    readonly ids: readonly { readonly topic: string; readonly partition: number }[];
  }): readonly (ReplicaView | null)[];
  setLinkFaults(input: {
    readonly links: readonly (LinkFault & { readonly from: number; readonly to: number })[];
  }): null;
  /** The supervisor has validated `rule`. */
  addDiskFault(input: { readonly faultId: number; readonly rule: FileRule }): null;
  removeDiskFault(input: { readonly faultId: number }): null;
  /** Returns whether a client's connection from this port is open. */
  isConnected(input: { readonly clientPort: number }): boolean;
  /** Makes Metadata and FindCoordinator keep reporting the state of this moment, or the current one again. */
  lagMetadata(input: { readonly isLagging: boolean }): null;
  skewClock(input: { readonly ms: number }): null;
  /** Forgets the producers of a local replica that have no open transaction in it. */
  expireProducers(input: { readonly topic: string; readonly partition: number }): null;
  /** Begins to remove a transactional id. It does nothing unless the node coordinates it, and it is idle. */
  expireTransactionalId(input: { readonly transactionalId: string }): null;
  /** Expires the SASL sessions of one user, or of all but `exemptUser`. Returns their number. */
  expireSessions(input: { readonly user: string | null; readonly exemptUser: string }): number;
  /** Reads the client listeners' key stores again. Returns the reason if that fails. */
  reloadCertificates(input: null): string | null;
}

export type NodeCallName = keyof NodeCalls;
export type NodeCallInput<Name extends NodeCallName> = Parameters<NodeCalls[Name]>[0];
export type NodeCallOutput<Name extends NodeCallName> = ReturnType<NodeCalls[Name]>;

/** The implementation of the calls. */
export type NodeHandlers = {
  readonly [Name in NodeCallName]: (input: NodeCallInput<Name>) => NodeCallOutput<Name>;
};

/** A message from the supervisor to a node. */
export interface NodeCall<Name extends NodeCallName = NodeCallName> {
  readonly id: number;
  readonly name: Name;
  readonly input: NodeCallInput<Name>;
}

/** A message from a node to its parent process. It is sent regardless of the log level. */
export type BrokerMessage =
  /** The node has started, and all its ports are open. */
  | { readonly kind: "listening"; readonly listeners: Broker["listeners"] }
  /** The result of a {@link NodeCall}. */
  | { readonly kind: "result"; readonly id: number; readonly output: unknown }
  /** A disk fault that the supervisor injected has hit once. */
  | { readonly kind: "fault-hit"; readonly faultId: number }
  | InterceptorMessage;

/** Sends a message to the parent process, if there is an IPC channel, and then calls `onSent`. */
export function notifyParent(message: BrokerMessage, onSent: () => void = () => undefined): void {
  // Ignore send errors: the "disconnect" event reports a parent that has exited.
  process.send?.(message, undefined, undefined, onSent);
}
