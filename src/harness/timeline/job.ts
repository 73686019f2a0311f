import type { Observations } from "./observations.ts";
import type { AuditOptions, EvidenceDestination } from "../checks/types.ts";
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

/** The offset at which the run began in a partition. */
export interface StartOffset {
  readonly topic: string;
  readonly partition: number;
  /** Null if it could not be listed. The audit can then read only the offsets that the brokers have acknowledged. */
  readonly offset: number | null;
}

/** The message from the supervisor to an audit process, which responds with the AuditReport. */
export interface AuditJob extends Pick<
  AuditSource,
  "target" | "startMs" | "profile" | "nodeIds" | "faults"
> {
  readonly ledger: LedgerManifest;
  /**
   * The brokers' own addresses, never those of the proxy. Behind a proxy one broker suffices: a leader that is not
   * listed is reached at its address in a Metadata response, with the credentials of the first broker.
   */
  readonly brokers: readonly BrokerAddress[];
  /**
   * For an external target, the high watermarks before the application started, of all topics that the user may
   * describe. The audit reads no record below them. A partition that is not listed has been created since.
   */
  readonly startOffsets?: readonly StartOffset[] | undefined;
  /** An empty directory for the copies of the logs. */
  readonly copyDirectory: string;
  /** How long to wait for the partitions whose logs are not final yet. */
  readonly timeoutMs: number;
  readonly options: AuditOptions;
  /** The file with the events of the run, if there is one. */
  readonly runEventsPath?: string | undefined;
  readonly observations?: Observations | undefined;
  /** The destination of the evidence, if it is to be saved. */
  readonly evidence?: EvidenceDestination | undefined;
}
