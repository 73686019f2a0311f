import type { TimelineRange } from "./reader.ts";
import type { TargetInfo } from "./source.ts";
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

/** The parameters with which an audit copies the logs of a running cluster. */
export interface AuditJob {
  readonly target: TargetInfo;
  readonly timeline: TimelineRange;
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
}
