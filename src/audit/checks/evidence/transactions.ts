import { partitionPoint } from "../../../base/binary-search.ts";
import type { EndTransactionEvent, InitProducerIdEvent } from "../../../intercept/ledger/events.ts";
import type { Send } from "./sends.ts";

/** A write within a transaction: a batch of records, or an offset commit. */
export interface TransactionalWrite {
  readonly transactionalId: string | null;
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** The end of a transaction, as its producer saw it. */
interface Ending {
  readonly timeMs: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly isCommit: boolean;
  /** Whether it is an acknowledged abort. Any other ending may follow a commit whose response was lost. */
  readonly isAbort?: boolean;
  /** When the coordinator accepted it. A fault may have delayed the response until `timeMs`. */
  readonly effectMs?: number | undefined;
}

/** The transactions as their producers saw them. */
export class Transactions {
  /** Whether any abort was acknowledged. */
  hasAbort = false;
  readonly #endings = new Map<string | null, Ending[]>();
  /** The commits that took effect without an acknowledgement. */
  readonly #withheldCommits = new Map<string | null, Ending[]>();
  readonly #producers = new Map<number, InitProducerIdEvent>();

  read(event: InitProducerIdEvent | EndTransactionEvent): void {
    if (event.kind === "init-producer-id") this.#producers.set(event.producerId, event);
    // An unacknowledged commit ends nothing: the producer retries it, aborts, or is replaced.
    else if (event.isCommit && !event.isAcknowledged) {
      if (event.effectMs === undefined) return;
      const commits = this.#withheldCommits.getOrInsertComputed(event.transactionalId, () => []);
      commits.push({ ...event, timeMs: event.effectMs });
      return;
    }
    const { timeMs, producerId, producerEpoch } = event;
    const isCommit = event.kind === "end-transaction" && event.isCommit;
    const endings = this.#endings.getOrInsertComputed(event.transactionalId, () => []);
    const isAbort = event.kind === "end-transaction" && !event.isCommit && event.isAcknowledged;
    const effectMs = isAbort ? event.effectMs : undefined;
    endings.push({ timeMs, producerId, producerEpoch, isCommit, isAbort, effectMs });
    this.hasAbort ||= isAbort;
  }

  /**
   * Returns when the commit of a write's transaction was acknowledged, or null if it never was. It is also null if the
   * transaction ended while the write was in flight, between `arrivalMs` and `resultMs`.
   */
  commitTimeOf(write: TransactionalWrite, arrivalMs: number, resultMs: number): number | null {
    const ending = this.#endingOf(write, arrivalMs, resultMs);
    return ending?.isCommit === true ? ending.timeMs : null;
  }

  /** Whether the abort of a write's transaction was acknowledged. The write was in flight between the two times. */
  isAborted(write: TransactionalWrite, arrivalMs: number, resultMs: number): boolean {
    return this.#endingOf(write, arrivalMs, resultMs)?.isAbort === true;
  }

  /** Like `isAborted`, but false if the abort may be that of an earlier or a later transaction, because a fault hit a response. */
  isSurelyAborted(send: Send): boolean {
    const { arrivalMs, resultMs } = send;
    const ending = this.#endingOf(send, arrivalMs, resultMs);
    return (
      ending?.isAbort === true &&
      arrivalMs <= (ending.effectMs ?? Infinity) &&
      !this.isCommitted(send, arrivalMs)
    );
  }

  /** Whether the transaction of a write at `timeMs` was committed, whether or not its producer learned that. */
  isCommitted(write: TransactionalWrite, timeMs: number): boolean {
    if (this.commitTimeOf(write, timeMs, timeMs) !== null) return true;
    const endings = this.#endings.get(write.transactionalId) ?? [];
    const next = endings[partitionPoint(endings, (ending) => ending.timeMs <= timeMs)];
    return (this.#withheldCommits.get(write.transactionalId) ?? []).some(
      (commit) =>
        commit.producerId === write.producerId &&
        commit.producerEpoch === write.producerEpoch &&
        timeMs < commit.timeMs &&
        commit.timeMs < (next?.timeMs ?? Infinity),
    );
  }

  /** Returns the most recent InitProducerId that returned this producer id. */
  producer(producerId: number): InitProducerIdEvent | undefined {
    return this.#producers.get(producerId);
  }

  #endingOf(write: TransactionalWrite, arrivalMs: number, resultMs: number): Ending | null {
    const endings = this.#endings.get(write.transactionalId) ?? [];
    const ending = endings[partitionPoint(endings, ({ timeMs }) => timeMs <= arrivalMs)];
    if (ending === undefined || ending.timeMs < resultMs) return null;
    const isOwn =
      ending.producerId === write.producerId && ending.producerEpoch === write.producerEpoch;
    return isOwn ? ending : null;
  }
}
