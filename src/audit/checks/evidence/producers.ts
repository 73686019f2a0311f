import { partitionPoint } from "../../../base/binary-search.ts";
import type { IdentifiedBatch } from "./identity.ts";
import type { Send } from "./sends.ts";

/** The writes of one client id to one topic. A topic that was deleted and created again counts as another. */
export interface ProducerActivity {
  readonly clientId: string;
  readonly topic: string;
  readonly topicId: string | null;
  readonly partitions: Set<number>;
  readonly acks: Set<number>;
  /** Whether it sent a batch without a producer id and waited for a response. */
  lacksIdempotence: boolean;
  /** Whether it sent a batch in a transaction. */
  isTransactional: boolean;
  readonly firstSendMs: number;
  lastSendMs: number;
  /** For each partition, when the most recent of its acknowledged batches arrived. */
  readonly lastAcknowledgedSendsMs: Map<number, number>;
  /** Whether it was still producing during the audit. */
  hasPendingSend: boolean;
  /** Whether it had several batches without a producer id in flight to a partition on one connection. */
  hasUnsequencedPipeline: boolean;
  /** The acknowledged record whose timestamp was the least behind its append. */
  youngest: { readonly timestampMs: number; readonly ageMs: number } | null;
}

type Failure = Pick<Send, "resultMs" | "faultId">;

/** A summary of all sends. It does not grow with the number of successful ones. */
export class Producers {
  sentCount = 0;
  acknowledgedCount = 0;
  readonly #activity = new Map<string | null, Map<string, ProducerActivity>>();
  /** For each client id, its failed sends in the order in which they failed. */
  readonly #failures = new Map<string, Failure[]>();
  /** For each connection, the most recent request fault that left one of its sends without a response. */
  readonly #connectionFaultIds = new Map<string, number>();
  /** For each connection and partition, when its last send without a producer id ended. */
  readonly #lastResultsMs = new Map<string, number>();
  /** For each producer epoch and partition, the sequence number of its first acknowledged batch. */
  readonly #firstSequences = new Map<string, number>();
  /**
   * For each producer epoch and partition, the last batch with an error other than OUT_OF_ORDER_SEQUENCE_NUMBER. A batch
   * without an error clears the entry.
   */
  readonly #rejections = new Map<string, Send>();
  /** For each send that got OUT_OF_ORDER_SEQUENCE_NUMBER because an earlier batch was rejected, the error of that batch. */
  readonly #gapErrors = new Map<string, string>();

  read(send: Send, { identities, maxTimestampMs: timestampMs }: IdentifiedBatch): void {
    const recordCount = identities.length;
    const activity = this.activityOf(send);
    if (send.outcome === "pending") {
      activity.hasPendingSend = true;
      return;
    }
    this.sentCount += recordCount;
    activity.partitions.add(send.partition);
    activity.acks.add(send.acks);
    activity.lacksIdempotence ||= send.producerId < 0 && send.acks !== 0;
    activity.isTransactional ||= send.transactionalId !== null;
    activity.lastSendMs = Math.max(activity.lastSendMs, send.arrivalMs);
    this.#readOrder(send, activity);
    if (send.outcome === "acknowledged") {
      this.acknowledgedCount += recordCount;
      noteAge(activity, send, timestampMs);
      const previousMs = activity.lastAcknowledgedSendsMs.get(send.partition) ?? -Infinity;
      activity.lastAcknowledgedSendsMs.set(send.partition, Math.max(previousMs, send.arrivalMs));
    } else {
      const { resultMs, faultId } = send;
      this.#failures.getOrInsertComputed(send.clientId, () => []).push({ resultMs, faultId });
      if (faultId !== null && send.error === null)
        this.#connectionFaultIds.set(send.connectionId, faultId);
    }
  }

  #readOrder(send: Send, activity: ProducerActivity): void {
    if (send.producerId >= 0) {
      this.#readGap(send);
      if (send.outcome === "acknowledged" && send.transactionalId === null)
        this.#firstSequences.getOrInsert(sequenceKeyOf(send), send.baseSequence);
    } else if (send.acks !== 0) {
      const pipeline = `${send.connectionId}/${send.topicId}/${send.partition}`;
      activity.hasUnsequencedPipeline ||= send.arrivalMs < (this.#lastResultsMs.get(pipeline) ?? 0);
      this.#lastResultsMs.set(pipeline, send.resultMs);
    }
  }

  #readGap(send: Send): void {
    const key = sequenceKeyOf(send);
    const rejected = this.#rejections.get(key);
    if (send.error === null) this.#rejections.delete(key);
    else if (send.error !== "OUT_OF_ORDER_SEQUENCE_NUMBER") this.#rejections.set(key, send);
    else if (rejected?.error && rejected.baseSequence < send.baseSequence)
      this.#gapErrors.set(`${key}/${send.resultMs}`, rejected.error);
  }

  /** Returns the error of the preceding batch, if that is why a send failed with OUT_OF_ORDER_SEQUENCE_NUMBER. */
  errorBehindGap(send: Send): string | undefined {
    return this.#gapErrors.get(`${sequenceKeyOf(send)}/${send.resultMs}`);
  }

  all(): ProducerActivity[] {
    return [...this.#activity.values()].flatMap((byClient) => [...byClient.values()]);
  }

  ofClient(clientId: string | null): ProducerActivity[] {
    if (clientId === null) return [];
    return [...this.#activity.values()].flatMap((byClient) => byClient.get(clientId) ?? []);
  }

  activityOf({ clientId, topic, topicId, arrivalMs }: Send): ProducerActivity {
    const byClient = this.#activity.getOrInsertComputed(
      topicId,
      () => new Map<string, ProducerActivity>(),
    );
    return byClient.getOrInsertComputed(clientId, () => ({
      clientId,
      topic,
      topicId,
      partitions: new Set(),
      acks: new Set(),
      lacksIdempotence: false,
      isTransactional: false,
      firstSendMs: arrivalMs,
      lastSendMs: arrivalMs,
      lastAcknowledgedSendsMs: new Map(),
      hasPendingSend: false,
      hasUnsequencedPipeline: false,
      youngest: null,
    }));
  }

  /** Whether the first batch that the partition acknowledged to this producer had a higher sequence number than `send`. */
  isBeforeFirstAccepted(send: Send): boolean {
    return send.baseSequence < (this.#firstSequences.get(sequenceKeyOf(send)) ?? -1);
  }

  /** Returns the id of the last request fault that left a send on this connection without a response. */
  lastFaultIdOn(connectionId: string): number | null {
    return this.#connectionFaultIds.get(connectionId) ?? null;
  }

  /** Returns the most recent send of a client that had failed by `timeMs`. */
  lastFailureBefore(clientId: string, timeMs: number): Failure | undefined {
    const failures = this.#failures.get(clientId) ?? [];
    return failures[partitionPoint(failures, ({ resultMs }) => resultMs <= timeMs) - 1];
  }
}

function noteAge(activity: ProducerActivity, { arrivalMs }: Send, timestampMs: number): void {
  // Retention takes the time of the append for a record without a timestamp.
  const ageMs = timestampMs < 0 ? 0 : arrivalMs - timestampMs;
  if (ageMs < (activity.youngest?.ageMs ?? Infinity)) activity.youngest = { timestampMs, ageMs };
}

function sequenceKeyOf({ producerId, producerEpoch, topicId, partition }: Send): string {
  return `${producerId}/${producerEpoch}/${topicId}/${partition}`;
}
