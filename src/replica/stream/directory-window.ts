import { CREDIT_BYTES } from "./replication-messages.ts";

/** The last part of a window, which only small reads for caught-up partitions may use. */
export const RESERVE_BYTES = 2 * 1024 * 1024;

/**
 * Max batches in flight outside a window, each for a different partition. With two, a partition
 * whose write has stalled does not hold up the large batches of the others.
 */
const MAX_OVERFLOW_BATCHES = 2;

/**
 * The flow control window for one of a follower's log directories, with the sessions that wait for
 * it. Windows share no credit, so a stalled disk cannot block the partitions on another disk.
 *
 * A large batch that does not fit the window is sent as an overflow batch, which uses no credit.
 * A batch of any size can therefore be sent, and it never takes the reserve from small ones.
 */
export class DirectoryWindow<Session> {
  /** Bytes that are being read, ready to send, or not yet written, apart from overflow batches. */
  usedBytes = 0;
  overflowCount = 0;
  /** Sessions with records to read, in the order in which they are served. */
  readonly unread = new Set<Session>();
  /**
   * The sessions in `unread` that have been sent all committed records. The high watermark may be
   * waiting for them, so they can use the reserve.
   */
  readonly caughtUp = new Set<Session>();

  get freeBytes(): number {
    return CREDIT_BYTES - this.usedBytes;
  }

  get canOverflow(): boolean {
    return this.overflowCount < MAX_OVERFLOW_BATCHES;
  }

  /** Whether `sizeBytes` more can be used without touching the reserve. */
  fits(sizeBytes: number): boolean {
    return sizeBytes <= this.freeBytes - RESERVE_BYTES;
  }

  dequeue(session: Session): void {
    this.unread.delete(session);
    this.caughtUp.delete(session);
  }
}
