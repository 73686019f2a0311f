import { must } from "../../../base/assert.ts";
import type { Clock } from "../../../base/clock.ts";
import { groupBy } from "../../../base/group-by.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import type { OpenTransaction, Quorum, TopicPartitions } from "../../api/types.ts";
import type { Broker, ClusterClient } from "../../../client/cluster-client.ts";
import { type Group, type OffsetTable, readGroups } from "../../../client/groups.ts";
import { HIGH_WATERMARK, listOffsets, LOG_START } from "../kafka/offsets.ts";
import { readQuorum } from "../kafka/quorum.ts";
import { readMinIsrs } from "../kafka/topics.ts";
import { readOpenTransactions } from "../kafka/transactions.ts";
import { Poll } from "./waits.ts";

/** The latest responses of the cluster. */
export interface Reading {
  readonly metadata: MetadataResponse;
  readonly quorum: Quorum | null;
  readonly minIsrs: ReadonlyMap<string, number>;
  /** An entry for each broker in `metadata`. */
  readonly brokers: ReadonlyMap<number, BrokerReading>;
}

/** The latest responses of one broker. Each part is null if its last request has failed. */
export interface BrokerReading {
  readonly isResponding: boolean;
  readonly offsets: LeaderOffsets | null;
  readonly groups: readonly Group[] | null;
  readonly transactions: readonly OpenTransaction[] | null;
}

interface LeaderOffsets {
  readonly logStart: OffsetTable;
  readonly highWatermark: OffsetTable;
}

interface BrokerPolls {
  readonly offsets: Poll<LeaderOffsets>;
  readonly groups: Poll<readonly Group[]>;
  readonly transactions: Poll<readonly OpenTransaction[]>;
}

/** How long `min.insync.replicas` of the known topics is cached. */
const MIN_ISR_MAX_AGE_MS = 10_000;

/** Reads the state of a whole cluster with a few requests per broker, however many partitions it has. */
export class ClusterReader {
  readonly #clock: Clock;
  readonly #client: ClusterClient;
  readonly #quorum: Poll<Quorum>;
  readonly #minIsrs: Poll<ReadonlyMap<string, number>>;
  #minIsrsExpireAtMs = 0;
  #polls = new Map<number, BrokerPolls>();

  constructor(clock: Clock, client: ClusterClient) {
    this.#clock = clock;
    this.#client = client;
    this.#quorum = new Poll(clock);
    this.#minIsrs = new Poll(clock);
  }

  /** Makes the next reading include the topics' configs. */
  expireConfigs(): void {
    this.#minIsrsExpireAtMs = 0;
  }

  /** Rejects with CLOSED if no broker responds. */
  async read(): Promise<Reading> {
    // A broker that is cut off from the controller still responds, but with stale metadata. Reading the
    // quorum first makes the client prefer a broker that reaches the active controller.
    await this.#quorum.refresh(() => this.#client.withAnyBroker(readQuorum));
    const metadata = await this.#client.metadata(null);
    const { brokers } = this.#client;
    const nodeIds = new Set(brokers.map(({ nodeId }) => nodeId));
    this.#polls = new Map([...this.#polls].filter(([nodeId]) => nodeIds.has(nodeId)));
    const led = partitionsByLeader(metadata);
    const [readings] = await Promise.all([
      Promise.all(brokers.map((broker) => this.#readBroker(broker, led.get(broker.nodeId) ?? []))),
      this.#maybeReadMinIsrs(metadata),
    ]);
    return {
      metadata,
      quorum: currentValueOf(this.#quorum),
      minIsrs: this.#minIsrs.value ?? new Map(),
      brokers: new Map(readings),
    };
  }

  async #readBroker(
    broker: Broker,
    led: readonly TopicPartitions[],
  ): Promise<readonly [number, BrokerReading]> {
    const polls = this.#polls.get(broker.nodeId) ?? {
      offsets: new Poll<LeaderOffsets>(this.#clock),
      groups: new Poll<readonly Group[]>(this.#clock),
      transactions: new Poll<readonly OpenTransaction[]>(this.#clock),
    };
    this.#polls.set(broker.nodeId, polls);
    await Promise.all([
      polls.offsets.refresh(async () => ({
        logStart: await listOffsets(broker.send, led, LOG_START),
        highWatermark: await listOffsets(broker.send, led, HIGH_WATERMARK),
      })),
      polls.groups.refresh(() => readGroups(broker)),
      polls.transactions.refresh(() => readOpenTransactions(broker)),
    ]);
    const reading = {
      isResponding: !polls.offsets.hasFailed,
      offsets: currentValueOf(polls.offsets),
      groups: currentValueOf(polls.groups),
      transactions: currentValueOf(polls.transactions),
    };
    return [broker.nodeId, reading];
  }

  async #maybeReadMinIsrs({ topics }: MetadataResponse): Promise<void> {
    const isExpired = this.#clock.nowMs() >= this.#minIsrsExpireAtMs;
    const known = this.#minIsrs.value ?? new Map<string, number>();
    const names = topics.flatMap(({ name }) => name ?? []);
    const wanted = isExpired ? names : names.filter((name) => !known.has(name));
    if (wanted.length === 0) return;
    const { address } = must(this.#client.preferredBroker, "a broker has responded");
    const send = this.#client.senderTo(address);
    await this.#minIsrs.refresh(async () => {
      if (isExpired) this.#minIsrsExpireAtMs = this.#clock.nowMs() + MIN_ISR_MAX_AGE_MS;
      return new Map([...(isExpired ? [] : known), ...(await readMinIsrs(send, wanted))]);
    });
  }
}

function currentValueOf<T>({ hasFailed, value }: Poll<T>): T | null {
  return hasFailed ? null : value;
}

function partitionsByLeader({ topics }: MetadataResponse): Map<number, TopicPartitions[]> {
  const byLeader = new Map<number, TopicPartitions[]>();
  for (const { name, partitions } of topics) {
    for (const [leaderId, led] of groupBy(partitions, (each) => each.leaderId)) {
      const entries = byLeader.get(leaderId) ?? [];
      entries.push({ topic: name ?? "", partitions: led.map((each) => each.partitionIndex) });
      byLeader.set(leaderId, entries);
    }
  }
  return byLeader;
}
