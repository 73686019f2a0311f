// The messages on the IPC channel between a supervisor and the process that started it.
import type { Observations } from "../../timeline/observations.ts";
import type { AuditOptions, EvidenceDestination } from "../../checks/types.ts";
import type { ClusterErrorBody } from "../../../client/errors.ts";
import type { Target, TargetSession } from "../../faults/target.ts";
import type { OperationName } from "./operations.ts";
import type { ClusterInfo, ClusterSpec } from "./types.ts";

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
  | { readonly method: "expireClients"; readonly expiry: Parameters<Target["expireClients"]>[0] }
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
      readonly evidence: EvidenceDestination | undefined;
      readonly observations: Observations | undefined;
    }
  /** Returns the brokers' addresses with the supervisor's credentials, which only the owner may have. */
  | { readonly kind: "brokers"; readonly id: number }
  /** Returns the offsets at which the run began on an external cluster. With `relists`, it begins now. */
  | { readonly kind: "start-offsets"; readonly id: number; readonly relists: boolean }
  /** Keeps the cluster running when the channel closes. Has a response with an empty output. */
  | { readonly kind: "detach"; readonly id: number };

/** A message from the supervisor process to the process that started it. */
export type SupervisorMessage =
  | { readonly kind: "result"; readonly id: number; readonly output: unknown }
  | { readonly kind: "error"; readonly id: number; readonly error: ClusterErrorBody }
  /** Sent whenever the info changes, before the result of the call that changed it. */
  | { readonly kind: "info"; readonly info: ClusterInfo }
  /** A sentence about slow work before the start, such as a download. */
  | { readonly kind: "progress"; readonly sentence: string }
  | { readonly kind: "log"; readonly entry: NodeLogEntry };
