import { getOrCreate, partitionPoint } from "./collections.ts";
import type { Send } from "./sends.ts";

/** The writes of one client id to one incarnation of a topic. */
export interface ProducerActivity {
  readonly clientId: string;
  readonly topic: string;
  readonly topicId: string | null;
  readonly partitions: Set<number>;
  readonly acks: Set<number>;
  /** Whether it sent a batch without a producer id and waited for a response. */
  lacksIdempotence: boolean;
  readonly firstSendMs: number;
  lastSendMs: number;
  /** For each partition, when the most recent of its acknowledged batches arrived. */
  readonly lastAcknowledgedSendsMs: Map<number, number>;
  /** Whether it was still producing during the audit. */
  hasPendingSend: boolean;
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

  read(send: Send, recordCount: number): void {
    const activity = this.activityOf(send);
    if (send.outcome === "pending") {
      activity.hasPendingSend = true;
      return;
    }
    this.sentCount += recordCount;
    activity.partitions.add(send.partition);
    activity.acks.add(send.acks);
    activity.lacksIdempotence ||= send.producerId < 0 && send.acks !== 0;
    activity.lastSendMs = Math.max(activity.lastSendMs, send.arrivalMs);
    if (send.outcome === "acknowledged") {
      this.acknowledgedCount += recordCount;
      const previousMs = activity.lastAcknowledgedSendsMs.get(send.partition) ?? -Infinity;
      activity.lastAcknowledgedSendsMs.set(send.partition, Math.max(previousMs, send.arrivalMs));
    } else {
      const { resultMs, faultId } = send;
      getOrCreate(this.#failures, send.clientId, () => []).push({ resultMs, faultId });
      if (faultId !== null && send.error === null)
        this.#connectionFaultIds.set(send.connectionId, faultId);
    }
  }

  all(): ProducerActivity[] {
    return [...this.#activity.values()].flatMap((byClient) => [...byClient.values()]);
  }

  activityOf({ clientId, topic, topicId, arrivalMs }: Send): ProducerActivity {
    const byClient = getOrCreate(
      this.#activity,
      topicId,
      () => new Map<string, ProducerActivity>(),
    );
    return getOrCreate(byClient, clientId, () => ({
      clientId,
      topic,
      topicId,
      partitions: new Set(),
      acks: new Set(),
      lacksIdempotence: false,
      firstSendMs: arrivalMs,
      lastSendMs: arrivalMs,
      lastAcknowledgedSendsMs: new Map(),
      hasPendingSend: false,
    }));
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
