import { partitionPoint } from "../../../base/binary-search.ts";
import type { ShareRules } from "../../../intercept/call.ts";
import type {
  AcknowledgeEvent,
  AssignmentEvent,
  DeliveredBatch,
  FetchedPartition,
  FetchEvent,
  ListOffsetsEvent,
  OffsetCommitEvent,
  OffsetFetchEvent,
  TransactionalProducer,
} from "../../../intercept/ledger/events.ts";
import type { OffsetRange } from "../results/types.ts";
import type { Clients } from "./clients.ts";
import type { LogIndex, LogIndexes } from "./log-index.ts";
import { OffsetSet } from "./offset-set.ts";
import { type Delivery, type SharePass, ShareRecords } from "./share-records.ts";
import type { Transactions } from "./transactions.ts";

/** Offsets that were delivered between two times. */
export interface Deliveries {
  readonly offsets: OffsetSet;
  readonly startMs: number;
  endMs: number;
}

/** Delivered offsets at which the final log has other records, or none. */
export interface VanishedDeliveries extends Deliveries {
  readonly nodeId: number;
  readonly isTransactional: boolean;
}

/** The reads of one client id from one partition. They are kept by client id, because a Fetch request names no group. */
export interface Reader {
  readonly clientId: string;
  /** The offsets of the records that were delivered to the client, except those in `vanished`. It has no transaction markers. */
  readonly fetched: OffsetSet;
  /** The lowest delivered offset of a record or a transaction marker that has not vanished, or Infinity. */
  firstOffset: number;
  /** How many offsets were added to `fetched`, counting each delivery. */
  fetchedCount: number;
  /** The offsets at which a response ended in a partial batch that has not been delivered whole since. */
  readonly partialBatchOffsets: Set<number>;
  /** The delivered records that the final log lacks, by leader epoch and by whether they were transactional. */
  readonly vanished: Map<string, VanishedDeliveries>;
  /** The delivered transaction markers that the final log lacks, with keys as in `vanished`. */
  readonly vanishedMarkers: Map<string, VanishedDeliveries>;
  /** The aborted records that were delivered under read_uncommitted. */
  aborted: Deliveries | null;
  /** For each offset that ListOffsets(latest) has returned to this client, when it first did. */
  readonly latestLookups: Map<number, number>;
}

/** An offset commit for one partition that the coordinator has accepted, or a share group's accept or reject up to an offset. */
export interface Commit {
  readonly timeMs: number;
  /** When the group last committed the same offset again, as auto-commit does on an idle partition, or else `timeMs`. */
  repeatedMs: number;
  readonly offset: number;
  /** The lowest offset of this commit and all later ones. It ascends even if the group rewinds. */
  lowestOffsetSince: number;
  readonly clientId: string;
  /** Empty if the client is no member. */
  readonly memberId: string;
  readonly transaction: TransactionalProducer | null;
}

/** The request with which a group has moved past a record for good. Only a share group's has an `outcome`. */
export type Pass = Pick<Commit, "timeMs" | "clientId" | "memberId"> & Partial<SharePass>;

/** The progress of one consumer group or share group on one partition. `passOf` tells what has become of a record. */
export interface GroupProgress {
  readonly group: string;
  readonly log: LogIndex;
  /** The commits that took effect, oldest first. A consumer group has at least one. A fault may have undone them. */
  readonly commits: readonly Commit[];
  /** Set for a share group, which finishes records in any order. */
  readonly records: ShareRecords | undefined;
  /** Whether the partition has been assigned to a member of the group. */
  readonly isMembershipKnown: boolean;
  /** When a member of the group was first assigned a partition of the topic, or Infinity. */
  readonly joinedMs: number;
  /** Every client that may have fetched for the group. */
  readonly readers: readonly Reader[];
  /** The offsets that those clients fetched. */
  readonly fetched: OffsetSet;
  /** Whether those clients may also have fetched for another group. */
  readonly hasSharedReaders: boolean;
  /** The client id of the group's consumers, if there is only one. */
  readonly clientId: string | null;
}

interface GroupPartition {
  /** The client ids of the members to which the partition has been assigned. */
  readonly assignees: Set<string>;
  /** The client ids that have sent a commit for it. */
  readonly committers: Set<string>;
  readonly commits: Commit[];
  /** By offset, the commits since the last accepted one that may have taken effect without a response. */
  readonly unconfirmed: Map<number, Commit>;
  /** The highest offset that has been delivered to a member, or -1. It ignores client ids that another group uses too. */
  lastDeliveredOffset: number;
  records?: ShareRecords;
}

/** The consumers' fetches and offset commits, for the partitions that have a final log. */
export class Consumers {
  deliveredCount = 0;
  /** The client ids of the members of all groups. */
  readonly memberClientIds = new Set<string>();
  /** The client ids of the members of share groups. */
  readonly shareClientIds = new Set<string>();
  readonly #logs: LogIndexes;
  readonly #clients: Clients;
  readonly #readers = new Map<LogIndex, Map<string, Reader>>();
  readonly #groups = new Map<LogIndex, Map<string, GroupPartition>>();
  /** When each group was first assigned a partition of a topic, by topic id and group. */
  readonly #joinsMs = new Map<string, number>();
  /** For each topic, the times at which a group received records of it again, in ascending order. */
  readonly #redeliveriesMs = new Map<string, number[]>();

  constructor(logs: LogIndexes, clients: Clients) {
    this.#logs = logs;
    this.#clients = clients;
  }

  readFetch(event: FetchEvent): void {
    for (const fetched of event.partitions) {
      this.#logs.of(fetched)?.noteDeletion(fetched.logStartOffset);
      const resumed = this.#resumePartialBatch(event, fetched);
      for (const batch of fetched.batches) {
        if (batch.isControl) this.#readMarker(event, fetched, batch);
        else this.#readBatch(event, resumed, batch);
      }
      this.#noteDelivery(event, fetched);
      this.#readAcquisition(event, fetched);
    }
  }

  readListOffsets({ partitions, clientId, timeMs }: ListOffsetsEvent): void {
    for (const lookup of partitions) {
      const log = this.#logs.of(lookup);
      if (lookup.target === "earliest") log?.noteDeletion(lookup.offset);
      if (log === undefined || lookup.target !== "latest") continue;
      this.#reader(log, clientId).latestLookups.getOrInsert(lookup.offset, timeMs);
    }
  }

  readAssignment({ partitions, group, clientId, timeMs, share }: AssignmentEvent): void {
    if (share !== undefined) this.shareClientIds.add(clientId);
    this.memberClientIds.add(clientId);
    for (const partition of partitions) {
      const log = this.#logs.of(partition);
      if (log === undefined) continue;
      this.#group(log, group).assignees.add(clientId);
      this.#joinsMs.getOrInsert(`${log.topicId}/${group}`, timeMs);
      // Unless a delivery shows another start, the group has started after all records.
      if (share && startsAtEnd(share) && this.#group(log, group).records === undefined)
        this.#reader(log, clientId).latestLookups.getOrInsert(Infinity, timeMs);
    }
  }

  readAcknowledgement(event: AcknowledgeEvent): void {
    const { timeMs, clientId, memberId } = event;
    for (const run of event.partitions) {
      const log = this.#logs.of(run);
      const group = log && this.#group(log, event.group);
      if (group?.records === undefined) continue;
      group.records.readAcknowledgement(event, run);
      if (run.type === "release" || run.type === "renew") continue;
      const offset = Math.min(run.last + 1, group.records.endOffset);
      group.commits.push({ ...positionAt(offset, timeMs), clientId, memberId, transaction: null });
    }
  }

  readCommit({
    partitions,
    group,
    clientId,
    memberId,
    transaction,
    timeMs,
  }: OffsetCommitEvent): void {
    for (const committed of partitions) {
      const { offset, isAcknowledged } = committed;
      const log = this.#logs.of(committed);
      if (log === undefined || offset < 0) continue;
      const { commits, committers, unconfirmed } = this.#group(log, group);
      committers.add(clientId);
      const commit = {
        ...positionAt(offset, timeMs),
        clientId,
        memberId,
        transaction,
      };
      if (!isAcknowledged) {
        unconfirmed.set(offset, commit);
        continue;
      }
      if (transaction === null) unconfirmed.clear();
      // Auto-commit repeats the offset of an idle partition.
      const previous = commits.at(-1);
      if (previous?.offset === offset && previous.transaction === null) {
        // A transactional commit does not count as a repetition, because its transaction may still abort.
        if (transaction === null) previous.repeatedMs = timeMs;
        continue;
      }
      commits.push(commit);
    }
  }

  /** Confirms a commit whose response the ledger lacks, if an OffsetFetch response later returns its offset. */
  readOffsetFetch({ partitions }: OffsetFetchEvent): void {
    for (const fetched of partitions) {
      const { group, offset } = fetched;
      const log = this.#logs.of(fetched);
      if (log === undefined) continue;
      const { commits, unconfirmed } = this.#group(log, group);
      if (commits.findLast((commit) => commit.offset === offset) !== undefined) continue;
      const own = unconfirmed.get(offset);
      if (own !== undefined) commits.push(own);
    }
  }

  /** Whether a group received records again between the two times, from a topic other than `topic`. */
  hasRedelivery(fromMs: number, toMs: number, topic: string): boolean {
    for (const [source, timesMs] of this.#redeliveriesMs) {
      const nextMs = timesMs[partitionPoint(timesMs, (timeMs) => timeMs < fromMs)] ?? Infinity;
      if (source !== topic && nextMs <= toMs) return true;
    }
    return false;
  }

  /**
   * Returns a group member that may have skipped `offset` through auto.offset.reset=latest: it has looked up a log end
   * offset above it, and its group's first commit, if any, is above it too.
   */
  memberThatJumpedPast(
    log: LogIndex,
    offset: number,
  ): Pick<GroupProgress, "clientId" | "joinedMs"> | undefined {
    const groups = [...(this.#groups.get(log) ?? [])].filter(
      ([, { commits }]) => (commits[0]?.offset ?? Infinity) > offset,
    );
    return groups
      .flatMap(([group, { assignees }]) =>
        Array.from(assignees, (clientId) => ({ clientId, joinedMs: this.#joinedMs(log, group) })),
      )
      .find(({ clientId }) => {
        const lookups = this.#readers.get(log)?.get(clientId)?.latestLookups.keys() ?? [];
        return [...lookups].some((endOffset) => endOffset > offset);
      });
  }

  /**
   * Returns the offsets of the group that was the last to stop committing a partition before `timeMs`. Groups without
   * members do not count.
   */
  predecessorOf(log: LogIndex, timeMs: number): { committed: number; fetched: number } | undefined {
    return [...(this.#groups.get(log)?.values() ?? [])]
      .flatMap(({ assignees, commits, lastDeliveredOffset }) => {
        const { offset = 0, repeatedMs = Infinity } = commits.at(-1) ?? {};
        const hasEnded = assignees.size > 0 && repeatedMs < timeMs && timeMs < Infinity;
        const fetched = Math.max(offset, lastDeliveredOffset + 1);
        return hasEnded ? { committed: offset, fetched, repeatedMs } : [];
      })
      .sort((a, b) => b.repeatedMs - a.repeatedMs)[0];
  }

  /** Returns the clients that fetched from a partition. */
  readersOf(log: LogIndex): Reader[] {
    const readers = [...(this.#readers.get(log)?.values() ?? [])];
    return readers.filter((reader) => reader.fetchedCount > 0 || reader.vanished.size > 0);
  }

  /**
   * Returns the lowest offset that any client has fetched from a partition. The ledger lacks the fetches without records,
   * so if there are only those, it returns the lowest end offset that a client has looked up, or else 0.
   */
  firstOffsetOf(log: LogIndex): number {
    const readers = [...(this.#readers.get(log)?.values() ?? [])];
    const firsts = readers.map(({ firstOffset }) => firstOffset).filter(Number.isFinite);
    const lookups = readers.flatMap(({ latestLookups }) => [...latestLookups.keys()]);
    return (firsts.length > 0 ? firsts : lookups).sort((a, b) => a - b)[0] ?? 0;
  }

  /** Returns a share group's deliveries of a record, oldest first. A consumer group has none. */
  deliveriesOf(group: string, log: LogIndex, offset: number): Delivery[] {
    return this.#group(log, group).records?.deliveriesOf(offset) ?? [];
  }

  /** Whether a group's last commit before `timeMs` was past a record. A share group delivers no record that it has passed. */
  hadCommitted(
    group: string,
    { log, offset }: { readonly log: LogIndex; readonly offset: number },
    timeMs: number,
    transactions: Transactions,
  ): boolean {
    const { commits, records } = this.#group(log, group);
    const last = commits[partitionPoint(commits, (each) => each.timeMs < timeMs) - 1];
    if (last === undefined || last.offset <= offset || records !== undefined) return false;
    return last.transaction === null || transactions.isCommitted(last.transaction, last.timeMs);
  }

  /** Returns the groups in which a client id was assigned a partition or committed an offset for it. */
  groupsOf(log: LogIndex, clientId: string): string[] {
    return [...(this.#groups.get(log) ?? [])]
      .filter(
        ([, { assignees, committers }]) => assignees.has(clientId) || committers.has(clientId),
      )
      .map(([group]) => group);
  }

  /** Returns the progress of each group that has committed an offset for a partition, or has acquired records of it. */
  progressOn(log: LogIndex, transactions: Transactions): GroupProgress[] {
    return [...(this.#groups.get(log) ?? [])].flatMap(([group, partition]) => {
      const { assignees, commits: all, records } = partition;
      const commits = all.filter(
        ({ transaction, timeMs }) =>
          transaction === null || transactions.isCommitted(transaction, timeMs),
      );
      if (commits.length === 0 && records === undefined) return [];
      noteRewinds(commits);
      const committers = commits.filter((each) => each.transaction === null);
      const clientIds = new Set([...assignees, ...committers.map(({ clientId }) => clientId)]);
      // Without membership, as in Flink or Spark, any client may have fetched for the group.
      const isMembershipKnown = assignees.size > 0;
      const readers = [...(this.#readers.get(log)?.values() ?? [])].filter(
        ({ clientId }) => !isMembershipKnown || clientIds.has(clientId),
      );
      const fetched = new OffsetSet();
      for (const reader of readers) fetched.addAll(reader.fetched.ranges());
      const hasSharedReaders = readers.some(
        ({ clientId }) => !clientIds.has(clientId) || this.groupsOf(log, clientId).length > 1,
      );
      const [first = null, ...others] = isMembershipKnown ? assignees : clientIds;
      const clientId = others.length === 0 ? first : null;
      const joinedMs = this.#joinedMs(log, group);
      return [
        {
          group,
          log,
          commits,
          records,
          isMembershipKnown,
          joinedMs,
          readers,
          fetched,
          hasSharedReaders,
          clientId,
        },
      ];
    });
  }

  /**
   * Moves the fetch offset to the start of the first batch if the client may have consumed a part of that batch before.
   * kafka-go then fetches from the middle of the batch. The same fetch by a client that discarded the part skips records.
   * If a client's ApiVersions requests do not rule out kafka-go, its seek into such a batch is therefore not reported. And if
   * kafka-go commits the part and never fetches again, it looks like a client that has committed too far, which is `skipped`.
   */
  #resumePartialBatch({ clientId }: FetchEvent, fetched: FetchedPartition): FetchedPartition {
    if (this.#clients.discardsPartialBatches(clientId)) return fetched;
    const log = this.#logs.of(fetched);
    const first = fetched.batches[0];
    const last = fetched.batches.at(-1);
    if (log === undefined || first === undefined || last === undefined) return fetched;
    const { partialBatchOffsets } = this.#reader(log, clientId);
    if (fetched.hasPartialBatch) partialBatchOffsets.add(last.lastOffset + 1);
    const isResumed = partialBatchOffsets.delete(first.baseOffset);
    return isResumed ? { ...fetched, fetchOffset: first.baseOffset } : fetched;
  }

  #noteDelivery({ clientId, timeMs }: FetchEvent, fetched: FetchedPartition): void {
    const log = this.#logs.of(fetched);
    if (log === undefined) return;
    const [group, other] = [...(this.#groups.get(log)?.values() ?? [])].filter(({ assignees }) =>
      assignees.has(clientId),
    );
    if (group === undefined || other !== undefined) return;
    if (fetched.fetchOffset <= group.lastDeliveredOffset)
      this.#redeliveriesMs.getOrInsertComputed(log.topic, () => []).push(timeMs);
    const lastOffset = fetched.batches.at(-1)?.lastOffset ?? -1;
    group.lastDeliveredOffset = Math.max(group.lastDeliveredOffset, lastOffset);
  }

  /** Reads a share group's delivery. Under `latest`, a gap before it counts as a lookup of the log's end, as by ListOffsets. */
  #readAcquisition(event: FetchEvent, fetched: FetchedPartition): void {
    const { share, clientId, timeMs } = event;
    const log = this.#logs.of(fetched);
    if (share === undefined || log === undefined) return;
    const group = this.#group(log, share.group);
    const records = (group.records ??= new ShareRecords());
    const { fetchOffset: first, deliveryCount: count = 1, batches } = fetched;
    this.shareClientIds.add(clientId);
    group.assignees.add(clientId);
    for (const each of group.assignees) this.#reader(log, each).latestLookups.delete(Infinity);
    if (first > records.endOffset && startsAtEnd(share))
      this.#reader(log, clientId).latestLookups.getOrInsert(first, timeMs);
    records.readDelivery(event, share, { first, last: batches.at(-1)?.lastOffset ?? -1, count });
  }

  #readMarker(event: FetchEvent, fetched: FetchedPartition, batch: DeliveredBatch): void {
    const log = this.#logs.of(fetched);
    if (log === undefined) return;
    const reader = this.#reader(log, event.clientId);
    if (hasVanished(log, batch))
      noteVanished(reader.vanishedMarkers, event, batch, batch.baseOffset);
    else reader.firstOffset = Math.min(reader.firstOffset, batch.baseOffset);
  }

  #readBatch(event: FetchEvent, fetched: FetchedPartition, batch: DeliveredBatch): void {
    const first = Math.max(batch.baseOffset, fetched.fetchOffset);
    const last = batch.lastOffset;
    if (first > last) return;
    const count = Math.min(batch.recordCount, last - first + 1);
    const log = this.#logs.of(fetched);
    const isAborted = batch.isTransactional && log?.slotAt(last) === "aborted";
    if (!isAborted || !event.isReadCommitted) this.deliveredCount += count;
    if (log === undefined) return;
    const reader = this.#reader(log, event.clientId);
    if (hasVanished(log, batch)) {
      noteVanished(reader.vanished, event, batch, first);
      return;
    }
    noteFetched(reader, first, last);
    if (isAborted && !event.isReadCommitted) {
      reader.aborted ??= { offsets: new OffsetSet(), startMs: event.timeMs, endMs: event.timeMs };
      reader.aborted.offsets.addAll(log.select("aborted", { first, last }));
      reader.aborted.endMs = event.timeMs;
    }
  }

  #joinedMs({ topicId }: LogIndex, group: string): number {
    return this.#joinsMs.get(`${topicId}/${group}`) ?? Infinity;
  }

  #reader(log: LogIndex, clientId: string): Reader {
    const readers = this.#readers.getOrInsertComputed(log, () => new Map<string, Reader>());
    return readers.getOrInsertComputed(clientId, () => ({
      clientId,
      fetched: new OffsetSet(),
      firstOffset: Infinity,
      fetchedCount: 0,
      partialBatchOffsets: new Set(),
      vanished: new Map(),
      vanishedMarkers: new Map(),
      aborted: null,
      latestLookups: new Map(),
    }));
  }

  #group(log: LogIndex, group: string): GroupPartition {
    const groups = this.#groups.getOrInsertComputed(log, () => new Map<string, GroupPartition>());
    return groups.getOrInsertComputed(group, () => ({
      assignees: new Set(),
      committers: new Set(),
      commits: [],
      unconfirmed: new Map(),
      lastDeliveredOffset: -1,
    }));
  }
}

/** Whether a client has received a record or a transaction marker, even one that the final log lacks. */
export function hasFetched({ firstOffset, vanished, vanishedMarkers }: Reader): boolean {
  return firstOffset < Infinity || vanished.size > 0 || vanishedMarkers.size > 0;
}

/** Returns how a group has moved past a record, or undefined if it will still receive it. Every check asks here. */
export function passOf({ commits, records }: GroupProgress, offset: number): Pass | undefined {
  if (records !== undefined) return records.passOf(offset);
  return commits[partitionPoint(commits, ({ lowestOffsetSince }) => lowestOffsetSince <= offset)];
}

/** Returns the offset at which a group started to read a partition. */
export function firstPositionOf(progress: GroupProgress): number {
  const { commits, readers, joinedMs, hasSharedReaders } = progress;
  const lowestCommit = commits[0]?.lowestOffsetSince ?? Infinity;
  // With a shared client id, the fetches and lookups may be another group's, so only the commits are reliable.
  if (hasSharedReaders) return lowestCommit;
  return readers
    .flatMap(({ latestLookups }) => [...latestLookups])
    .filter(([, timeMs]) => timeMs > joinedMs)
    .reduce(
      (lowest, [offset]) => Math.min(lowest, offset),
      Math.min(lowestCommit, ...readers.map(({ firstOffset }) => firstOffset)),
    );
}

/** Returns deliveries of records or transaction markers that the final log lacks, if any had an offset in `ranges`. */
export function vanishedWithin(
  readers: readonly Reader[],
  ranges: readonly OffsetRange[],
): VanishedDeliveries | undefined {
  return readers
    .flatMap(({ vanished, vanishedMarkers }) => [...vanished.values(), ...vanishedMarkers.values()])
    .find(({ offsets }) => ranges.some((range) => offsets.within(range).length > 0));
}

/** Returns the median time from one commit of a group to its next. */
export function usualCommitGapMsOf({ commits }: GroupProgress): number {
  const gapsMs = commits
    .map(({ timeMs }, index) => timeMs - (commits[index - 1]?.repeatedMs ?? -Infinity))
    .sort((a, b) => a - b);
  return gapsMs[gapsMs.length >> 1] ?? 0;
}

function startsAtEnd({ autoOffsetReset }: ShareRules): boolean {
  return autoOffsetReset === "latest";
}

function positionAt(offset: number, timeMs: number) {
  return { timeMs, repeatedMs: timeMs, offset, lowestOffsetSince: offset };
}

function noteRewinds(commits: readonly Commit[]): void {
  let lowest = Infinity;
  for (const commit of commits.toReversed()) {
    lowest = Math.min(lowest, commit.offset);
    commit.lowestOffsetSince = lowest;
  }
}

/** Whether the final log ends before a delivered batch, or has another epoch's records in its place. */
export function hasVanished(log: LogIndex, { lastOffset, leaderEpoch }: DeliveredBatch): boolean {
  return lastOffset >= log.endOffset || (log.epochAt(lastOffset) ?? leaderEpoch) !== leaderEpoch;
}

function noteFetched(reader: Reader, first: number, last: number): void {
  reader.fetched.add(first, last);
  reader.firstOffset = Math.min(reader.firstOffset, first);
  reader.fetchedCount += last - first + 1;
}

function noteVanished(
  vanished: Map<string, VanishedDeliveries>,
  { nodeId, timeMs }: FetchEvent,
  { leaderEpoch, isTransactional, lastOffset }: DeliveredBatch,
  first: number,
): void {
  const deliveries = vanished.getOrInsertComputed(`${leaderEpoch}/${isTransactional}`, () => ({
    offsets: new OffsetSet(),
    startMs: timeMs,
    endMs: timeMs,
    nodeId,
    isTransactional,
  }));
  deliveries.offsets.add(first, lastOffset);
  deliveries.endMs = timeMs;
}
