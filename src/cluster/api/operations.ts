import type { AuditOptions, AuditReport, EvidenceDestination } from "../../audit/api/types.ts";
import type { ClusterErrorBody } from "../../client/errors.ts";
import type { ScenarioName } from "../../scenarios/built-in.ts";
import type { DiskFaultRule } from "../../scenarios/disk-faults.ts";
import type { NodeSelector } from "../../scenarios/faults.ts";
import type { Target, TargetSession } from "../../scenarios/target.ts";
import type { ScenarioAim, ScenarioResult } from "../../scenarios/types.ts";
import type { Acl, CertificateKind, Credentials } from "./security.ts";
import type {
  ClusterInfo,
  ClusterSpec,
  ClusterStatus,
  FaultInfo,
  LinkFault,
  LoggedRequest,
  NodeInfo,
  RequestFaultRule,
  RequestFilter,
  StartOptions,
  TopicOptions,
  WaitOptions,
} from "./types.ts";

type NoInput = Readonly<Record<string, never>>;
/** The nodes that an operation acts on. */
type Nodes = { readonly nodes: readonly NodeSelector[] };
/** The brokers that an operation acts on. Default: all. */
type Brokers = { readonly nodes?: readonly NodeSelector[] | undefined };
/** A selector that must name exactly one node. */
type OneNode = { readonly node: NodeSelector };
type Partition = { readonly topic: string; readonly partition: number };
type Links = { readonly links: readonly LinkFault[] };

/** The state of the nodes that an operation acted on, after it. */
export type AffectedNodes = { readonly nodes: readonly NodeInfo[] };

/**
 * Everything that can be done to a running cluster. The supervisor implements these operations; the
 * TypeScript API, the HTTP control API and the CLI call them. Each takes and returns one JSON
 * object, and rejects with a ClusterError. `Cluster` and `ClusterNode` document what they do.
 */
export interface Operations {
  // Queries and waits. They run concurrently, and never delay a mutation.
  info(input: NoInput): Promise<ClusterInfo>;
  /** This and `clientConfig` are the only operations that return secrets. */
  credentials(input: NoInput): Promise<Credentials>;
  clientConfig(input: {
    readonly client: "librdkafka" | "java";
    readonly user?: string | undefined;
  }): Promise<Record<string, string>>;
  status(input: NoInput): Promise<ClusterStatus>;
  waitUntilHealthy(input: WaitOptions): Promise<ClusterStatus>;
  /** Resolves a selector, and waits for an election if necessary. */
  findNode(input: OneNode & WaitOptions): Promise<NodeInfo>;
  logs(input: OneNode): Promise<{ readonly text: string }>;
  requests(input: RequestFilter): Promise<{ readonly requests: readonly LoggedRequest[] }>;
  audit(input: AuditOptions & WaitOptions): Promise<AuditReport>;
  fault(input: { readonly id: number }): Promise<FaultInfo>;
  waitForHit(
    input: { readonly id: number; readonly count?: number | undefined } & WaitOptions,
  ): Promise<FaultInfo>;

  // Mutations. They take effect in the order of the calls, and resolve when the effect is in force.
  // A mutation that waits for the cluster, as `start` does, lets later ones run in the meantime.
  kill(input: Nodes): Promise<AffectedNodes>;
  powerOff(input: Nodes): Promise<AffectedNodes>;
  pause(input: Nodes): Promise<AffectedNodes>;
  resume(input: Nodes): Promise<AffectedNodes>;
  stop(input: Nodes): Promise<AffectedNodes>;
  start(input: Nodes & StartOptions): Promise<AffectedNodes>;
  restart(input: Nodes & StartOptions): Promise<AffectedNodes>;
  wipeDisk(input: Nodes): Promise<AffectedNodes>;
  skewClock(input: Nodes & { readonly ms: number }): Promise<AffectedNodes>;
  advertise(input: {
    readonly addresses: Readonly<Record<number, string>>;
  }): Promise<AffectedNodes>;
  createTopic(input: { readonly topic: string } & TopicOptions & WaitOptions): Promise<NoInput>;
  moveLeader(
    input: Partition & { readonly to?: NodeSelector | undefined } & WaitOptions,
  ): Promise<NodeInfo>;
  moveCoordinator(
    input: {
      readonly group?: string | undefined;
      readonly transactionalId?: string | undefined;
      readonly to?: NodeSelector | undefined;
    } & WaitOptions,
  ): Promise<NodeInfo>;
  rebalance(input: { readonly group: string } & WaitOptions): Promise<NoInput>;
  expireSessions(
    input: Brokers & { readonly user?: string | undefined },
  ): Promise<{ readonly count: number }>;
  rotateCertificate(
    input: Brokers & { readonly to?: CertificateKind | undefined },
  ): Promise<AffectedNodes>;
  grantAcl(input: Acl & WaitOptions): Promise<NoInput>;
  revokeAcl(input: Acl & WaitOptions): Promise<NoInput>;
  partitionNetwork(input: {
    readonly groups: readonly (readonly NodeSelector[])[];
    readonly oneWay?: boolean | undefined;
  }): Promise<Links>;
  isolate(input: OneNode): Promise<Links>;
  degrade(input: {
    readonly from: NodeSelector;
    readonly to: NodeSelector;
    readonly latencyMs: number;
  }): Promise<Links>;
  heal(input: NoInput): Promise<Links>;
  injectRequestFault(input: RequestFaultRule): Promise<FaultInfo>;
  injectDiskFault(input: OneNode & DiskFaultRule): Promise<FaultInfo>;
  removeFault(input: { readonly id: number }): Promise<FaultInfo>;
  /** Scenarios run one at a time. Other mutations take effect between their steps. */
  scenario(input: { readonly name: ScenarioName } & ScenarioAim): Promise<ScenarioResult>;
  cancelScenarios(input: NoInput): Promise<NoInput>;
  /** Ends all nodes and removes a temporary data directory. The supervisor then exits. */
  close(input: NoInput): Promise<NoInput>;
}

export type OperationName = keyof Operations;
export type InputOf<Name extends OperationName> = Parameters<Operations[Name]>[0];
export type OutputOf<Name extends OperationName> = Awaited<ReturnType<Operations[Name]>>;

/** Returns an operation's path in the control API, such as `/v1/power-off` for `powerOff`. */
export function pathOf(name: OperationName): string {
  return `/v1/${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

/** A line that a node has logged. */
export interface NodeLogEntry {
  readonly node: number;
  readonly level: "debug" | "info" | "warn" | "error" | "fatal";
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** A call of a method of `Target`, or of one of its sessions. */
export type TargetCall =
  | { readonly method: "capabilities" | "cancel" }
  | { readonly method: "open"; readonly options: Parameters<Target["open"]>[0] }
  | {
      readonly method: "session";
      readonly sessionId: number;
      readonly name: keyof TargetSession;
      readonly args: readonly unknown[];
    };

/** A message to the supervisor process, over the IPC channel from the process that started it. */
export type OwnerMessage =
  /** The first message. It has a response like any call, with an empty output. */
  | {
      readonly kind: "start";
      readonly id: number;
      readonly spec: ClusterSpec;
      readonly wantsLogs: boolean;
    }
  | {
      readonly kind: "call";
      readonly id: number;
      readonly name: OperationName;
      readonly input: unknown;
    }
  /** Calls the cluster's `Target`. The response to `open` is the id of that message, which then names the session. */
  | { readonly kind: "target"; readonly id: number; readonly call: TargetCall }
  /** Audits, and saves the evidence. It is no control operation, because only the owner may name a directory. */
  | {
      readonly kind: "audit-and-save";
      readonly id: number;
      readonly options: AuditOptions;
      readonly evidence: EvidenceDestination;
    }
  /** Keeps the cluster running when the channel closes. Has a response with an empty output. */
  | { readonly kind: "detach"; readonly id: number };

/** A message from the supervisor process to the process that started it. */
export type SupervisorMessage =
  | { readonly kind: "result"; readonly id: number; readonly output: unknown }
  | { readonly kind: "error"; readonly id: number; readonly error: ClusterErrorBody }
  /** Sent whenever the info changes, before the result of the call that changed it. */
  | { readonly kind: "info"; readonly info: ClusterInfo }
  | { readonly kind: "log"; readonly entry: NodeLogEntry };
