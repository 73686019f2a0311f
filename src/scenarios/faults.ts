// The fault vocabulary. A fault has the same name in plans, the control API, the CLI, the ledger and reports.
import type { RequestAction } from "../intercept/faults/action-types.ts";
import type { DiskFaultRule } from "./disk-faults.ts";

/**
 * One or more nodes: a node id, `"all"`, `"controller"` (the active controller),
 * `"leader:TOPIC/PARTITION"`, `"coordinator:GROUP"` or `"transaction-coordinator:TRANSACTIONAL_ID"`.
 */
export type NodeSelector =
  | number
  | "all"
  | "controller"
  | `leader:${string}/${number}`
  | `coordinator:${string}`
  | `transaction-coordinator:${string}`;

/**
 * A fault on nodes, the network between them, or their disks, or the end of such a fault. Its `kind` is
 * the name of the control operation that injects it, and its other properties are that operation's input.
 */
export type ClusterFault =
  | {
      readonly kind: "kill" | "power-off" | "pause" | "resume" | "stop" | "restart" | "wipe-disk";
      readonly nodes: readonly NodeSelector[];
    }
  | {
      readonly kind: "start";
      readonly nodes: readonly NodeSelector[];
      /** Whether to wait until the nodes serve clients. Default: true. */
      readonly wait?: boolean | undefined;
    }
  | { readonly kind: "skew-clock"; readonly nodes: readonly NodeSelector[]; readonly ms: number }
  | { readonly kind: "isolate"; readonly node: NodeSelector }
  | {
      readonly kind: "partition-network";
      readonly groups: readonly (readonly NodeSelector[])[];
      readonly oneWay?: boolean | undefined;
    }
  | {
      readonly kind: "degrade";
      readonly from: NodeSelector;
      readonly to: NodeSelector;
      readonly latencyMs: number;
    }
  | { readonly kind: "heal" }
  | ({ readonly kind: "disk-fault"; readonly node: NodeSelector } & DiskFaultRule)
  | { readonly kind: "move-leader"; readonly topic: string; readonly partition: number }
  | {
      readonly kind: "move-coordinator";
      readonly group?: string | undefined;
      readonly transactionalId?: string | undefined;
    }
  | { readonly kind: "rebalance"; readonly group: string };

/**
 * The name of a fault.
 *
 * - `crash` is the exit of a node that no fault has caused, for example after a failed fsync.
 * - A request action, such as `drop-response`, is also the name of its fault.
 */
export type FaultKind =
  | ClusterFault["kind"]
  | RequestAction["action"]
  | "application-crash"
  | "crash"
  | "expire-sessions"
  | "rotate-certificate"
  | "grant-acl"
  | "deny-acl"
  | "revoke-acl";
