import type { Observations } from "../api/observations.ts";
import type { AuditOptions, EvidenceDestination } from "../api/types.ts";
import type { LedgerManifest } from "./reader.ts";
import type { AuditSource } from "./source.ts";
import type { ConnectionSecurity } from "../../client/socket.ts";

/** The address of a broker's client port, and the credentials for it. */
export interface BrokerAddress {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly security: ConnectionSecurity;
}

/** The message from the supervisor to an audit process, which responds with the AuditReport. */
export interface AuditJob extends Pick<AuditSource, "startMs" | "profile" | "nodeIds" | "faults"> {
  readonly ledger: LedgerManifest;
  readonly brokers: readonly BrokerAddress[];
  /** An empty directory for the copies of the logs. */
  readonly copyDirectory: string;
  /** How long to wait for the partitions whose logs are not final yet. */
  readonly timeoutMs: number;
  readonly options: AuditOptions;
  readonly observations?: Observations | undefined;
  /** The destination of the evidence, if it is to be saved. */
  readonly evidence?: EvidenceDestination | undefined;
}
