// The public types of the faults that ../table.ts defines. They cannot derive from its schemas, because users do not
// have zod. A fault has the same name in plans, the control API, the CLI, the timeline and reports.
import type { TargetInfo } from "../../timeline/source.ts";
import type { RequestAction } from "../../intercept/faults/action-types.ts";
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
export type ClusterFault<Node = NodeSelector> =
  | {
      readonly kind: "kill" | "power-off" | "pause" | "resume" | "stop" | "restart" | "wipe-disk";
      readonly nodes: readonly Node[];
    }
  | {
      readonly kind: "start";
      readonly nodes: readonly Node[];
      /** Whether to wait until the nodes serve clients. Default: true. */
      readonly wait?: boolean | undefined;
    }
  | { readonly kind: "skew-clock"; readonly nodes: readonly Node[]; readonly ms: number }
  | { readonly kind: "isolate"; readonly node: Node }
  | {
      readonly kind: "partition-network";
      readonly groups: readonly (readonly Node[])[];
      readonly oneWay?: boolean | undefined;
    }
  | {
      readonly kind: "degrade";
      readonly from: Node;
      readonly to: Node;
      readonly latencyMs: number;
    }
  | { readonly kind: "heal" }
  | ({ readonly kind: "disk-fault"; readonly node: Node } & DiskFaultRule)
  | { readonly kind: "change-address"; readonly node: Node }
  | { readonly kind: "expire-sessions" }
  | { readonly kind: "expire-transactional-id"; readonly transactionalId: string }
  | {
      readonly kind: "add-partitions";
      readonly topic: string;
      /** Default: 1. */
      readonly count?: number | undefined;
    }
  | {
      readonly kind: "configure-topic";
      readonly topic: string;
      /** Null removes a config, so that the brokers' default applies. */
      readonly config: Readonly<Record<string, string | number | boolean | null>>;
    }
  | {
      readonly kind: "reassign";
      readonly topic: string;
      readonly partition: number;
      readonly replicas: readonly number[];
    }
  | {
      readonly kind: "elect-unclean" | "expire-producers";
      readonly topic: string;
      readonly partition: number;
    }
  | {
      readonly kind: "move-leader";
      readonly topic: string;
      readonly partition: number;
      /** The id of the new leader. Default: any other in-sync replica. */
      readonly to?: number | undefined;
    }
  | {
      readonly kind: "move-coordinator";
      readonly group?: string | undefined;
      readonly transactionalId?: string | undefined;
      /** The id of the new coordinator. Default: any other in-sync replica. */
      readonly to?: number | undefined;
    }
  | { readonly kind: "rebalance"; readonly group: string };

/**
 * What a target can do to an application.
 *
 * - `requests`: hold, fail, drop and delay its requests, and respond with stale metadata.
 * - `processes`: kill, pause, stop and start nodes, and wipe their disks.
 * - `power`: discard what a node has not fsynced.
 * - `network`: block and delay the traffic between nodes.
 * - `disks`: fail and delay a node's disk.
 * - `clocks`: skew a node's clock.
 * - `admin`: move leaders and coordinators, make groups rebalance, change topics, remove members from groups, and
 *   abort transactions. These are Kafka requests.
 * - `internals`: make a broker forget producer ids, transactional ids and SASL sessions, which no Kafka request does.
 * - `application`: kill, restart and freeze the application itself.
 */
export type Capability = (typeof CAPABILITIES)[number];
export const CAPABILITIES = [
  "requests",
  "processes",
  "power",
  "network",
  "disks",
  "clocks",
  "admin",
  "internals",
  "application",
] as const;

/**
 * The most that each kind of target can do. The capability `application` is the run's, not the target's. Holdfast
 * has `power` only while it emulates the page cache.
 */
export const TARGET_CAPABILITIES: Readonly<Record<TargetKind, readonly Capability[]>> = {
  holdfast: CAPABILITIES.filter((each) => each !== "application"),
  kafka: ["requests", "processes", "network", "admin"],
};

/** `"kafka"` is an Apache Kafka cluster that Holdfast has started. */
export type TargetKind = TargetInfo["kind"];

/** A fault on one instance of the application: SIGKILL, SIGTERM or SIGSTOP, after which it runs again. */
export type ApplicationFaultKind =
  | "application-crash"
  | "application-restart"
  | "application-freeze";

/**
 * A timeout at a coordinator, for the sender of a request: of its session as a member of a group, or of its
 * open transaction.
 */
export type ExpiryFaultKind = "expire-member" | "expire-transaction";

/** A fault on the calls to a dependency, such as a database. */
export type DependencyFaultKind = `dependency-${
  | "reset"
  | "lost-response"
  | "error"
  | "error-after-effect"
  | "down"
  | "failover"
  | "read-only"
  | "slow"
  | "hang"}`;

/** The faults that a report can show, but that are no step of a plan. */
export const UNPLANNED_FAULT_KINDS = [
  "crash",
  "lag-metadata",
  "rotate-certificate",
  "grant-acl",
  "deny-acl",
  "revoke-acl",
] as const;

/**
 * The name of a fault. A request action, such as `drop-response`, is also the name of its fault.
 * `crash` is the exit of a node that no fault has caused, for example after a failed fsync.
 */
export type FaultKind =
  | ClusterFault["kind"]
  | RequestAction["action"]
  | ApplicationFaultKind
  | ExpiryFaultKind
  | DependencyFaultKind
  | (typeof UNPLANNED_FAULT_KINDS)[number];
