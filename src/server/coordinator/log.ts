/**
 * The leader's view of one partition of a coordinator's internal topic. After leadership is lost,
 * every promise rejects with KafkaError NOT_LEADER_OR_FOLLOWER.
 */
export interface CoordinatorLog {
  /**
   * An identity token that stays the same across leader epochs for as long as only this leader has
   * written the log.
   */
  readonly writer: object;
  readonly startOffset: number;
  readonly highWatermark: number;
  /** The log end offset (exclusive), including uncommitted records. */
  readonly endOffset: number;
  /**
   * Whether it is safe to acknowledge. False once the leader lease has expired: another broker may
   * have been elected and hold newer records (rule `leader-lease`).
   */
  readonly mayAck: boolean;
  /**
   * Resolves with whether this broker was certainly the leader at the time of the call. It may take
   * a round trip to the active controller.
   */
  confirmLeadership(): Promise<boolean>;
  /**
   * Appends a batch synchronously, after all earlier ones. Throws KafkaError if the log rejects it,
   * in which case nothing was appended. `committed` resolves when the high watermark passes the
   * batch. `transactionVersion` selects the epoch check of a marker.
   */
  append(
    batch: Buffer,
    transactionVersion?: number,
  ): {
    readonly baseOffset: number;
    readonly committed: Promise<void>;
  };
  /**
   * Resolves when every record appended so far can be read. The latest ones may still be waiting to
   * be written to disk.
   */
  whenReadable(): Promise<void>;
  /**
   * Reads whole batches starting at `offset`, up to about `maxBytes`. Returns at least one batch if
   * there is one.
   */
  read(
    offset: number,
    maxBytes: number,
  ): Promise<{ readonly records: Buffer; readonly nextOffset: number }>;
  /** Resolves when the high watermark has reached `endOffset`. */
  whenCommitted(endOffset: number): Promise<void>;
}
