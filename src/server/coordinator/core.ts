import type { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { NewMarker } from "../../protocol/records/marker-batch.ts";
import type { Timeline } from "./timeline.ts";

/** An encoded record of a coordinator's internal topic. A null value is a tombstone. */
export interface KeyValue {
  readonly key: Buffer;
  readonly value: Buffer | null;
}

/**
 * A response to the waiting request that `ticket` identifies. It may come from a much later command
 * than the request's own.
 */
export interface Reply {
  readonly ticket: number;
  readonly response: unknown;
}

/**
 * Schedules or cancels a timer that runs a command. Scheduling an existing key replaces its timer.
 */
export type TimerChange<Command> =
  | {
      readonly kind: "schedule";
      readonly key: string;
      readonly delayMs: number;
      /** Whether a running timer with this key is kept instead of restarted. Default: false. */
      readonly keepsExisting?: boolean;
      readonly command: Command;
    }
  | { readonly kind: "cancel"; readonly key: string };

/**
 * A command's part in a producer's transaction: its records belong to the transaction, or it ends
 * the transaction with a marker and has no records.
 */
export type TransactionalAppend =
  | { readonly kind: "records"; readonly producerId: number; readonly producerEpoch: number }
  | { readonly kind: "marker"; readonly marker: NewMarker; readonly transactionVersion: number };

/** The output of one coordinator command, apart from its state changes (as in Kafka). */
export interface CoordinatorResult<Command, Rec, Effect = never> {
  readonly records: readonly Rec[];
  /**
   * If set, the command gets a batch of its own, which is appended before `submit` returns. No
   * marker can then come between the caller's check of a VerificationGuard and the append.
   */
  readonly transaction?: TransactionalAppend | undefined;
  /** Responses to send once these records and all earlier ones are committed. */
  readonly replies: readonly Reply[];
  /**
   * I/O to start once these records and all earlier ones are committed, even if the replies have
   * timed out by then. The effects are dropped if the shard closes or reloads first, so `onLoaded`
   * must derive the unfinished ones from the state.
   */
  readonly effects: readonly Effect[];
  /** Timer changes to apply once the log has accepted the records. */
  readonly timers: readonly TimerChange<Command>[];
  /**
   * Returns a follow-up command to run if the log rejects the records, after the state has been
   * rolled back.
   */
  readonly onRejected: ((error: KafkaError) => Command) | null;
}

export interface HandleContext {
  /**
   * Wall-clock time in milliseconds, for record timestamps and retention. Not to be used for
   * timeouts.
   */
  readonly nowMs: number;
  /** Identifies the waiting request in `replies`. Null if no request is waiting, as for a timer. */
  readonly ticket: number | null;
  /** The log end offset, and so the base offset of the batch that the command's records will be in. */
  readonly batchOffset: number;
}

/** The shard that produced an effect, for as long as it keeps the state that the effect came from. */
export interface EffectOrigin<Command> {
  readonly partitionIndex: number;
  /** Returns the current leader epoch, which can increase while the shard stays loaded. */
  readonly leaderEpoch: () => number;
  /** Aborted when the shard closes or reloads. The effect should then stop. */
  readonly signal: AbortSignal;
  /**
   * Runs a command that reports the effect's outcome, and retries it for as long as it is rejected.
   * Does nothing once `signal` is aborted.
   */
  readonly enqueue: (command: Command) => void;
}

/** Starts an effect. It must not throw. */
export type EffectRunner<Command, Effect> = (effect: Effect, origin: EffectOrigin<Command>) => void;

/**
 * The state machine of a coordinator, with no I/O (Kafka's CoordinatorShard). All its state must be
 * kept in TimelineMaps, so that the runtime can roll back changes whose records the log rejects.
 */
export interface CoordinatorCore<State, Command, Rec, Effect = never> {
  createState(timeline: Timeline): State;
  /**
   * Handles one command: updates the state and returns its records, replies and timer changes.
   * Replaying the records on the old state must yield the durable part of the new state. Throws
   * KafkaError to reject the command, and the runtime then rolls back its changes.
   */
  handle(
    state: State,
    command: Command,
    context: HandleContext,
  ): CoordinatorResult<Command, Rec, Effect>;
  /**
   * Applies a record of the log. `producerId` is null unless the record is part of a transaction.
   * `batchOffset` is the base offset of the record's batch.
   */
  replay(state: State, record: Rec, producerId: number | null, batchOffset: number): void;
  /** Applies a transaction marker of the log. Only a core that writes in transactions needs it. */
  replayMarker?(state: State, producerId: number, isCommit: boolean): void;
  /** Called after the whole log has been replayed. Returns timers and effects, but no records. */
  onLoaded(state: State, context: HandleContext): CoordinatorResult<Command, Rec, Effect>;
  encode(record: Rec): KeyValue;
  /** Decodes a record, or returns null if this coordinator does not know its type. */
  decode(key: Buffer, value: Buffer | null): Rec | null;
}
