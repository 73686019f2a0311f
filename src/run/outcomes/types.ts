import type { FaultStep } from "../../faults/model/plan.ts";
import type { TriggerApi } from "../../faults/model/fault-target.ts";

/** The properties of an application's requests that decide which outcomes Kafka can give them. */
export interface RequestTraits {
  readonly api: TriggerApi;
  /** Some errors exist only from a certain version on. */
  readonly apiVersion: number;
  /** The `acks` of a Produce request, which is -1 for all. Null for any other API. */
  readonly acks: number | null;
  /** Whether it is a Produce request with a producer id. */
  readonly isIdempotent: boolean;
  /** Whether it names a transactional id. */
  readonly isTransactional: boolean;
  /** Whether one request has named several partitions, so that it can fail in part. */
  readonly hasSeveralPartitions: boolean;
  /** The timeout that the request announces, in milliseconds, or 0. */
  readonly timeoutMs: number;
  /**
   * All APIs that the application uses. They tell its group protocol, and whether it commits offsets in
   * transactions. Default: the classic protocol, without transactions.
   */
  readonly applicationApis?: readonly string[] | undefined;
}

/** Something that Apache Kafka, or the network before it, can do to one request. */
export interface Outcome {
  /** Unique within an API, and stable: `lost-response`, `NOT_COORDINATOR`, `REQUEST_TIMED_OUT-after-effect`. */
  readonly name: string;
  /** A sentence that says what happens, and whether the request takes effect. */
  readonly description: string;
  /** The class and method in which Apache Kafka returns the error, or the event that has this effect. */
  readonly source: string;
  /** The outcomes of one API with the same group demand the same reaction of a client. The first one represents it. */
  readonly group: string;
  /**
   * `routine`: happens in any restart or failover. `occasional`: needs an overloaded or degraded cluster.
   * `rare`: needs a mistake of an operator, or a defect of a broker.
   */
  readonly likelihood: "routine" | "occasional" | "rare";
  /** Whether a client cannot retry it, so that an application may rightly exit with an error. */
  readonly isFatal: boolean;
  /** The typical time from the request until a client works again, in milliseconds. */
  readonly estimatedMs: number;
  /** The plan step that causes it, without the trigger. */
  readonly step: Omit<FaultStep, "trigger" | "keep" | "pauseMs">;
  /** `Trigger.at` for that step. */
  readonly at?: "before" | "after" | undefined;
}
