import { must } from "../../../../src/base/assert.ts";
import { batchProducerEpoch, batchProducerId } from "../../../../src/protocol/records/batch.ts";
import type { Replica } from "../../../../src/replica/hosted-topic.ts";
import { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import { decodeGroupRecord } from "../../../../src/server/group/shard/records.ts";
import {
  GROUP_METADATA_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../../src/protocol/topic-names.ts";
import type { TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import type {
  ClientTransaction,
  ClientWrite,
  TransactionHistory,
} from "../../../../src/sim/clients/transaction-history.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import type { CheckResult, Rule } from "../../../../src/sim/runtime/check-result.ts";
import type { ReadRange } from "../data/cleanup-checks.ts";
import type { CheckedRecord, CommittedLog, LoggedTransaction } from "../data/committed-log.ts";
import type { DataCluster } from "../data/data-cluster.ts";
import type { ShadowBatch } from "../data/shadow-log.ts";
import { INPUT } from "./plan.ts";
import { type CoordinatorState, isInProgress, StateLog, type Status } from "./state-log.ts";

/** A step of a transaction that has just been committed to a log. */
export interface TransactionStep {
  readonly kind: Status | "records" | "offsets" | "marker" | "last marker";
  readonly partition: TopicPartition;
  readonly state: CoordinatorState;
}

/** A partition's committed log, and how far it has been checked. */
interface WatchedLog {
  readonly partition: TopicPartition;
  readonly log: CommittedLog;
  readonly isCompacted: boolean;
  checkedOffset: number;
}

/**
 * Checks the transaction invariants. The committed logs are the reference: they are compared with
 * each other, with what the producers requested and were told, and with what readers receive.
 */
export class TransactionChecks {
  /** The steps that were committed in the last event. */
  steps: readonly TransactionStep[] = [];
  /** The highest input offset that the processor has committed with an acknowledged transaction. */
  ackedInputOffset = 0;
  /** The classic transactions that a delayed request has broken (KAFKA-17754). */
  readonly brokenByStrays = new Set<ClientTransaction>();
  readonly #world: ClusterWorld;
  readonly #result: CheckResult;
  readonly #history: TransactionHistory;
  readonly #states: StateLog;
  readonly #logs = new Map<string, WatchedLog>();
  /** By write id: the transaction in the log that contains the write. */
  readonly #logged = new Map<string, LoggedTransaction>();
  /** By input offset: the id of its committed output. */
  readonly #outputs = new Map<number, string>();
  /** By transactional id: the partition of `__transaction_state` that holds it. */
  readonly #statePartitions = new Map<string, TopicPartition>();

  constructor(world: ClusterWorld, history: TransactionHistory) {
    this.#world = world;
    this.#result = world.result;
    this.#history = history;
    this.#states = new StateLog(world.result);
  }

  /** Starts checking after each event. Every partition of the plan must have an open replica. */
  watch(cluster: DataCluster): void {
    for (const partition of this.#world.partitions) {
      const tracker = must(cluster.checks.trackerOf(partition), "an open partition is tracked");
      const isCompacted = tracker.cleanup.policy.compacts;
      const watched = { partition, log: tracker.committed, isCompacted, checkedOffset: 0 };
      this.#logs.set(partition.key, watched);
    }
    cluster.afterEvent = (nodes) => this.#afterEvent(nodes);
  }

  /** The partition of `__transaction_state` whose leader coordinates the transaction. */
  statePartitionOf({ transactionalId }: CoordinatorState): TopicPartition {
    return must(this.#statePartitions.get(transactionalId), "a state comes from a partition");
  }

  /** Describes the transactions that are open in a partition or incomplete in a coordinator. */
  describeUnfinished(): readonly string[] {
    const open = [...this.#logs.values()].flatMap(({ partition, log }) =>
      [...log.openTransactions.values()].map(
        ({ producerId, firstOffset }) =>
          `producer ${producerId} since offset ${firstOffset} of ${partition.key}`,
      ),
    );
    return [...open, ...this.#states.inProgress.map((state) => JSON.stringify(state))];
  }

  /** The offsets of the committed input records that have no committed output yet. */
  unprocessedInputs(): readonly number[] {
    const { log } = this.#watched(INPUT.key);
    return Array.from({ length: log.endOffset }, (_, offset) => offset).filter(
      (offset) => log.isVisible(offset) && !this.#outputs.has(offset),
    );
  }

  /** Checks a last stable offset that a leader has computed for a high watermark. */
  checkLastStableOffset(
    { key }: TopicPartition,
    lastStableOffset: number,
    highWatermark = this.#watched(key).log.endOffset,
  ): void {
    const max = Math.min(highWatermark, this.#watched(key).log.lastStableOffset);
    this.#result.check(
      "last-stable-offset-valid",
      lastStableOffset <= max,
      () => `${key}: the last stable offset is ${lastStableOffset}, but offset ${max} is unstable`,
    );
  }

  /** Checks that a read_committed consumer received exactly the committed records of a range. */
  onRead({ key }: TopicPartition, range: Omit<ReadRange, "reader">): void {
    const { log, isCompacted } = this.#watched(key);
    const received = new Set(range.records.map(({ offset }) => offset));
    for (let offset = range.offset; offset < range.endOffset; offset += 1) {
      const { outcome } = log.transactionAt(offset) ?? {};
      const check = (rule: Rule, isValid: boolean, problem: string): void =>
        this.#result.check(rule, isValid, () => `${key}: a consumer ${problem} offset ${offset}`);
      check("no-precommitted-reads", outcome !== "open", "passed the open transaction at");
      if (received.has(offset)) {
        check("no-aborted-reads", log.isVisible(offset), "received the aborted record at");
      } else if (log.isVisible(offset)) {
        const isReplaced = isCompacted && log.isSuperseded(recordAt(log, offset));
        check("transaction-atomicity", isReplaced, "missed the committed record at");
      }
    }
  }

  onInputOffsetAcked(offset: number): void {
    this.ackedInputOffset = Math.max(this.ackedInputOffset, offset);
  }

  /**
   * Checks the result of an OffsetFetch. `writeId` is the offset's metadata, and `minOffset` is
   * `ackedInputOffset` at the time of a request that required stable offsets.
   */
  onOffsetFetched(fetched: { offset: number; minOffset: number; writeId: string | null }): void {
    const { offset, minOffset, writeId } = fetched;
    this.#result.check(
      "transactional-offsets-atomic",
      writeId === null || this.#logged.get(writeId)?.outcome === "commit",
      () => `OffsetFetch returned offset ${offset} of ${writeId}, which is not committed`,
    );
    this.#result.check(
      "pending-offsets-unstable",
      offset >= minOffset,
      () =>
        `OffsetFetch returned ${offset} as stable, after a commit of ${minOffset} had succeeded`,
    );
  }

  /** Compares each transaction with its outcome in the logs. Call it when none is open. */
  checkOutcomes(): void {
    for (const transaction of this.#history.transactions) {
      const { name, writes, state } = transaction;
      const missing = writes.filter(({ id }) => this.#logged.get(id)?.outcome !== "commit");
      const text = (): string =>
        `${missing.length} of the ${writes.length} writes of ${name} are not committed, such as ${missing[0]?.id}`;
      if (state === "committed")
        this.#checkUnlessExposed("acked-transaction-survives", transaction, !missing[0], text);
      const isAtomic = missing.length === 0 || missing.length === writes.length;
      this.#checkUnlessExposed("transaction-atomicity", transaction, isAtomic, text);
    }
  }

  /**
   * Checks that a replica would serve read_committed consumers correctly as the leader. Call it when
   * no transaction is open and the replica is in sync.
   */
  async checkReplica(node: ClusterNode, { key }: TopicPartition, replica: Replica): Promise<void> {
    const { log, isCompacted } = this.#watched(key);
    const unstableOffset = replica.log.firstUnstableOffset(replica.highWatermark);
    this.#result.check(
      "no-hanging-transactions",
      unstableOffset === null,
      () => `${key}: node ${node.id} regards the transaction at offset ${unstableOffset} as open`,
    );
    // Compaction removes aborted records along with their index entries.
    if (isCompacted) return;
    const listed = await replica.log.abortedTransactions(0, log.endOffset);
    const found = listed
      .map(({ firstOffset, lastOffset }) => `${firstOffset}-${lastOffset}`)
      .join();
    const expected = Array.from({ length: log.endOffset }, (_, offset) => offset)
      .flatMap((offset) => {
        const { outcome, firstOffset, markerOffset } = log.transactionAt(offset) ?? {};
        return outcome === "abort" && markerOffset === offset ? [`${firstOffset}-${offset}`] : [];
      })
      .join();
    this.#result.check(
      "no-aborted-reads",
      found === expected,
      () => `${key}: node ${node.id} lists [${found}] as aborted, expected [${expected}]`,
    );
  }

  #afterEvent(nodes: readonly ClusterNode[]): void {
    const steps: TransactionStep[] = [];
    for (const watched of this.#logs.values()) {
      const { partition, log, checkedOffset } = watched;
      if (checkedOffset === log.endOffset) continue;
      watched.checkedOffset = log.endOffset;
      for (const batch of log.batchesBetween(checkedOffset, log.endOffset))
        steps.push(...this.#onBatch(watched, batch));
      for (const node of nodes) this.#checkLeader(node, partition);
    }
    this.steps = steps;
  }

  #onBatch({ partition, log }: WatchedLog, batch: ShadowBatch): TransactionStep[] {
    const { baseOffset, nextOffset, bytes } = batch;
    const records = Array.from({ length: nextOffset - baseOffset }, (_, index) =>
      recordAt(log, baseOffset + index),
    );
    if (partition.topic === TRANSACTION_STATE_TOPIC)
      return records.flatMap((record) => this.#onState(partition, record));
    const logged = log.transactionAt(baseOffset);
    if (logged === undefined) return [];
    const state = this.#states.stateOf(batchProducerId(bytes));
    const text = (what: string) => (): string =>
      `${partition.key}: ${what} of epoch ${batchProducerEpoch(bytes)} at offset ${baseOffset}, while the coordinator's state is ${JSON.stringify(state)}`;
    if (state === undefined || !isInProgress(state) || !state.partitions.includes(partition.key)) {
      this.#result.report("partition-verification", text("a transactional batch")());
      return [];
    }
    if (logged.markerOffset !== baseOffset) {
      for (const record of records) this.#onWrite(partition, record, logged);
      const kind = partition.topic === GROUP_METADATA_TOPIC ? "offsets" : "records";
      return [{ kind, partition, state }];
    }
    const status = logged.outcome === "commit" ? "PrepareCommit" : "PrepareAbort";
    const isPrepared = state.status === status;
    this.#result.check("markers-follow-prepare", isPrepared, text(`${logged.outcome} marker`));
    this.#onEnded(partition, logged);
    return [{ kind: this.#openPartition(state) ? "marker" : "last marker", partition, state }];
  }

  #onState(partition: TopicPartition, record: CheckedRecord): TransactionStep[] {
    const state = this.#states.apply(record);
    if (state === null) return [];
    this.#statePartitions.set(state.transactionalId, partition);
    const open = isInProgress(state) ? undefined : this.#openPartition(state);
    this.#result.check(
      "no-hanging-transactions",
      open === undefined,
      () => `The coordinator wrote ${JSON.stringify(state)}, but ${open} has no committed marker`,
    );
    return [{ kind: state.status, partition, state }];
  }

  #onWrite(partition: TopicPartition, record: CheckedRecord, logged: LoggedTransaction): void {
    const { id } = this.#writeOf(partition, record);
    const first = this.#logged.get(id);
    // An offset commit has no sequence number, so a retry is written again.
    this.#result.check(
      "sequences-contiguous",
      first === undefined || partition.topic === GROUP_METADATA_TOPIC,
      () => `${partition.key}: ${id} is stored a second time, at offset ${record.offset}`,
    );
    this.#logged.set(id, first ?? logged);
  }

  /** Checks the writes that a marker has just committed or aborted. */
  #onEnded(partition: TopicPartition, { records, outcome }: LoggedTransaction): void {
    const writes = records.map((record) => this.#writeOf(partition, record));
    const last = must(writes.at(-1), "a transaction in a log has a record").transaction;
    for (const { id, transaction, inputOffset } of writes) {
      this.#checkUnlessExposed(
        "no-cross-transaction-records",
        last,
        transaction === last,
        () => `${partition.key}: one marker ends both ${id} and the transaction ${last.name}`,
      );
      if (outcome !== "commit") continue;
      this.#checkUnlessExposed(
        "commit-only-on-request",
        transaction,
        transaction.state === "committing" || transaction.state === "committed",
        () => `${partition.key}: ${id} is committed, but its transaction is ${transaction.state}`,
      );
      if (inputOffset !== null) this.#onOutput(id, inputOffset);
    }
  }

  #onOutput(id: string, inputOffset: number): void {
    const other = this.#outputs.get(inputOffset);
    this.#result.check(
      "exactly-once-processing",
      other === undefined,
      () => `The input at offset ${inputOffset} has two committed outputs: ${other} and ${id}`,
    );
    this.#outputs.set(inputOffset, id);
  }

  #checkLeader(node: ClusterNode, partition: TopicPartition): void {
    const replica = this.#world.replica(node, partition);
    if (replica instanceof LeaderPartition && replica.isLeader)
      this.checkLastStableOffset(partition, replica.lastStableOffset, replica.highWatermark);
  }

  /** Checks an invariant that the classic protocol does not guarantee against delayed requests. */
  #checkUnlessExposed(
    rule: Rule,
    transaction: ClientTransaction,
    isValid: boolean,
    text: () => string,
  ): void {
    if (!transaction.isExposedToStrays) this.#result.check(rule, isValid, text);
    else if (!isValid) this.brokenByStrays.add(transaction);
  }

  #writeOf({ topic }: TopicPartition, { key, value }: CheckedRecord): ClientWrite {
    const commit =
      topic === GROUP_METADATA_TOPIC
        ? decodeGroupRecord(Buffer.from(key ?? "", "latin1"), value)
        : null;
    const id = commit?.kind === "offset" ? commit.value?.metadata : value?.toString();
    return must(this.#history.write(id ?? ""), "a producer has sent every transactional record");
  }

  /** Returns a partition in which the producer has a transaction without a committed marker. */
  #openPartition({ producerId }: CoordinatorState): string | undefined {
    for (const [key, { log }] of this.#logs) if (log.openTransactions.has(producerId)) return key;
    return undefined;
  }

  #watched(key: string): WatchedLog {
    return must(this.#logs.get(key), "the partition is in the plan");
  }
}

function recordAt(log: CommittedLog, offset: number): CheckedRecord {
  return must(log.recordAt(offset), "the offset is committed");
}
