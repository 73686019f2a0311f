import { must } from "../../../base/assert.ts";
import type { Clock } from "../../../base/clock.ts";
import { Limiter } from "../../../base/limiter.ts";
import type { Supervisor } from "../../../kit/targets/supervisor/supervisor.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import type { OpenTransaction, Quorum, TopicPartitions } from "../../api/types.ts";
import {
  type Broker,
  type ClusterClient,
  requestMetadata,
} from "../../../client/cluster-client.ts";
import { type Group, type OffsetTable, readGroups } from "../../../client/groups.ts";
import { readShareOffsets, type SharePartitionOffset } from "../../../client/share-offsets.ts";
import { HIGH_WATERMARK, listOffsets, LOG_START } from "../kafka/offsets.ts";
import { readMetadataOffset, readQuorum } from "../kafka/quorum.ts";
import { readMinIsrs } from "../kafka/topics.ts";
import { readOpenTransactions } from "../kafka/transactions.ts";
import { type BrokerDrops, readDrops } from "./dropped.ts";
import { Poll } from "./waits.ts";

/** The latest responses of the cluster. */
export interface Reading {
  /** The newest that any broker has sent. */
  readonly metadata: MetadataResponse;
  /** Whether `metadata` has just been sent by a broker that reaches the active controller. */
  readonly isCurrent: boolean;
  readonly quorum: Quorum | null;
  readonly minIsrs: ReadonlyMap<string, number>;
  /** An entry for each broker in `metadata`. */
  readonly brokers: ReadonlyMap<number, BrokerReading>;
  /** An entry for each broker of a test cluster that has a share group. It is null if the broker cannot be read. */
  readonly drops: readonly (BrokerDrops | null)[];
}

/** A group as it was read. */
export interface GroupReading extends Group {
  /** Present for a share group. Null if its coordinator cannot tell now, as while one of its partitions is offline. */
  readonly shareOffsets?: readonly SharePartitionOffset[] | null;
}

/** The latest responses of one broker. Each part is null if its last request has failed. */
export interface BrokerReading {
  readonly isResponding: boolean;
  readonly offsets: LeaderOffsets | null;
  /** Whether `offsets` are those of an earlier reading, because the broker is slow. */
  readonly isLate: boolean;
  readonly groups: readonly GroupReading[] | null;
  readonly transactions: readonly OpenTransaction[] | null;
}

interface LeaderOffsets {
  readonly logStart: OffsetTable;
  readonly highWatermark: OffsetTable;
}

interface BrokerPolls {
  readonly offsets: Poll<LeaderOffsets>;
  readonly groups: Poll<readonly Group[]>;
  readonly shareOffsets: Poll<ReadonlyMap<string, readonly SharePartitionOffset[] | null>>;
  readonly transactions: Poll<readonly OpenTransaction[]>;
}

/** How long `min.insync.replicas` of the known topics is cached. */
const MIN_ISR_MAX_AGE_MS = 10_000;
/** Max requests for share offsets in flight to one broker. Each takes a connection. */
const MAX_SHARE_READS = 4;

/** Reads the state of a whole cluster with a few requests per broker, however many partitions it has. */
export class ClusterReader {
  readonly #clock: Clock;
  readonly #client: ClusterClient;
  readonly #supervisor: Pick<Supervisor, "nodes"> | undefined;
  readonly #drops = new Map<number, Poll<BrokerDrops>>();
  readonly #quorum: Poll<{ readonly quorum: Quorum | null }>;
  readonly #minIsrs: Poll<ReadonlyMap<string, number>>;
  #newest: { readonly offset: number; readonly metadata: MetadataResponse } | null = null;
  #minIsrsExpireAtMs = 0;
  #polls = new Map<number, BrokerPolls>();

  constructor(clock: Clock, client: ClusterClient, supervisor?: Pick<Supervisor, "nodes">) {
    this.#clock = clock;
    this.#client = client;
    this.#supervisor = supervisor;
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
    await this.#quorum.refresh(() => this.#readQuorum());
    const { metadata, isLatest } = await this.#readMetadata();
    const listedIds = new Set(metadata.brokers.map(({ nodeId }) => nodeId));
    const brokers = this.#client.brokers.filter(({ nodeId }) => listedIds.has(nodeId));
    this.#polls = new Map([...this.#polls].filter(([nodeId]) => listedIds.has(nodeId)));
    const led = partitionsByLeader(metadata);
    // The commits are read first, so that one beyond a high watermark is not merely the newer of the two.
    const groups = await Promise.all(brokers.map((broker) => this.#readGroups(broker)));
    const [readings, drops] = await Promise.all([
      Promise.all(brokers.map((broker, index) => this.#readBroker(broker, led, groups[index]))),
      groups.some((listed) => listed?.some(isShareGroup) === true) ? this.#readDrops() : [],
      this.#maybeReadMinIsrs(metadata),
    ]);
    return {
      metadata,
      isCurrent: isLatest && currentValueOf(this.#quorum) !== null,
      quorum: currentValueOf(this.#quorum)?.quorum ?? null,
      minIsrs: this.#minIsrs.value ?? new Map(),
      brokers: new Map(readings),
      drops,
    };
  }

  async #readQuorum(): Promise<{ quorum: Quorum | null }> {
    const knownOffset = this.#newest?.offset ?? -1;
    const quorum = await this.#client.withAnyBroker(readQuorum);
    // A metadata log that lacks what a broker has applied is a new one: the controllers' disks were wiped.
    if (quorum !== null && quorum.highWatermark < knownOffset) this.#newest = null;
    return { quorum };
  }

  /** Keeps the known metadata if the broker has older. Leader epochs cannot tell, because an ISR changes without a new one. */
  async #readMetadata(): Promise<{ metadata: MetadataResponse; isLatest: boolean }> {
    const read = await this.#client.withAnyBroker(async (send) => ({
      offset: await readMetadataOffset(send),
      metadata: await requestMetadata(send, null),
    }));
    this.#client.updateBrokers(read.metadata);
    const known = this.#newest;
    if (known?.metadata.clusterId === read.metadata.clusterId && read.offset < known.offset)
      return { metadata: known.metadata, isLatest: false };
    this.#newest = read;
    return { metadata: read.metadata, isLatest: true };
  }

  #pollsOf({ nodeId }: Broker): BrokerPolls {
    return this.#polls.getOrInsertComputed(nodeId, () => ({
      offsets: new Poll(this.#clock),
      groups: new Poll(this.#clock),
      shareOffsets: new Poll(this.#clock),
      transactions: new Poll(this.#clock),
    }));
  }

  async #readGroups(broker: Broker): Promise<BrokerReading["groups"]> {
    const { groups } = this.#pollsOf(broker);
    await groups.refresh(() => readGroups(broker));
    return currentValueOf(groups);
  }

  /** Reads every broker, because one that is fenced now may have dropped records before. Apache Kafka has no `adminUrl`. */
  #readDrops(): Promise<Reading["drops"]> {
    const brokers = this.#supervisor?.nodes.filter(({ isBroker }) => isBroker) ?? [];
    return Promise.all(
      brokers.map(async ({ id, state, info: { adminUrl } }) => {
        if (state !== "running" || adminUrl === "") return null;
        const poll = this.#drops.getOrInsertComputed(id, () => new Poll(this.#clock));
        await poll.refresh(() => readDrops(adminUrl));
        return currentValueOf(poll);
      }),
    );
  }

  async #readBroker(
    broker: Broker,
    ledByBroker: ReadonlyMap<number, readonly TopicPartitions[]>,
    groups: BrokerReading["groups"] = null,
  ): Promise<readonly [number, BrokerReading]> {
    const polls = this.#pollsOf(broker);
    const led = ledByBroker.get(broker.nodeId) ?? [];
    await Promise.all([
      polls.offsets.refresh(async () => ({
        logStart: await listOffsets(broker.send, led, LOG_START),
        highWatermark: await listOffsets(broker.send, led, HIGH_WATERMARK),
      })),
      polls.transactions.refresh(() => readOpenTransactions(broker)),
      polls.shareOffsets.refresh(() => readAllShareOffsets(broker, groups ?? [])),
    ]);
    const shareOffsets = currentValueOf(polls.shareOffsets);
    const withOffsets = (group: Group): GroupReading =>
      isShareGroup(group)
        ? { ...group, shareOffsets: shareOffsets?.get(group.groupId) ?? null }
        : group;
    const reading = {
      isResponding: !polls.offsets.hasFailed,
      offsets: currentValueOf(polls.offsets),
      isLate: polls.offsets.isReading,
      groups: groups?.map(withOffsets) ?? null,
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

function isShareGroup({ type }: Group): boolean {
  return type === "share";
}

/** Reads the offsets of the share groups among `groups`. An error for one group does not affect the others. */
async function readAllShareOffsets(broker: Broker, groups: readonly Group[]) {
  const limiter = new Limiter(MAX_SHARE_READS);
  const read = async ({ groupId }: Group) =>
    [
      groupId,
      await limiter.run(() => readShareOffsets(broker, groupId)).catch(() => null),
    ] as const;
  return new Map(await Promise.all(groups.filter(isShareGroup).map(read)));
}

function currentValueOf<T>({ hasFailed, value }: Poll<T>): T | null {
  return hasFailed ? null : value;
}

function partitionsByLeader({ topics }: MetadataResponse): Map<number, TopicPartitions[]> {
  const byLeader = new Map<number, TopicPartitions[]>();
  for (const { name, partitions } of topics) {
    for (const [leaderId, led] of Map.groupBy(partitions, (each) => each.leaderId)) {
      const entries = byLeader.get(leaderId) ?? [];
      entries.push({ topic: name ?? "", partitions: led.map((each) => each.partitionIndex) });
      byLeader.set(leaderId, entries);
    }
  }
  return byLeader;
}
