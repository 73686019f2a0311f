import type { LedgerEvent, PartitionRef, ProduceEvent } from "./events.ts";
import type { MetadataChange } from "./metadata-changes.ts";

/** An event as it is written. The batches of a Produce request are the payload of its frame. */
export type StoredEvent =
  | Exclude<LedgerEvent, ProduceEvent>
  | (Omit<ProduceEvent, "partitions"> & {
      readonly partitions: readonly (PartitionRef & { readonly sizeBytes: number })[];
    });

/**
 * The services that the program which hosts a broker supplies to enable the ledger. The writes are
 * synchronous, bypass the Disk port and its faults, and never throw.
 */
export interface LedgerHost {
  /** A number that no other process of the cluster has had. */
  readonly processId: number;
  /** The client id whose requests are not recorded. */
  readonly exemptClientId: string;
  /** The time on the clock that all processes of the cluster share. */
  nowMs(): number;
  writeEvent(event: StoredEvent, payload?: readonly Buffer[]): void;
  writeMetadata(change: MetadataChange): void;
  /** Reports that an event could not be recorded. */
  fail(error: unknown): void;
}

/** The location and options of a process's ledger. */
export interface LedgerOptions {
  /** A number that no other process of the cluster has had. */
  readonly processId: number;
  /** Added to `machineTimeMs()`, it gives the time since the epoch. It is the same for all processes. */
  readonly clockOffsetMs: number;
  /** The supervisor has created both files. */
  readonly eventsPath: string;
  readonly metadataPath: string;
  readonly maxEventBytes: number;
}

/** The sizes of the two files of a process's ledger. */
export interface LedgerSizes {
  readonly eventBytes: number;
  readonly metadataBytes: number;
}
