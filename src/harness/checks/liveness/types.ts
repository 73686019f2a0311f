// The answers of the liveness check. All times are in ms since the epoch.
import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import type { RunEvent } from "../../timeline/run-events.ts";
import type { IrregularVariant } from "../../timeline/variants.ts";

/** A wait for the application, from its `wait-begin` event on. */
export interface Wait {
  readonly pauses: readonly Pause[];
  read?(event: RunEvent): void;
  statusAt(nowMs: number): WaitStatus;
}

/**
 * The state of a wait for the application. Every state but `waiting` ends the wait. `overdue` means that inputs have
 * not arrived although the application has gone past them, which the check for missing ids reports.
 * With `isLagging`, a later stage has not committed its own input in the end. `isIdle` means that
 * the awaited event has not happened, but that no work is known to be stuck either.
 */
export type WaitStatus =
  | { readonly state: "recovered"; readonly isIdle?: true }
  | { readonly state: "overdue"; readonly isLagging?: true }
  | { readonly state: "waiting" }
  | { readonly state: "stalled"; readonly stalls: readonly Stall[] }
  | { readonly state: "blocked"; readonly block: Block }
  | { readonly state: "unknown"; readonly doubt: LivenessDoubt };

/** An invalid or unusual input at which the application has stopped. */
export interface Block {
  readonly input: number;
  readonly variant: IrregularVariant;
  /** How that has shown: as a crash loop, as a consumer that has left its group, or only after the recovery timeout. */
  readonly sign: "exits" | "left-group" | "no-progress";
  /** When the run stopped waiting. */
  readonly endMs: number;
  /** Whether the run has got the application going again, by moving its groups past the input. */
  readonly isSkipped: boolean;
}

/** A time in which the application made no progress, although it had work and the cluster could serve it. */
export interface Pause {
  readonly lastProgressMs: number;
  /** When the application went on, or when the run stopped waiting. */
  readonly endMs: number;
  /** The node that was down meanwhile, although others had taken over from it. */
  readonly downNode?: number | undefined;
}

/** A pause that has not ended by itself. */
export interface Stall extends Pause {
  /** The name of the process, such as "application" or "worker#2". */
  readonly process: string;
  /** The pending work: inputs that have not arrived, records that a group has not read, or a write that failed. */
  readonly pending: "inputs" | "records" | "write";
  /** The number of pending records, or 1 for a write. */
  readonly count: number;
  readonly topic: string | null;
  readonly group: string | null;
  readonly lastRequest: Pick<RequestLogEntry, "api" | "clientId" | "timestampMs" | "errors"> | null;
  /** If the process keeps getting errors, how many in a row. `lastRequest` is then the last request of that API. */
  readonly failureCount?: number;
}

/** A reason why it is not known whether the application recovers. */
export type LivenessDoubt =
  | { readonly code: "run-broke"; readonly breakdown: Breakdown }
  | { readonly code: "not-ready"; readonly problem: string }
  | { readonly code: "not-started"; readonly idleness: Idleness }
  | {
      readonly code: "not-restarted";
      readonly process: string;
      readonly waitedMs: number;
      /** Why the feed's last input was not accepted. A process may connect only when it has an input. */
      readonly inputError?: string | undefined;
    }
  | { readonly code: "silent-writer"; readonly process: string; readonly waitedMs: number }
  | { readonly code: "input-rejected"; readonly waitedMs: number; readonly error: string | null }
  | { readonly code: "no-progress"; readonly waitedMs: number; readonly hasSink: boolean }
  | { readonly code: "no-failover-write"; readonly partition: string; readonly downNode: number }
  | { readonly code: "recovery-unobserved"; readonly sinkError: string }
  | { readonly code: "output-held-back" }
  | { readonly code: "command-cut-off"; readonly timeoutMs: number }
  | { readonly code: "cluster-unhealthy"; readonly problems: readonly string[] }
  | { readonly code: "unused-group"; readonly group: string };

/** A reason why a run could not be carried out. */
export type Breakdown =
  | { readonly cause: "engine-failed"; readonly error: string }
  | {
      readonly cause: "setup-failed";
      readonly step: number;
      readonly action: string;
      readonly error: string;
      readonly timeoutMs?: number | undefined;
    }
  | { readonly cause: "interrupted"; readonly signal: string | null }
  | { readonly cause: "application-failed"; readonly status: string }
  | { readonly cause: "application-idle"; readonly idleness: Idleness };

/** How far an application has come that has neither fetched nor written successfully, and how it was to connect. */
export interface Idleness {
  readonly reached: "nothing" | "connection" | "write";
  readonly securityProtocol: string;
  readonly containerAddress: string | null;
}
