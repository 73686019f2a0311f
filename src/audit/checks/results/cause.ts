import type { FlushConfig } from "../../../base/flush-config.ts";
import type { CallName } from "../processes/calls.ts";
import type { NonDeliveryCause } from "./non-delivery.ts";
import type { Block, Stall } from "./liveness.ts";
import type { RepetitionCause } from "./repetition.ts";
import type { IrregularVariant } from "../../../timeline/variants.ts";

/** The error of a request that failed, or null if it got no response. */
interface Failure {
  readonly error: string | null;
}

/** The scenarios (or else the kinds of fault) that were played since the `--check` command last passed. */
interface Suspects {
  readonly suspects: readonly string[];
}

/** A call to a dependency that failed. `error` is an HTTP status or an SQLSTATE. */
export interface FailedCall extends CallName, Failure {}

/** How the cluster destroyed a record. */
export type LossCause = { readonly acks: number } & Coded<{
  "deposed-leader": { nodeId: number; successor: number; isKafkaProfile: boolean };
  "unclean-election": { successor: number | null; isEnabled: boolean };
  "all-disks-lost": { nodeIds: readonly number[] };
  "all-replicas-lost-power": { nodeIds: readonly number[]; flush: FlushConfig };
  /** `flush` is null if the replica lost its disk, and not its power. */
  "only-in-sync-replica-failed": {
    nodeId: number;
    isOnlyReplica: boolean;
    flush: FlushConfig | null;
  };
  "unreplicated-tail": { nodeId: number; successor: number | null };
  "leader-lost-power": { flush: FlushConfig; isKafkaProfile: boolean };
  "only-copy-failed": { nodeId: number };
}>;

/**
 * Why a finding happened. src/audit/report/causes/causes.ts has the message for each code. Records with equal causes are grouped into one
 * finding, so a cause must have no data that its message omits, or two findings would read the same.
 */
export type Cause =
  | LossCause
  | RepetitionCause
  | NonDeliveryCause
  | Coded<{
      // lost, read-then-lost
      "unexplained-loss": object;
      "sampled-loss": object;
      "sampled-unreplicated-tail": { acks: number; nodeId: number; successor: number | null };
      "commit-decision-lost": object;
      "reused-sequence": object;
      "dropped-without-ack": { nodeId: number; isSampled: boolean };
      // missing, if the record's last hop is uncertain or is not the cause
      "ids-not-visible": object;
      "dual-write": object;
      "dropped-too-large": object;
      "removed-from-topic": object;
      "unusual-passed-over": { variant: IrregularVariant };
      // stalled, if no record is known to wait, or the group is the cause
      "input-diverted": { stalls: readonly Stall[] };
      "out-of-group": { stalls: readonly Stall[] };
      "owner-not-subscribed": { stalls: readonly Stall[] };
      "right-after-stop": { stalls: readonly Stall[] };
      // wrong-output
      "wrong-after-late-write": FailedCall;
      "wrong-after-restart": Suspects;
      "wrong-unexplained": Suspects;
      // blocked
      blocked: Pick<Block, "variant" | "sign" | "isSkipped"> & {
        /** Whether the input is a tombstone on a compacted topic. */
        isCompacted: boolean;
      };
      // skipped
      "offsets-reused": object;
      "sought-past": object;
      "new-group": object;
      /** `addedPartition`, such as "orders-3", is set if the partition is newer than the group's subscription. */
      "reset-to-end": { hadCommitted: boolean; addedPartition?: string };
      // abandoned
      "first-batch-overtaken": Failure & { isSampled: boolean };
      // reordered
      "overtaken-retry": Failure & { isIdempotent: boolean };
      "late-after-failure": Failure;
      "late-unexplained": object;
      // aborted-read
      "read-uncommitted": object;
      "aborted-not-dropped": object;
      "abort-marker-lost": { isCompacted: boolean };
      // overloaded
      "exit-under-backlog": { process: string };
      "eviction-under-backlog": { process: string };
      // hanging-transaction
      "marker-missing": {
        transactionalId: string;
        timeoutMs: number;
        topic: string;
        partition: number;
        firstOffset: number;
        wasDataLost: boolean;
      };
    }>;

/** Returns the stalls of a `stalled` finding, and none for any other. */
export function stallsOf(cause: Cause): readonly Stall[] {
  return ("stalls" in cause ? cause.stalls : undefined) ?? [];
}

/** A change to a producer or a consumer, which each client library spells in its own way. */
export type ClientChange =
  | "acks-all"
  | "idempotence"
  | "retries"
  | "delivery-timeout"
  | "check-results"
  | "flush-on-exit"
  | "transactions"
  | "earliest"
  | "read-committed"
  | "commit-after-processing"
  | "no-auto-commit"
  | "retry-or-stop"
  | "retry-schema-lookup"
  | "set-aside-invalid"
  | "no-rebootstrap"
  | "one-partition-per-send";

/** A change to a topic's configs. */
export type TopicChange = "min-isr-2" | "fsync" | "no-unclean-election";

/** A change that is the same with every library: to the application's logic, or to a topic. */
export type GeneralChange =
  | TopicChange
  | "keep-records"
  | "drop-nothing"
  | "copy-records"
  | "wait-for-ack"
  | "wait-for-each-send"
  | "use-outbox"
  | "repeat-transaction"
  | "position-with-output"
  | "repeatable-work"
  | "durable-state"
  | "keep-stored"
  | "allow-late-rows"
  | "allow-offset-gaps"
  | "keep-across-rebalance"
  | "stable-group"
  | "group-per-subscription"
  | "offsets-in-transaction"
  | "idempotent-sink"
  | "keep-order"
  | "state-with-offsets"
  | "handle-tombstones"
  | "resume-or-exit"
  | "discard-read-only"
  | "upgrade"
  | ShareChange;

/** A change to a share consumer, or to the configs of its group. */
export type ShareChange =
  | "accept-after-output"
  | "retry-in-place"
  | "reject-invalid"
  | "finish-within-lock"
  | "dead-letters"
  | "group-earliest"
  | "group-read-committed";

/** The changes that prevent a finding. src/audit/report/advice/advice-table.ts has the words for each. */
export interface Fix {
  /** Empty if no tested change applies. The report then states the principle that the finding has broken. */
  readonly changes: readonly (ClientChange | GeneralChange)[];
  /** The library of the client that must change, or null if no change depends on one. */
  readonly library: Library | null;
  /** The framework that drives that client, if it was recognized. */
  readonly framework?: Framework | undefined;
}

/** A framework that commits offsets for the application. The report uses its config names in advice, and knows its bugs. */
export type Framework =
  | "spring"
  | "camel"
  | "nestjs"
  | "faststream"
  | "celery"
  | "faust"
  | "quix"
  | "otel-collector";

/** A client library, or a framework with config names of its own. `librdkafka` includes its wrappers. */
export type Library =
  | "java"
  | "streams"
  | "connect"
  | "librdkafka"
  | "kafkajs"
  | "platformatic"
  | "sarama"
  | "kafka-go"
  | "franz-go"
  | "kafka-python"
  | "aiokafka"
  | "unknown";

/** Turns a table of codes and their data into a union. */
export type Coded<Table> = {
  [Code in keyof Table]: { readonly code: Code } & Readonly<Table[Code]>;
}[keyof Table];
