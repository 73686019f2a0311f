import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import {
  BATCH_OVERHEAD,
  batchBaseSequence,
  batchProducerEpoch,
  batchProducerId,
} from "../../../protocol/records/batch.ts";
import type {
  PartitionResult,
  ProducedPartition,
  ProduceEvent,
  ProduceResultEvent,
} from "../../../intercept/ledger/events.ts";
import type { AuditSource } from "../../../timeline/source.ts";
import { type IdentifiedBatch, identifyRecords } from "./identity.ts";

/** One batch of a Produce request, and what became of it. A retry is another send. */
export interface Send {
  readonly topic: string;
  readonly topicId: string | null;
  readonly partition: number;
  readonly clientId: string;
  readonly connectionId: string;
  readonly nodeId: number;
  readonly requestId: number;
  /** -1 for acks=all. */
  readonly acks: number;
  readonly transactionalId: string | null;
  /** -1 without idempotence, like the epoch and the sequence. */
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  /** When the node read the request, and when it had finished with it. */
  readonly arrivalMs: number;
  readonly resultMs: number;
  /** An append under acks=0 counts as `acknowledged`. `failed` is an error or no response. */
  readonly outcome: "acknowledged" | "failed" | "pending";
  /** Null for a send that failed without a response. */
  readonly error: ErrorName | null;
  /** The acknowledged offset of the first record, or -1. */
  readonly baseOffset: number;
  /** Whether any batch of the request failed. kafkajs then sends all of them again. */
  readonly hasRequestFailed: boolean;
  readonly faultId: number | null;
}

/** Reads the ledger once, and calls `onSend` for each send in the order of the results. */
export function readSends(
  source: Pick<AuditSource, "topics" | "events">,
  onSend: (send: Send, records: IdentifiedBatch) => void,
): void {
  const sends = new SendReader(source, onSend);
  for (const event of source.events()) {
    if (event.kind === "produce" || event.kind === "produce-result") sends.read(event);
  }
}

/** Joins each Produce request with its result. */
export class SendReader {
  readonly #inFlight = new Map<number, ProduceEvent>();
  readonly #topicNames: ReadonlyMap<string | null, string>;
  readonly #onSend: (send: Send, records: IdentifiedBatch) => void;

  constructor(
    source: Pick<AuditSource, "topics">,
    onSend: (send: Send, records: IdentifiedBatch) => void,
  ) {
    this.#topicNames = new Map(source.topics.map(({ topicId, name }) => [topicId, name]));
    this.#onSend = onSend;
  }

  read(event: ProduceEvent | ProduceResultEvent): void {
    if (event.kind === "produce") {
      // Copy the batches, which are kept until the result arrives: their buffer is shared with other events.
      const partitions = event.partitions.map((each) => ({
        ...each,
        batch: Buffer.from(each.batch),
      }));
      this.#inFlight.set(event.requestId, { ...event, partitions });
      return;
    }
    const request = this.#inFlight.get(event.requestId);
    if (request === undefined) return;
    this.#inFlight.delete(event.requestId);
    const hasRequestFailed =
      event.outcome === "no-response" || event.partitions.some(({ error }) => error !== null);
    for (const [index, produced] of request.partitions.entries()) {
      if (produced.batch.length < BATCH_OVERHEAD) continue;
      const send = this.#join(request, produced, event, event.partitions[index], hasRequestFailed);
      this.#onSend(send, identifyRecords(send.topic, produced.batch));
    }
  }

  #join(
    request: ProduceEvent,
    { topic, topicId, partition, batch }: ProducedPartition,
    end: ProduceResultEvent,
    result: PartitionResult | undefined,
    hasRequestFailed: boolean,
  ): Send {
    const unacknowledged = end.outcome === "pending" ? "pending" : "failed";
    // A node that was behind on the metadata may have learned of the topic while the request waited.
    const knownId = topicId ?? result?.topicId ?? null;
    return {
      topic: this.#topicNames.get(knownId) ?? topic,
      topicId: knownId,
      partition,
      clientId: request.clientId,
      connectionId: request.connectionId,
      nodeId: request.nodeId,
      requestId: request.requestId,
      acks: request.acks,
      transactionalId: request.transactionalId,
      producerId: batchProducerId(batch),
      producerEpoch: batchProducerEpoch(batch),
      baseSequence: batchBaseSequence(batch),
      arrivalMs: request.timeMs,
      resultMs: end.timeMs,
      outcome: result?.error === null ? "acknowledged" : unacknowledged,
      error: result?.error ?? null,
      baseOffset: result?.baseOffset ?? -1,
      hasRequestFailed,
      faultId: end.faultId,
    };
  }
}
