/**
 * One partition of a coordinator's topic as its leader sees it. Offsets are records'.
 * Once leadership is gone every promise rejects, with KafkaError NOT_LEADER_OR_FOLLOWER.
 */
export interface CoordinatorLog {
  /** The same object while this leader alone has written the log, from one leader epoch to the next. */
  readonly writer: object;
  readonly startOffset: number;
  readonly highWatermark: number;
  /** Exclusive end of what is in the log, committed or not. */
  readonly endOffset: number;
  /** False: another may lead by now without this one knowing, and have newer records (R15). */
  readonly mayAck: boolean;
  /**
   * Synchronously queues the batch behind all earlier ones; throws KafkaError when the log refuses
   * it, and then it is not in the log. `committed` resolves when the high watermark has passed it.
   */
  append(batch: Buffer): {
    readonly baseOffset: number;
    readonly committed: Promise<void>;
  };
  /** Resolves when all that is in the log now can be read: the end of it may be on its way to the disk. */
  whenReadable(): Promise<void>;
  /** Whole batches from `offset` on, at least one where there is one, about `maxBytes` in all. */
  read(
    offset: number,
    maxBytes: number,
  ): Promise<{ readonly records: Buffer; readonly nextOffset: number }>;
  /** Resolves when the high watermark has reached `endOffset`. */
  whenCommitted(endOffset: number): Promise<void>;
}
