import type { CompressionType } from "../../../../../src/base/offload.ts";
import type { AuditOptions, AuditRequest } from "../../../../../src/audit/checks/results/types.ts";
import type { ShareRules } from "../../../../../src/intercept/call.ts";
import type { RunEvent } from "../../../../../src/timeline/run-events.ts";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import type {
  AcknowledgeEvent,
  EventOrigin,
  FetchEvent,
  LedgerEvent,
  PartitionRef,
} from "../../../../../src/intercept/ledger/events.ts";
import type {
  AuditSource,
  FinalBatch,
  FinalLog,
  RecordedFault,
  RecordedTopic,
  PartitionState,
  TopicDurability,
} from "../../../../../src/timeline/source.ts";
import type { ErrorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import { buildBatch, type NewRecord } from "../../../../../src/protocol/records/batch-builder.ts";
import {
  batchBaseSequence,
  stampBatch,
  stampLogAppendTime,
} from "../../../../../src/protocol/records/batch.ts";
import { buildMarkerBatch } from "../../../../../src/protocol/records/marker-batch.ts";
import type { FaultKind } from "../../../../../src/faults/model/faults.ts";

/** How a scripted Produce request differs from one that is stored and acknowledged with acks=all. */
export interface SendOptions {
  readonly partition?: number;
  readonly acks?: number;
  readonly clientId?: string;
  readonly connection?: string;
  /** Default: the leader. */
  readonly nodeId?: number;
  /** An error, or an outcome without a response. */
  readonly result?: ErrorName | "no-response" | "pending";
  /** Default: whether there is no `result`. */
  readonly isStored?: boolean;
  /** The offset to acknowledge without storing anything, as for a duplicate sequence. */
  readonly ackAt?: number;
  readonly latencyMs?: number;
  readonly faultId?: number;
  /** Makes the producer idempotent. */
  readonly sequence?: number;
  readonly producerId?: number;
  readonly isTransactional?: boolean;
  readonly compression?: CompressionType;
  /** Adds a batch for the other partition to the request, which fails. */
  readonly failedSibling?: string;
}

interface StoredRecord {
  readonly record: NewRecord;
  readonly leaderEpoch: number;
  transaction: FinalBatch["transaction"] | "marker";
  isRemoved: boolean;
  /** That of a transactional send, for its first record. */
  baseSequence?: number;
  /** Behind a proxy, the stored batch for its first record, and null for the others. */
  readonly batch?: Buffer | null | undefined;
}

const DURABLE: TopicDurability = {
  minInsyncReplicas: 2,
  isUncleanElectionEnabled: false,
  flushMessages: 1,
  flushMs: null,
  isCompacted: false,
};
const OFFSETS_STATE: PartitionState = {
  timeMs: 0,
  topic: "__consumer_offsets",
  topicId: "offsets",
  partition: 0,
  replicas: [1, 2, 3],
  leader: 1,
  leaderEpoch: 0,
  isr: [1, 2, 3],
  isUnclean: false,
};
const SHARE_RULES: ShareRules = {
  lockDurationMs: 30_000,
  deliveryCountLimit: 5,
  autoOffsetReset: "earliest",
  deadLetterTopic: null,
};
const PRODUCER = { transactionalId: "payments", producerId: 7, producerEpoch: 0 };

/** Builds the source of an audit step by step, for the topic "orders" with two partitions by default. */
export class Script {
  nowMs = 1000;
  profile: AuditSource["profile"] = "durable";
  /** Behind a proxy, the broker recompresses each batch and sets LogAppendTime. */
  target: AuditSource["target"]["kind"] = "holdfast";
  /** How the proxy's samples differ from the true history. */
  sample: (history: Pick<AuditSource, "topics" | "partitionStates">) => Partial<AuditSource> =
    () => ({});
  incomplete: string[] = [];
  brokerCount = 3;
  readonly traffics: AuditSource["traffics"][number][] = [];
  /** How the config of `__consumer_offsets` differs from the durable one. */
  offsetsConfig: Partial<TopicDurability> = {};
  readonly events: LedgerEvent[] = [];
  readonly #topics: RecordedTopic[] = [];
  readonly #states: PartitionState[] = [];
  readonly #offsetsStates: PartitionState[] = [OFFSETS_STATE];
  readonly #faults: RecordedFault[] = [];
  #logs: { records: StoredRecord[]; startOffset: number }[] = [];
  #requestCount = 0;
  readonly #partitions: readonly number[];

  constructor(config: Partial<TopicDurability> = {}, replicas = [1, 2, 3], partitionCount = 2) {
    this.#partitions = Array.from({ length: partitionCount }, (_, partition) => partition);
    this.createTopic(config, replicas);
  }

  /** Creates the topic, after deleting it if it exists. Node 1 leads all partitions. */
  createTopic(config: Partial<TopicDurability> = {}, replicas = [1, 2, 3]): void {
    const timeMs = this.wait(1);
    const previous = this.#topics.pop();
    if (previous !== undefined) this.#topics.push({ ...previous, deletedMs: timeMs });
    const topicId = `id-${this.#topics.length}`;
    const configs = [{ timeMs, ...DURABLE, ...config }];
    this.#topics.push({ topicId, name: "orders", createdMs: timeMs, deletedMs: null, configs });
    this.#logs = this.#partitions.map(() => ({ records: [], startOffset: 0 }));
    for (const partition of this.#partitions) {
      const state = {
        timeMs,
        replicas,
        leader: 1,
        leaderEpoch: 0,
        isr: replicas,
        isUnclean: false,
      };
      this.#states.push({ topic: "orders", topicId, partition, ...state });
    }
  }

  wait(ms: number): number {
    return (this.nowMs += ms);
  }

  /** Sends one batch. A string stands for a record with that key and a value derived from it. */
  send(keys: readonly (string | NewRecord)[], options: SendOptions = {}): void {
    const { partition = 0, acks = -1, result, ackAt } = options;
    const records = keys.map(toRecord);
    const requestId = (this.#requestCount += 1);
    const nodeId = options.nodeId ?? this.#state(partition).leader ?? 1;
    const origin = this.#origin(options.clientId ?? "app", options.connection, nodeId);
    const produced = [{ batch: this.#batch(records, options), ...this.#ref(partition) }];
    const baseOffset = ackAt ?? this.#logs[partition]!.records.length;
    const isUnanswered = result === "no-response" || result === "pending";
    const error = isUnanswered ? null : (result ?? null);
    const results = [
      { error, baseOffset: error ? -1 : baseOffset, logStartOffset: 0, ...this.#ref(partition) },
    ];
    if (options.failedSibling !== undefined) {
      const sibling = this.#ref(1 - partition);
      produced.push({ batch: this.#batch([toRecord(options.failedSibling)], {}), ...sibling });
      results.push({
        error: "NOT_LEADER_OR_FOLLOWER",
        baseOffset: -1,
        logStartOffset: 0,
        ...sibling,
      });
    }
    if (options.isStored ?? (result === undefined && ackAt === undefined)) {
      const stored = this.#batch(records, { ...options, compression: "gzip" });
      stampLogAppendTime(stored, 0, this.nowMs + 1);
      for (const [index, record] of records.entries()) {
        const batch = this.target === "holdfast" ? undefined : index === 0 ? stored : null;
        this.#append(partition, record, options.isTransactional ? "open" : null, batch);
        if (options.isTransactional && index === 0)
          this.#logs[partition]!.records.at(-1)!.baseSequence = batchBaseSequence(stored);
      }
    }
    const transactionalId = options.isTransactional ? PRODUCER.transactionalId : null;
    this.events.push(
      { kind: "produce", requestId, acks, transactionalId, partitions: produced, ...origin },
      {
        ...origin,
        kind: "produce-result",
        timeMs: origin.timeMs + (options.latencyMs ?? 2),
        requestId,
        outcome: isUnanswered ? result : acks === 0 ? "accepted" : "responded",
        faultId: options.faultId ?? null,
        partitions: isUnanswered ? [] : results,
      },
    );
  }

  /** Sends `count` records that are like no other. */
  sendUnique(count: number, options: SendOptions = {}): void {
    this.send(
      Array.from({ length: count }, (_, index) => `${this.nowMs}/${index}`),
      options,
    );
  }

  /** Sends the ApiVersions request of a client. */
  connect(clientId: string, softwareName = "", apiVersion = 3, softwareVersion = "1.0"): void {
    const software = { apiVersion, softwareName, softwareVersion };
    this.events.push({ kind: "api-versions", ...software, ...this.#origin(clientId) });
  }

  fault(
    kind: FaultKind,
    nodeIds: number[] = [],
    { id = null as number | null, durationMs = 500, scenario = null as string | null } = {},
  ): void {
    const startMs = this.wait(10);
    const description = `${kind} ${nodeIds.join(",")}`.trim();
    this.#faults.push({
      id,
      kind,
      description,
      scenario,
      nodeIds,
      startMs,
      endMs: startMs + durationMs,
    });
  }

  configure(config: Record<string, string | null>, topic = "orders"): void {
    this.fault("configure-topic");
    this.#faults.push({ ...this.#faults.pop()!, change: { topic, config } });
  }

  /** Elects a leader of partition 0 that has the first `keep` records. */
  elect(leader: number, { keep = Infinity, isUnclean = false } = {}): void {
    const state = this.#state(0);
    const leaderEpoch = state.leaderEpoch + 1;
    this.#states.push({ ...state, timeMs: this.wait(10), leader, leaderEpoch, isUnclean });
    this.#logs[0]!.records.splice(keep);
  }

  shrinkIsr(isr: number[]): void {
    this.#states.push({ ...this.#state(0), timeMs: this.wait(10), isr });
  }

  /** Changes the state of the only partition of `__consumer_offsets`. */
  changeOffsetsPartition(change: Partial<PartitionState>): void {
    this.#offsetsStates.push({ ...OFFSETS_STATE, timeMs: this.wait(10), ...change });
  }

  /** Removes the records below an offset, as retention does. */
  trim(startOffset: number): void {
    this.#logs[0]!.startOffset = startOffset;
  }

  compactAway(...offsets: number[]): void {
    for (const offset of offsets) this.#logs[0]!.records[offset]!.isRemoved = true;
  }

  deleteRecords(offset: number): void {
    const partitions = [{ offset, ...this.#ref(0) }];
    this.events.push({ kind: "delete-records", partitions, ...this.#origin("admin") });
  }

  initTransactions(transactionTimeoutMs = 60_000): void {
    this.events.push({
      kind: "init-producer-id",
      transactionTimeoutMs,
      ...PRODUCER,
      ...this.#origin("app"),
    });
  }

  /** Ends the transaction. `stored` is the outcome in the log, if it is not the acknowledged one. */
  endTransaction(outcome: "committed" | "aborted", stored = outcome): void {
    const isCommit = outcome === "committed";
    this.events.push({
      kind: "end-transaction",
      isCommit,
      isAcknowledged: true,
      ...PRODUCER,
      ...this.#origin("app"),
    });
    for (const [partition, { records }] of this.#logs.entries()) {
      const open = records.filter(({ transaction }) => transaction === "open");
      for (const record of open) record.transaction = stored;
      if (open.length > 0) this.#append(partition, toRecord(""), "marker");
    }
  }

  /** Delivers the records of a partition from `first` to `last`. */
  fetch(
    first: number,
    last: number,
    { clientId = "reader", isReadCommitted = true, partition = 0 } = {},
  ): void {
    const batches = this.#logs[partition]!.records.slice(first, last + 1).map(
      ({ leaderEpoch, transaction }, index) => ({
        baseOffset: first + index,
        lastOffset: first + index,
        recordCount: 1,
        leaderEpoch,
        crc: 0,
        producerId: transaction === null ? -1 : PRODUCER.producerId,
        isTransactional: transaction !== null,
        isControl: transaction === "marker",
      }),
    );
    const partitions = [
      { fetchOffset: first, logStartOffset: 0, batches, ...this.#ref(partition) },
    ];
    const origin = this.#origin(clientId, undefined, this.#state(partition).leader ?? 1);
    this.events.push({ kind: "fetch", isReadCommitted, partitions, ...origin });
  }

  /** Delivers records of partition 0 to a member of the share group "workers". */
  acquire(
    first: number,
    last: number,
    deliveryCount = 1,
    { memberId = "member", ...rules }: Partial<ShareRules & { memberId: string }> = {},
  ): void {
    this.fetch(first, last, { clientId: "worker", isReadCommitted: false });
    const event = this.events.pop() as FetchEvent;
    const share = { ...SHARE_RULES, ...rules, group: "workers", memberId, arrivalMs: event.timeMs };
    const partitions = event.partitions.map((each) => ({ ...each, deliveryCount }));
    this.events.push({ ...event, partitions, share });
  }

  acknowledge(
    type: AcknowledgeEvent["partitions"][number]["type"],
    first: number,
    last = first,
    memberId = "member",
  ): void {
    const partitions = [{ first, last, type, ...this.#ref(0) }];
    const member = { group: "workers", memberId };
    this.events.push({ kind: "acknowledge", partitions, ...member, ...this.#origin("worker") });
  }

  lookUpLatest(clientId = "reader"): void {
    const offset = this.#logs[0]!.records.length;
    const partitions = [{ target: "latest" as const, offset, ...this.#ref(0) }];
    this.events.push({ kind: "list-offsets", partitions, ...this.#origin(clientId) });
  }

  /** Receives a group's committed offset for partition 0. */
  fetchCommitted(offset: number, group = "billing"): void {
    const partitions = [{ group, offset, ...this.#ref(0) }];
    this.events.push({ kind: "offset-fetch", partitions, ...this.#origin("reader") });
  }

  join({
    group = "billing",
    clientId = "reader",
    memberId = "member",
    generationId = 1,
    partitions = [0],
  } = {}): void {
    const member = { group, memberId, generationId };
    this.events.push({
      kind: "assignment",
      partitions: partitions.map((partition) => this.#ref(partition)),
      ...member,
      ...this.#origin(clientId),
    });
  }

  commit(
    offset: number,
    {
      group = "billing",
      clientId = "reader",
      memberId = "member",
      isAcknowledged = true,
      isTransactional = false,
      partition = 0,
    } = {},
  ): void {
    this.events.push({
      kind: "offset-commit",
      group,
      memberId,
      generationId: 1,
      transaction: isTransactional ? PRODUCER : null,
      partitions: [{ offset, isAcknowledged, ...this.#ref(partition) }],
      ...this.#origin(clientId),
    });
  }

  source(): AuditSource {
    const events = this.events.toSorted((a, b) => a.timeMs - b.timeMs);
    return {
      startMs: 0,
      endMs: this.nowMs + 100,
      profile: this.profile,
      nodeIds: [1, 2, 3],
      topics: this.#topics,
      partitionStates: this.#states,
      offsetsTopic: {
        configs: [{ timeMs: 0, ...DURABLE, ...this.offsetsConfig }],
        partitionStates: this.#offsetsStates,
      },
      faults: this.#faults,
      brokerCount: this.brokerCount,
      traffics: this.traffics,
      finalLogs: this.#partitions.map((partition) => this.#finalLog(partition)),
      incomplete: this.incomplete,
      target: { kind: this.target, name: this.target === "holdfast" ? "Holdfast" : "Kafka" },
      hasMissingEvents: this.incomplete.length > 0,
      events: () => events,
      runEvents: () => [],
      ...this.sample({ topics: this.#topics, partitionStates: this.#states }),
    };
  }

  async audit({
    runEvents = [],
    ...options
  }: AuditRequest & { runEvents?: readonly RunEvent[] } = {}): Promise<AuditReport> {
    // A killed process ends at once, and one that shuts down takes the whole time of its fault.
    const exits = this.#faults.flatMap(({ kind, startMs, endMs }): RunEvent[] =>
      kind === "application-crash" || kind === "application-restart"
        ? [
            {
              kind: "process-exit",
              process: "app",
              timeMs: kind === "application-crash" ? startMs : endMs!,
            },
          ]
        : [],
    );
    const source = { ...this.source(), runEvents: () => [...runEvents, ...exits] };
    return auditCluster(source, options);
  }

  /** Returns each finding as a line such as "error lost orders-0 3 at 2-4". */
  async findings(options: AuditOptions = {}): Promise<string[]> {
    const { findings } = await this.audit(options);
    return findings.map(({ severity, kind, topic, partition, count, offsets }) => {
      const ranges = offsets.map(({ first, last }) =>
        first === last ? `${first}` : `${first}-${last}`,
      );
      return `${severity} ${kind} ${topic}-${partition} ${count}${ranges.length > 0 ? ` at ${ranges.join(",")}` : ""}`;
    });
  }

  #finalLog(partition: number): FinalLog {
    const { records, startOffset } = this.#logs[partition]!;
    const batches = records.flatMap(
      (
        { record, leaderEpoch, transaction, isRemoved, baseSequence = -1, batch: stored },
        baseOffset,
      ): FinalBatch[] => {
        if (isRemoved || stored === null || baseOffset < startOffset) return [];
        if (transaction === "marker") {
          const batch = buildMarkerBatch({ coordinatorEpoch: 0, isCommit: true, ...PRODUCER }, 0);
          batch.writeBigInt64BE(BigInt(baseOffset), 0);
          batch.writeInt32BE(leaderEpoch, 12);
          return [{ batch, transaction: null }];
        }
        if (stored !== undefined) {
          stampBatch(stored, 0, baseOffset, leaderEpoch);
          return [{ batch: stored, transaction }];
        }
        const batch = buildBatch({
          records: [record],
          baseOffset,
          leaderEpoch,
          ...(transaction !== null && { ...PRODUCER, baseSequence }),
          timestampMs: 0,
        });
        return [{ batch, transaction }];
      },
    );
    const firstOffset = records.findIndex(({ transaction }) => transaction === "open");
    return {
      ...this.#ref(partition),
      logStartOffset: startOffset,
      endOffset: records.length,
      openTransactions: firstOffset === -1 ? [] : [{ firstOffset, ...PRODUCER }],
      batches: () => batches,
    };
  }

  /** Builds a batch with the current time, so that no two attempts have the same timestamp or CRC. */
  #batch(records: NewRecord[], options: SendOptions): Buffer {
    const baseSequence = options.sequence ?? (options.isTransactional ? this.#requestCount : -1);
    const producer =
      baseSequence < 0
        ? {}
        : { ...PRODUCER, producerId: options.producerId ?? PRODUCER.producerId };
    const compression = options.compression ?? "none";
    return buildBatch({ records, timestampMs: this.nowMs, baseSequence, compression, ...producer });
  }

  #append(
    partition: number,
    record: NewRecord,
    transaction: StoredRecord["transaction"],
    batch?: Buffer | null,
  ): void {
    const { leaderEpoch } = this.#state(partition);
    this.#logs[partition]!.records.push({
      record,
      leaderEpoch,
      transaction,
      isRemoved: false,
      batch,
    });
  }

  #state(partition: number): PartitionState {
    return this.#states.findLast((state) => state.partition === partition)!;
  }

  #ref(partition: number): PartitionRef & { readonly topicId: string } {
    return { topic: "orders", topicId: this.#topics.at(-1)!.topicId, partition };
  }

  #origin(clientId: string, connection = "first", nodeId = 1): EventOrigin {
    return {
      timeMs: this.wait(10),
      nodeId,
      connectionId: `${nodeId}/${clientId}/${connection}`,
      clientId,
    };
  }
}

function toRecord(record: string | NewRecord): NewRecord {
  if (typeof record !== "string") return record;
  return { key: Buffer.from(record), value: Buffer.from(`value of ${record}`) };
}
