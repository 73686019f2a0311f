// What a supervisor and its owner, the process that started it, call on each other.
import type { BrokerAddress } from "../../../timeline/job.ts";
import type { AuditOptions } from "../../../audit/checks/results/types.ts";
import type { EvidenceDestination } from "../../../timeline/files.ts";
import type { AuditReport } from "../../../audit/report/model/types.ts";
import type { SessionOptions } from "../../../faults/model/fault-target.ts";
import type { OperationName } from "./operations.ts";
import type { ClusterInfo, ClusterSpec } from "./types.ts";

/** A line that a node has logged. */
export interface NodeLogEntry {
  readonly node: number;
  readonly level: "debug" | "info" | "warn" | "error" | "fatal";
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** An object in the supervisor, whose methods the owner calls with `callMethod`. */
export interface RemoteObject {
  readonly id: number;
  readonly methods: readonly string[];
}

/** The functions of a supervisor. Their arguments and results are JSON, and they reject with ClusterError. */
export interface SupervisorCalls {
  /** Starts the cluster, and resolves when it is healthy. It is the first call. Only the owner may name a directory. */
  readonly start: (
    spec: ClusterSpec,
    options: { readonly wantsLogs: boolean; readonly evidence: EvidenceDestination | undefined },
  ) => Promise<void>;
  /** Keeps the cluster running when the channel closes, until its control API receives `close`. */
  readonly detach: () => Promise<void>;
  readonly callOperation: (name: OperationName, input: unknown) => Promise<unknown>;
  /** Returns the cluster's `Target`. */
  readonly target: () => Promise<RemoteObject>;
  /**
   * Returns a new `TargetSession`. Only the owner can open one: a client of the control API might exit, and leave
   * requests held for good.
   */
  readonly openSession: (options: SessionOptions) => Promise<RemoteObject>;
  readonly callMethod: (objectId: number, name: string, ...args: unknown[]) => Promise<unknown>;
  /** Audits the cluster and its run, and completes the timeline in `evidence`. */
  readonly auditAndSave: (options: AuditOptions) => Promise<AuditReport>;
  /** Audits the cluster and its run so far, and takes these inputs for missing. It saves nothing. */
  readonly auditSoFar: (
    options: AuditOptions,
    presumedMissing: readonly number[],
  ) => Promise<AuditReport>;
  /** Returns the brokers' addresses with the supervisor's credentials, which only the owner may have. */
  readonly brokers: () => Promise<readonly BrokerAddress[]>;
}

/**
 * The arguments of a call as they are sent. They are the properties of an object, because in an array JSON would turn
 * an omitted argument into null, to which no default value applies.
 */
export type Arguments = ArrayLike<unknown>;

/** The events that a supervisor reports to its owner. */
export interface SupervisorEvents {
  /** A node has changed its state or address. This precedes the result of the call that changed it. */
  readonly onInfo: (info: ClusterInfo) => void;
  /** Receives a sentence about slow work before the start, such as a download. */
  readonly onProgress: (sentence: string) => void;
  /** Receives every line that a node logs. */
  readonly onLog: (entry: NodeLogEntry) => void;
}
