import { CONSOLE_CLIENT_ID } from "../../../intercept/call.ts";
import { messagesIn } from "../processes/messages.ts";
import { FEED_CLIENT_ID } from "../../../timeline/run-events.ts";
import type {
  DeleteRecordsEvent,
  LedgerEvent,
  OffsetFetchEvent,
  ShareConsumerEvent,
  UnsafeTopic,
  UnsafeTopicsEvent,
} from "../../../intercept/ledger/events.ts";
import type { AuditSource } from "../../../timeline/source.ts";
import { Activity } from "./activity.ts";
import { Clients } from "./clients.ts";
import { ClusterHistory } from "./cluster-history.ts";
import { Compaction } from "./compaction.ts";
import { Consumers } from "./consumers.ts";
import { Fetches } from "./fetches.ts";
import type { IdentifiedBatch } from "./identity.ts";
import { type LogIndex, LogIndexes } from "./log-index.ts";
import { findLostAborts, type LostAbort } from "./lost-aborts.ts";
import { OffsetSet } from "./offset-set.ts";
import { Overwrites } from "./overwrites.ts";
import { Owners } from "./owners.ts";
import { Producers } from "./producers.ts";
import { type Send, SendReader } from "./sends.ts";
import { SuspectCollector } from "./suspects.ts";
import { TrafficMeter } from "./timeline.ts";
import { Transactions } from "./transactions.ts";

/**
 * The indexes that the checks query. They are built from the partitions' final logs and from the ledger, the brokers'
 * record of all client requests.
 */
export class Evidence {
  readonly source: AuditSource;
  readonly cluster: ClusterHistory;
  readonly logs: LogIndexes;
  readonly clients = new Clients();
  readonly producers = new Producers();
  readonly overwrites: Overwrites;
  readonly consumers: Consumers;
  readonly owners: Owners;
  readonly transactions = new Transactions();
  readonly traffic: TrafficMeter;
  readonly suspects = new SuspectCollector();
  readonly compaction = new Compaction(this);
  readonly lostAborts: readonly LostAbort[];
  /** The topics that a client has made unsafe. What the user has chosen in the console, or a feed has copied, is not among them. */
  readonly unsafeTopics: (UnsafeTopic & { readonly timeMs: number })[] = [];
  /** The share groups whose deliveries the ledger lacks. */
  readonly unrecordedGroups = new Set<string>();
  /** The client ids that produced, fetched or committed. */
  readonly clientIds = new Set<string>();
  /**
   * The lowest offset of each log that the ledger shows as acknowledged. Lower ones may have been written before the
   * recording began.
   */
  readonly firstAcknowledgedOffsets = new Map<LogIndex, number>();
  /**
   * For each log and producer id, the first acknowledged send of the transaction that is still open, or else its latest
   * transactional send.
   */
  readonly transactionalSends = new Map<LogIndex, Map<number, Send>>();
  /** The offsets at which the final logs have records of the run's feed. */
  readonly #fedOffsets = new Map<LogIndex, OffsetSet>();
  /**
   * When the first stored batch of each leader epoch reached the broker. It stands in for the epoch's start if leaders were
   * only polled.
   */
  readonly #firstWritesMs = new Map<LogIndex, Map<number | null, number>>();
  readonly #sends: SendReader;
  #activity: Activity | undefined;
  #fetches: Fetches | undefined;

  constructor(source: AuditSource) {
    this.source = source;
    this.cluster = new ClusterHistory(source);
    this.logs = new LogIndexes(source);
    this.overwrites = new Overwrites(this.cluster);
    this.consumers = new Consumers(this.logs, this.clients);
    this.owners = new Owners(this.logs);
    this.traffic = new TrafficMeter(source);
    this.#sends = new SendReader(source, (send, records) => this.#readSend(send, records));
    for (const event of source.events()) this.#read(event);
    this.lostAborts = findLostAborts(source, this.logs, this.transactions);
    for (const { log, first, last } of this.lostAborts) log.readableAborts.add(first, last);
    for (const identity of this.compaction.findLost()) this.suspects.add(identity);
  }

  /** The exits and calls of the application's processes. Built lazily, because it costs a pass over the run's events. */
  get activity(): Activity {
    return (this.#activity ??= new Activity(this.source.runEvents()));
  }

  /**
   * Whether the offset that was acknowledged for a record holds another record, or none. Retention,
   * compaction or an aborted transaction may still explain that.
   */
  isDisplaced(log: LogIndex, send: Send, offset: number, identity: number): boolean {
    if (log.identityAt(offset) !== identity) return true;
    // An equal record that a later leader wrote to the same offset is not the acknowledged one.
    const writer = this.cluster.startOfEpoch(log, log.epochAt(offset));
    if (writer === undefined || writer.leader === send.nodeId) return false;
    // Another broker wrote this offset. Sampled history has no reliable times, so that means a loss unless the send was
    // idempotent: a retry is acknowledged at the offset that an earlier leader wrote. A sample without a leader proves
    // nothing, because a broker reports that, with the same epoch, while it considers the leader dead.
    if (this.cluster.isSampled) return send.producerId < 0 && writer.leader !== null;
    return writer.timeMs > send.resultMs;
  }

  /** Returns when the leader epoch that wrote `offset` began, or -Infinity if that is not known. */
  epochStartMs(log: LogIndex, offset: number): number {
    const epoch = log.epochAt(offset);
    const timeMs = this.cluster.isSampled
      ? this.#firstWritesMs.get(log)?.get(epoch)
      : this.cluster.startOfEpoch(log, epoch)?.timeMs;
    return timeMs ?? -Infinity;
  }

  /**
   * Whether an acknowledged record is aborted, overwritten or gone in the final log. Removal by retention, DeleteRecords or
   * compaction does not count.
   */
  isMissing(send: Send, index: number, identity: number): boolean {
    const log = this.logs.of(send);
    const offset = send.baseOffset + index;
    if (log === undefined || send.baseOffset < 0 || offset < log.retainedFrom()) return false;
    if (log.isCompacted && log.isGap(offset)) return this.compaction.isLost(log, offset, identity);
    const slot = log.slotAt(offset);
    return slot === "aborted" || this.isDisplaced(log, send, offset, identity);
  }

  /** Returns the number of records in the final logs, without those of the run's feed. */
  storedCount(): number {
    return this.logs.all.reduce(
      (count, log) => count + log.recordCount() - (this.#fedOffsets.get(log)?.size() ?? 0),
      0,
    );
  }

  /** Whether the application itself, and not its Kafka client, has logged an error between the two times. */
  hasLoggedError(fromMs: number, toMs: number): boolean {
    return messagesIn(this.source.runEvents()).some(
      ({ kind, timeMs }) => kind === "error" && fromMs <= timeMs && timeMs <= toMs,
    );
  }

  /** The fetches of each record. Built lazily, because it costs a pass over the ledger. */
  get fetches(): Fetches {
    return (this.#fetches ??= new Fetches(this.source.events(), this.logs));
  }

  #read(event: LedgerEvent): void {
    switch (event.kind) {
      case "api-versions":
        this.clients.read(event);
        break;
      case "produce":
      case "produce-result":
        this.#sends.read(event);
        break;
      case "fetch":
        this.#noteActivity(event.clientId, event.timeMs);
        this.consumers.readFetch(event);
        break;
      case "offset-commit":
        this.#noteActivity(event.clientId, event.timeMs);
        this.consumers.readCommit(event);
        break;
      case "acknowledge":
        this.#noteActivity(event.clientId, event.timeMs);
        this.consumers.readAcknowledgement(event);
        break;
      case "list-offsets":
        this.consumers.readListOffsets(event);
        break;
      case "subscription":
        this.owners.readSubscription(event);
        break;
      case "assignment":
        this.owners.readAssignment(event);
        this.consumers.readAssignment(event);
        break;
      case "init-producer-id":
      case "end-transaction":
        this.transactions.read(event);
        break;
      default:
        this.#readOther(event);
    }
  }

  #readOther(
    event: OffsetFetchEvent | ShareConsumerEvent | DeleteRecordsEvent | UnsafeTopicsEvent,
  ): void {
    if (event.kind === "offset-fetch") {
      // It confirms commits only behind a proxy. Holdfast's own ledger has the result of every commit.
      if (this.cluster.isSampled) this.consumers.readOffsetFetch(event);
    } else if (event.kind === "share-consumer") this.unrecordedGroups.add(event.group);
    else if (event.kind === "delete-records")
      for (const each of event.partitions) this.logs.of(each)?.noteDeletion(each.offset);
    else if (![CONSOLE_CLIENT_ID, FEED_CLIENT_ID].includes(event.clientId))
      this.unsafeTopics.push(...event.topics.map((each) => ({ ...each, timeMs: event.timeMs })));
  }

  #readSend(send: Send, records: IdentifiedBatch): void {
    const { identities } = records;
    const isFed = send.clientId === FEED_CLIENT_ID;
    if (!isFed) this.producers.read(send, records);
    const log = this.logs.of(send);
    if (log !== undefined) {
      // A pending send may have begun the transaction that is open in the final log.
      this.#readTransactionalSend(log, send);
      this.overwrites.read(log, send, identities.length);
    }
    if (send.outcome === "pending") return;
    if (!isFed) this.#readOwnSend(send, identities);
    if (log === undefined || send.baseOffset < 0) return;
    if (isFed) this.#readFedSend(log, send, identities);
    if (this.cluster.isSampled) this.#readProxiedSend(log, send, identities);
    if (send.baseOffset < (this.firstAcknowledgedOffsets.get(log) ?? Infinity))
      this.firstAcknowledgedOffsets.set(log, send.baseOffset);
  }

  #readProxiedSend(log: LogIndex, send: Send, identities: readonly number[]): void {
    const { baseOffset, arrivalMs } = send;
    if (log.identityAt(baseOffset) !== identities[0]) return;
    const writesMs = this.#firstWritesMs.getOrInsertComputed(
      log,
      () => new Map<number | null, number>(),
    );
    const epoch = log.epochAt(baseOffset);
    writesMs.set(epoch, Math.min(writesMs.get(epoch) ?? Infinity, arrivalMs));
  }

  #readOwnSend(send: Send, identities: readonly number[]): void {
    const isAcknowledged = send.outcome === "acknowledged";
    this.#noteActivity(send.clientId, send.resultMs, isAcknowledged ? identities.length : 0);
    for (let index = 0; index < identities.length; index += 1) {
      const identity = identities[index] ?? 0;
      if (!isAcknowledged || this.isMissing(send, index, identity)) this.suspects.add(identity);
    }
  }

  #readFedSend(log: LogIndex, { baseOffset }: Send, identities: readonly number[]): void {
    const offsets = this.#fedOffsets.getOrInsertComputed(log, () => new OffsetSet());
    for (const [index, identity] of identities.entries()) {
      if (log.identityAt(baseOffset + index) === identity) offsets.add(baseOffset + index);
    }
  }

  #readTransactionalSend(log: LogIndex, send: Send): void {
    if (send.transactionalId === null) return;
    const sends = this.transactionalSends.getOrInsertComputed(log, () => new Map<number, Send>());
    const known = sends.get(send.producerId);
    const isKnownOpen = known !== undefined && log.slotAt(known.baseOffset) === "open";
    if (!isKnownOpen) sends.set(send.producerId, send);
  }

  #noteActivity(clientId: string, timeMs: number, acknowledgedCount = 0): void {
    this.clientIds.add(clientId);
    this.traffic.note(timeMs, acknowledgedCount);
  }
}
