// The table of faults. The schemas of plans and of the control API, the checks of a target's capabilities, the
// cleanup after a step and the sentences in reports follow from it. The request actions have their table in
// src/intercept, because the brokers apply them.
import * as z from "zod";
import { diskRule } from "../base/disk-fault-schema.ts";
import { ACTION_NAMES } from "../intercept/faults/actions.ts";
import { type CallRule, type DependencyProtocol, READ_ONLY } from "./model/dependency.ts";
import { selector } from "./fault-schemas.ts";
import {
  type ApplicationFaultKind,
  type Capability,
  type ClusterFault,
  type DependencyFaultKind,
  type ExpiryFaultKind,
  type NodeSelector,
  UNPLANNED_FAULT_KINDS,
} from "./model/faults.ts";
import {
  type DependencyFault,
  isDependencyFault,
  type PlannedFault,
  type PlannedNode,
  type RelativeFault,
  type RequestFault,
  type Trigger,
} from "./model/plan.ts";
import { DISCARD } from "./steps/steps.ts";
import { type HeldRequest, TRIGGER_APIS } from "./model/fault-target.ts";
import type { ScenarioRun } from "./model/types.ts";

export type ClusterFaultKind = ClusterFault["kind"];

/** The properties of a kind of fault, other than `kind`. */
type PropertiesOf<Kind, Node = NodeSelector, Fault = ClusterFault<Node>> = Fault extends {
  readonly kind: infer Kinds;
}
  ? Kind extends Kinds
    ? Omit<Fault, "kind">
    : never
  : never;

/** A fault that has been injected. In place of each selector, it has the ids of the nodes that this has named. */
export type Injected<Kind> = PropertiesOf<Kind, number | string>;

/** A fault on the cluster. The supervisor's operation of the same name applies it. */
interface ClusterFaultDefinition<Kind> {
  readonly needs: Capability;
  /** The schema of each property. They are also the input of the operation. */
  readonly schema: {
    readonly [Key in keyof PropertiesOf<Kind>]-?: z.ZodType<PropertiesOf<Kind>[Key]>;
  };
  /** Whether the operation waits for nodes to start or for replicas to catch up, which can take minutes. */
  readonly isSlow?: true;
  /** Says what has happened, for reports. An operation that ends a fault, or that consists of others, has none. */
  sentence?(fault: Injected<Kind>): string;
  /**
   * Returns the fault that reverts this one, given the operation's result. A fault on nodes or on the network needs
   * none for that: after it, a step heals the network, and resumes and starts all nodes.
   */
  undo?(fault: PropertiesOf<Kind>, result: object): ClusterFault;
  /**
   * Lets a plan omit the partition or the group, which the trigger's request then names. Returns null if it names
   * none.
   */
  aimAt?(request: HeldRequest, to: number | undefined): ClusterFault | null;
}

/** A fault on the instance that has sent the trigger's request, or without a trigger, on any instance. */
interface ApplicationFaultDefinition {
  readonly needs: readonly Capability[];
  /** Resolves when the instance runs again, or with false if it was not running. */
  apply(run: ScenarioRun, request?: HeldRequest, trigger?: Trigger): Promise<boolean>;
  sentence(subject: string): string;
}

/** A coordinator's timeout for the sender of a request. `TargetSession.expire` applies it. */
interface ExpiryFaultDefinition {
  readonly needs: readonly Capability[];
  /** The condition that the request must meet. It ends the sentence "No request …". */
  readonly requirement: string;
  /** `name` is that of the group or the transactional id. */
  sentence(name: string): string;
}

/** A fault on a call to a dependency. Its relay applies the action. */
interface DependencyFaultDefinition<Fault> {
  /** The schema of each property other than `kind`. */
  readonly schema: z.ZodRawShape;
  action(fault: Fault): CallRule["fault"];
  /** Says what has happened to the call or, for an outage, to the dependency. */
  predicate(fault: Fault): string;
}

/** A century. Without a limit, a node's timestamps could exceed the safe integers. */
const MAX_SKEW_MS = 100 * 365 * 86_400_000;

const count = z.int32().min(0);
const name = z.string().min(1);
const node = selector;
const nodes = z.array(selector).min(1).describe("The nodes");
const topic = name.describe("The topic");
const partition = { topic, partition: count.describe("The partition") };
const successorId = count.optional().describe("The id of the node to move to; default any other");

const TABLE = {
  kill: onProcesses("was killed"),
  "power-off": { ...onProcesses("lost power"), needs: "power" },
  pause: onProcesses("was paused"),
  resume: { needs: "processes", schema: { nodes } },
  stop: onProcesses("was shut down"),
  start: {
    needs: "processes",
    schema: {
      nodes,
      wait: z.boolean().optional().meta({
        default: true,
        description: "Wait until the nodes serve clients, which needs a controller quorum",
      }),
    },
    isSlow: true,
  },
  restart: { needs: "processes", schema: { nodes }, isSlow: true },
  "wipe-disk": {
    needs: "processes",
    schema: { nodes },
    sentence: (fault) => `The disk of node ${fault.nodes.join(", ")} was wiped`,
  },
  "disk-fault": {
    needs: "disks",
    schema: { node, ...diskRule },
    sentence({ node: id, fault }) {
      const subject = `The disk of node ${id}`;
      if (fault.kind === "delay") return `${subject} took ${fault.ms} ms per call`;
      if (fault.kind === "flipBit") return `${subject} corrupted data`;
      return `${subject} failed${fault.code === undefined ? "" : ` with ${fault.code}`}`;
    },
  },
  "skew-clock": {
    needs: "clocks",
    schema: {
      nodes,
      ms: z
        .int()
        .min(-MAX_SKEW_MS)
        .max(MAX_SKEW_MS)
        .describe("The offset; negative for a clock that is behind"),
    },
    sentence: (fault) => `The clock of node ${fault.nodes.join(", ")} was skewed by ${fault.ms} ms`,
    undo: () => ({ kind: "skew-clock", nodes: ["all"], ms: 0 }),
  },
  isolate: {
    needs: "network",
    schema: { node },
    sentence: (fault) => `Node ${fault.node} was isolated`,
  },
  "partition-network": {
    needs: "network",
    schema: {
      groups: z.array(nodes).min(2).describe("Two or more groups of nodes"),
      oneWay: z
        .boolean()
        .optional()
        .describe("Block only the traffic from each group to later groups"),
    },
    sentence({ groups, oneWay }) {
      const sides = groups.map((group) => `[${group.join(", ")}]`);
      return oneWay === true
        ? `Traffic was blocked from nodes ${sides.join(" to ")}`
        : `Traffic was blocked between nodes ${sides.join(" and ")}`;
    },
  },
  degrade: {
    needs: "network",
    schema: {
      from: node.describe("The sending node"),
      to: node.describe("The receiving node"),
      latencyMs: count.describe("The delay of each message"),
    },
    sentence: ({ from, to, latencyMs }) =>
      `Traffic from node ${from} to node ${to} was delayed by ${latencyMs} ms`,
  },
  heal: { needs: "network", schema: {} },
  "move-leader": {
    needs: "admin",
    schema: { ...partition, to: successorId },
    sentence: (fault) => `The leader of ${nameOf(fault)} was moved`,
    aimAt: (request, to) =>
      request.partition < 0
        ? null
        : { kind: "move-leader", topic: request.topic, partition: request.partition, to },
  },
  "move-coordinator": {
    needs: "admin",
    schema: {
      group: name.optional().describe("The consumer group"),
      transactionalId: name.optional().describe("The transactional id, instead of a group"),
      to: successorId,
    },
    sentence: ({ group, transactionalId = "" }) =>
      `The coordinator of ${group ?? transactionalId} was moved`,
    aimAt({ api, groups: [group], transactionalIds: [transactionalId] }, to) {
      const kind = "move-coordinator";
      if (group !== undefined && TRIGGER_APIS[api] !== "transaction") return { kind, group, to };
      return transactionalId === undefined ? null : { kind, transactionalId, to };
    },
  },
  rebalance: {
    needs: "admin",
    schema: { group: name.describe("The consumer group") },
    sentence: ({ group }) => `Group ${group} was made to rebalance`,
    aimAt: ({ groups: [group] }) => (group === undefined ? null : { kind: "rebalance", group }),
  },
  "add-partitions": {
    needs: "admin",
    schema: {
      topic,
      count: z.int32().min(1).optional().describe("The number of partitions to add; default 1"),
    },
    sentence: (fault) => `Topic ${fault.topic} got more partitions`,
  },
  "configure-topic": {
    needs: "admin",
    schema: {
      topic,
      config: z
        .record(
          name,
          z.union(
            [z.string(), z.number(), z.boolean(), z.null()],
            "must be a string, a number, a boolean or null",
          ),
        )
        .describe("Topic configs; null removes one"),
    },
    isSlow: true,
    sentence: (fault) => `The configs of topic ${fault.topic} were changed`,
    undo: (fault, { previous }: { previous: Record<string, string | null> }) => ({
      ...fault,
      kind: "configure-topic",
      config: previous,
    }),
  },
  reassign: {
    needs: "admin",
    schema: {
      ...partition,
      replicas: z.array(count).min(1).describe("The ids of the new replicas"),
    },
    isSlow: true,
    sentence: (fault) => `Partition ${nameOf(fault)} was reassigned to ${fault.replicas.join()}`,
    undo: (fault, { previous }: { previous: number[] }) => ({
      ...fault,
      kind: "reassign",
      replicas: previous,
    }),
  },
  "elect-unclean": {
    needs: "admin",
    schema: partition,
    isSlow: true,
    sentence: (fault) => `Partition ${nameOf(fault)} had an unclean election`,
  },
  "expire-producers": {
    needs: "internals",
    schema: partition,
    sentence: (fault) => `Partition ${nameOf(fault)} forgot its producers`,
  },
  "expire-transactional-id": {
    needs: "internals",
    schema: { transactionalId: name.describe("The transactional id") },
    sentence: ({ transactionalId }) => `The transactional id ${transactionalId} expired`,
  },
  "expire-sessions": { needs: "internals", schema: {} },
  "change-address": {
    needs: "processes",
    schema: { node },
    isSlow: true,
    sentence: (fault) => `Node ${fault.node} got another address`,
  },
} satisfies ClusterFaults;

type ClusterFaults = { readonly [Kind in ClusterFaultKind]: ClusterFaultDefinition<Kind> };

export const CLUSTER_FAULTS: ClusterFaults = TABLE;

export const APPLICATION_FAULTS: Readonly<
  Record<ApplicationFaultKind, ApplicationFaultDefinition>
> = {
  "application-crash": {
    needs: ["application"],
    apply: (run, request, trigger) =>
      run.crashApplication(
        request,
        trigger === undefined || trigger.at === "after" ? undefined : DISCARD,
      ),
    sentence: (subject) => `${subject} was killed`,
  },
  "application-restart": {
    needs: ["application"],
    apply: (run, request) => run.restartApplication(request),
    sentence: (subject) => `${subject} was stopped with SIGTERM and restarted`,
  },
  "application-freeze": {
    // A freeze lasts for seconds, so it tests nothing unless the member is removed from its group.
    needs: ["admin", "application"],
    apply: (run, request) => run.freezeApplication(request),
    sentence: (subject) => `${subject} was frozen beyond its session timeout`,
  },
};

export const EXPIRY_FAULTS: Readonly<Record<ExpiryFaultKind, ExpiryFaultDefinition>> = {
  "expire-member": {
    needs: ["admin"],
    requirement: "came from a member of its group",
    sentence: (group) => `The session of a member of group ${group} expired`,
  },
  "expire-transaction": {
    needs: ["admin"],
    requirement: "belonged to an open transaction with a timeout of at most a minute",
    sentence: (id) => `The transaction of ${id} timed out`,
  },
};

const status = z.string().regex(/^[45]\d\d$/, 'must be an HTTP status such as "503"');

export const DEPENDENCY_FAULTS: {
  readonly [Kind in DependencyFaultKind]: DependencyFaultDefinition<
    DependencyFault & { kind: Kind }
  >;
} = {
  "dependency-reset": {
    schema: {},
    action: () => ({ action: "drop-request" }),
    predicate: () => "was reset",
  },
  "dependency-lost-response": {
    schema: {},
    action: () => ({ action: "drop-response" }),
    predicate: () => "took effect, and lost its response",
  },
  "dependency-error": {
    schema: {
      error: z.union(
        [status, z.enum(["57P01", "40P01"])],
        'must be an HTTP status such as "503", "57P01" or "40P01"',
      ),
    },
    action: ({ error }) => ({ action: "error", error }),
    predicate: ({ error }) => `failed with ${error}`,
  },
  "dependency-error-after-effect": {
    schema: { error: status },
    action: ({ error }) => ({ action: "error-after-effect", error }),
    predicate: ({ error }) => `took effect, and failed with ${error}`,
  },
  "dependency-down": {
    schema: { ms: count, error: z.literal("57P01").optional() },
    action: ({ error }) => ({ action: "down", error }),
    predicate: ({ error }) => (error === undefined ? "was down" : `shut down with ${error}`),
  },
  "dependency-failover": {
    schema: { ms: count },
    action: () => ({ action: "demote", error: READ_ONLY, closesAtEnd: true }),
    predicate: () => "failed over, and its old connections were read-only until it closed them",
  },
  "dependency-read-only": {
    schema: { ms: count },
    action: () => ({ action: "demote", error: READ_ONLY, closesAtEnd: false }),
    predicate: () => "failed over, and its old connections stayed open and read-only",
  },
  "dependency-slow": {
    schema: { ms: count },
    action: ({ ms }) => ({ action: "delay-response", ms }),
    predicate: ({ ms }) => `took ${ms} ms longer`,
  },
  "dependency-hang": {
    schema: { ms: count },
    action: () => ({ action: "stall" }),
    predicate: () => "hung",
  },
};

/** The name of any fault in a report. */
export const faultKind = z.enum([
  ...new Set([
    ...kindsOf(CLUSTER_FAULTS),
    ...ACTION_NAMES,
    ...kindsOf(APPLICATION_FAULTS),
    ...kindsOf(EXPIRY_FAULTS),
    ...kindsOf(DEPENDENCY_FAULTS),
    ...UNPLANNED_FAULT_KINDS,
  ]),
]);

export function kindsOf<Kind extends string>(table: Readonly<Record<Kind, unknown>>): Kind[] {
  // The keys of an object literal are the ones that its type lists.
  return Object.keys(table) as Kind[];
}

/** Returns the schemas of a fault's properties, with their exact types. */
export function schemaOf<Kind extends ClusterFaultKind>(
  kind: Kind,
): (typeof TABLE)[Kind]["schema"] {
  return TABLE[kind].schema;
}

export function sentenceOf<Kind extends ClusterFaultKind>(
  kind: Kind,
  fault: Injected<Kind>,
): string {
  return CLUSTER_FAULTS[kind].sentence?.(fault) ?? kind;
}

/** Returns the fault that reverts one whose operation has returned `result`, if it needs one. */
export function undoOf<Kind extends ClusterFaultKind>(
  kind: Kind,
  fault: PropertiesOf<Kind>,
  result: object,
): ClusterFault | undefined {
  return CLUSTER_FAULTS[kind].undo?.(fault, result);
}

export function definitionOf({
  kind,
}: DependencyFault): DependencyFaultDefinition<DependencyFault> {
  return DEPENDENCY_FAULTS[kind];
}

/** Whether a fault acts on the dependency as a whole, from its first hit on, and not on single calls. */
export function isOutage(fault: DependencyFault): boolean {
  return ["down", "demote"].includes(definitionOf(fault).action(fault).action);
}

/** Returns the protocol that has the `error` of a fault on a dependency. */
export function protocolOfError(error: string): DependencyProtocol {
  return status.safeParse(error).success ? "http" : "postgresql";
}

/** Returns what a target must be able to do for a fault. */
export function capabilitiesFor(fault: PlannedFault | DependencyFault): readonly Capability[] {
  if (isDependencyFault(fault)) return ["application"];
  if (isClusterFault(fault)) return [CLUSTER_FAULTS[fault.kind].needs];
  if (isApplicationFault(fault)) return APPLICATION_FAULTS[fault.kind].needs;
  return isExpiryFault(fault) ? EXPIRY_FAULTS[fault.kind].needs : ["requests"];
}

export function isClusterFault(
  fault: PlannedFault,
): fault is ClusterFault<PlannedNode> | RelativeFault {
  return fault.kind in CLUSTER_FAULTS;
}

/** Whether a fault leaves it to the trigger's request to name its partition, group or transactional id. */
export function isRelativeFault(fault: PlannedFault): boolean {
  return (
    isClusterFault(fault) &&
    "aimAt" in CLUSTER_FAULTS[fault.kind] &&
    Object.entries(fault).every(
      ([key, value]) => key === "kind" || key === "to" || value === undefined,
    )
  );
}

export function isApplicationFault(
  fault: PlannedFault,
): fault is { readonly kind: ApplicationFaultKind } {
  return fault.kind in APPLICATION_FAULTS;
}

export function isExpiryFault(fault: PlannedFault): fault is { readonly kind: ExpiryFaultKind } {
  return fault.kind in EXPIRY_FAULTS;
}

export function isRequestFault(fault: PlannedFault): fault is RequestFault {
  return !isClusterFault(fault) && !isApplicationFault(fault) && !isExpiryFault(fault);
}

/** Defines a fault that is a signal to the processes of nodes. */
function onProcesses(predicate: string) {
  return {
    needs: "processes",
    schema: { nodes },
    sentence: (fault: Injected<"kill">) => `Node ${fault.nodes.join(", ")} ${predicate}`,
  } as const;
}

function nameOf(id: { readonly topic: string; readonly partition: number }): string {
  return `${id.topic}-${id.partition}`;
}
