// The answers of the liveness check. All times are in ms since the epoch.
import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import type { IrregularVariant } from "../../timeline/variants.ts";

/**
 * How a wait has ended. `isIdle` means that its goal is not met, but that no work is known to be stuck either.
 * `overdue` input has not arrived although the application has gone past it. It is missing if it never arrives, and
 * its `stalls` apply if it does.
 */
export type WaitStatus =
  | { readonly state: "recovered"; readonly isIdle?: true }
  | { readonly state: "called-off" }
  | { readonly state: "stalled" | "overdue"; readonly stalls: readonly Stall[] }
  | { readonly state: "blocked"; readonly block: Block }
  | { readonly state: "unknown"; readonly doubt: LivenessDoubt };

/** An invalid or unusual input at which the application has stopped. */
export interface Block {
  readonly input: number;
  readonly variant: IrregularVariant;
  /** How that has shown: as a crash loop, as a consumer that has left its group, or only by the lack of progress. */
  readonly sign: "exits" | "left-group" | "no-progress";
  /** When the run stopped waiting. */
  readonly endMs: number;
  /** Whether the run has got the application going again, by moving its groups past the input. */
  readonly isSkipped: boolean;
}

/** A time in which the application made no progress, although it had work and the cluster could serve it. */
export interface Silence {
  readonly lastProgressMs: number;
  /** When the run stopped waiting. */
  readonly endMs: number;
  /** The node that was down meanwhile, although others had taken over from it. */
  readonly downNode?: number | undefined;
}

/** A silence that has lasted for the recovery timeout. */
export interface Stall extends Silence {
  /** The name of the process, such as "application" or "worker#2". */
  readonly process: string;
  /**
   * The pending work: inputs that have not arrived, records that a group has not read, or a write that failed. Or else
   * what the run has waited for: new output in the expected sinks, the process's return to its group, or the option `check`.
   */
  readonly pending: "inputs" | "records" | "write" | "expected-output" | "membership" | "check";
  /** The numbers of the pending inputs. */
  readonly inputs?: readonly number[];
  /** The input after the newest one that had arrived. */
  readonly firstWaiting?: number;
  /** Set if the application has worked again afterwards, as after a restart: the first input since then. */
  readonly resumedAt?: number | undefined;
  /** The number of `inputs` that have arrived afterwards. */
  readonly lateCount?: number | undefined;
  /** Whether the run has restarted the application because of it. */
  readonly isRestarted?: boolean | undefined;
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
  | ({ readonly code: "not-started" } & FailedStart)
  | {
      readonly code: "input-rejected";
      readonly waitedMs: number;
      readonly error: string | null;
      readonly isLockedOut: boolean;
    }
  | {
      readonly code: "no-progress";
      readonly process: string;
      readonly waitedMs: number;
      readonly downNode: number | undefined;
      /** Whether the run has a feed and a sink. */
      readonly isFed: boolean;
    }
  | { readonly code: "sink-unreadable"; readonly error: string }
  | { readonly code: "command-cut-off"; readonly timeoutMs: number }
  | { readonly code: "unused-group"; readonly group: string };

/** A start that has run out of time: at its readiness check, before the first record, or after a restart. */
export type FailedStart =
  | { readonly problem: string }
  | { readonly idleness: Idleness }
  | { readonly process: string; readonly waitedMs: number };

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
  | { readonly cause: "cluster-unhealthy"; readonly problems: readonly string[] }
  | { readonly cause: "interrupted"; readonly signal: string | null }
  | { readonly cause: "application-failed"; readonly status: string }
  | { readonly cause: "application-idle"; readonly idleness: Idleness };

/** How far an application has come that has neither fetched nor written successfully, and how it was to connect. */
export interface Idleness {
  readonly reached: "nothing" | "connection" | "write";
  readonly securityProtocol: string;
  readonly containerAddress: string | null;
}
