import type { TimelineRange } from "./reader.ts";
import type { TargetInfo } from "./source.ts";
import type { ConnectionSecurity } from "../client/socket.ts";

/** The address of a broker's client port, and the credentials for it. */
export interface BrokerAddress {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly security: ConnectionSecurity;
  /** True if the broker has no power, so that a request to it could only time out. */
  readonly isPoweredOff?: boolean;
}

/** Resolves with the sentences that say why no wait can make these partitions' logs final, or with null if one may. */
export type FindObstacles = (
  partitions: readonly { readonly topic: string; readonly partition: number }[],
) => Promise<readonly string[] | null>;

/** The parameters with which an audit copies the logs of a running cluster. */
export interface AuditJob {
  readonly target: TargetInfo;
  readonly timeline: TimelineRange;
  /** The brokers' own addresses, never those of the proxy. `findObstacles` may replace the list. */
  readonly brokers: readonly BrokerAddress[];
  /** The topics whose logs to copy. Default: all. */
  readonly topics?: readonly string[] | undefined;
  /** An empty directory for the copies of the logs. */
  readonly copyDirectory: string;
  /** How long to wait for the partitions whose logs are not final yet. */
  readonly timeoutMs: number;
  /** Ends that wait early. */
  readonly findObstacles?: FindObstacles | undefined;
  /** If the cluster had no active controller when the audit began, the sentences that say why, and what to do. */
  readonly quorumProblems?: readonly string[] | undefined;
}
