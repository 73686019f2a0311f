import type { Clock } from "../../../base/clock.ts";
import { groupBy } from "../../../base/group-by.ts";
import type { SendRequest } from "../../../client/send-request.ts";
import { APIS } from "../../../protocol/apis.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import type { OpenTransaction, Quorum, TopicPartitions } from "../../api/types.ts";
import {
  type Address,
  type Broker,
  type KafkaClient,
  textOf,
} from "../../../client/cluster-client.ts";
import { type Group, readGroups } from "../kafka/groups.ts";
import { HIGH_WATERMARK, listOffsets, LOG_START, type OffsetTable } from "../kafka/offsets.ts";
import { readQuorum } from "../kafka/quorum.ts";
import { readMinIsrs } from "../kafka/topics.ts";
import { readOpenTransactions } from "../kafka/transactions.ts";
import { firstSuccess, Poll } from "./waits.ts";

/** How to reach a cluster. */
export interface ClusterAddresses {
  readonly bootstrapServers: readonly Address[];
  /** Addresses by node id that replace the advertised ones, which may be valid only outside a container. */
  readonly directAddresses?: ReadonlyMap<number, Address>;
}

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
  readonly #client: KafkaClient;
  readonly #addresses: ClusterAddresses;
  readonly #quorum: Poll<Quorum>;
  readonly #minIsrs: Poll<ReadonlyMap<string, number>>;
  #minIsrsExpireAtMs = 0;
  #polls = new Map<number, BrokerPolls>();
  /** The brokers in the latest metadata. */
  #brokers: ReadonlyMap<number, Address> = new Map();
  /**
   * The broker that last reached the active controller, or else the last that responded. A broker that
   * is cut off from the controller still responds, but with stale metadata.
   */
  #preferred: Address | null = null;

  constructor(clock: Clock, client: KafkaClient, addresses: ClusterAddresses) {
    this.#clock = clock;
    this.#client = client;
    this.#addresses = addresses;
    this.#quorum = new Poll(clock);
    this.#minIsrs = new Poll(clock);
  }

  /** Returns the address of a broker in the latest metadata, or of a test cluster's node. */
  addressOf(nodeId: number): Address | undefined {
    return this.#addresses.directAddresses?.get(nodeId) ?? this.#brokers.get(nodeId);
  }

  /** The broker with the most recent metadata, as far as is known. */
  get preferredBroker(): { readonly nodeId: number | null; readonly address: Address } | null {
    if (this.#preferred === null) return null;
    const text = textOf(this.#preferred);
    const found = [...this.#brokers].find(([, address]) => textOf(address) === text);
    return { nodeId: found?.[0] ?? null, address: this.#preferred };
  }

  /** Makes the next reading include the topics' configs. */
  expireConfigs(): void {
    this.#minIsrsExpireAtMs = 0;
  }

  /** Rejects with CLOSED if no broker responds. */
  async read(): Promise<Reading> {
    await this.#quorum.refresh(async () => (await this.#askAny(readQuorum)).result);
    const { result: metadata, send } = await this.#askAny((each) =>
      each(APIS.metadata, 10, {
        topics: null,
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      }),
    );
    const brokers = this.#updateBrokers(metadata);
    const led = partitionsByLeader(metadata);
    const [readings] = await Promise.all([
      Promise.all(brokers.map((broker) => this.#readBroker(broker, led.get(broker.nodeId) ?? []))),
      this.#maybeReadMinIsrs(send, metadata),
    ]);
    return {
      metadata,
      quorum: currentValueOf(this.#quorum),
      minIsrs: this.#minIsrs.value ?? new Map(),
      brokers: new Map(readings),
    };
  }

  /** Runs `read` on the preferred broker, or else on the first other broker that succeeds. */
  async #askAny<T>(
    read: (send: SendRequest) => Promise<T>,
  ): Promise<{ readonly result: T; readonly send: SendRequest }> {
    const preferred = this.#preferred;
    const all = [preferred ?? [], [...this.#brokers.values()], this.#addresses.bootstrapServers];
    const candidates = new Map(all.flat().map((address) => [textOf(address), address]));
    const winner = await firstSuccess(
      this.#clock,
      [...candidates.values()].map((address) => async () => {
        const send = this.#client.senderTo(address);
        return { address, send, result: await read(send) };
      }),
    );
    // A success of the old choice must not undo the choice of a concurrent call.
    if (preferred === null || textOf(winner.address) !== textOf(preferred)) {
      this.#preferred = winner.address;
    }
    return winner;
  }

  #updateBrokers({ brokers }: MetadataResponse): readonly Broker[] {
    const { directAddresses } = this.#addresses;
    this.#brokers = new Map(
      brokers.map((broker) => [broker.nodeId, directAddresses?.get(broker.nodeId) ?? broker]),
    );
    this.#polls = new Map([...this.#polls].filter(([nodeId]) => this.#brokers.has(nodeId)));
    return [...this.#brokers].map(([nodeId, address]) => ({
      nodeId,
      send: this.#client.senderTo(address),
    }));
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

  async #maybeReadMinIsrs(send: SendRequest, { topics }: MetadataResponse): Promise<void> {
    const isExpired = this.#clock.nowMs() >= this.#minIsrsExpireAtMs;
    const known = this.#minIsrs.value ?? new Map<string, number>();
    const names = topics.flatMap(({ name }) => name ?? []);
    const wanted = isExpired ? names : names.filter((name) => !known.has(name));
    if (wanted.length === 0) return;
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
