import { must } from "../../../../src/base/assert.ts";
import { decompressSync } from "../../../../src/protocol/records/compression.ts";
import { batchBody, iterateBatchRecords } from "../../../../src/protocol/records/record.ts";
import { GROUP_METADATA_TOPIC } from "../../../../src/protocol/topic-names.ts";
import { partitionsOf, type TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld, PartitionRef } from "../../../../src/sim/cluster/world.ts";
import type { PartitionTracker } from "../data/partition-tracker.ts";
import type { ReplicaChecks } from "../data/replica-checks.ts";
import { emptyCoverage } from "./coverage.ts";
import { Deliveries, type LogView } from "./deliveries.ts";
import { DEAD_LETTER_TOPIC, type SharePlan, statePartitionsOf } from "./plan.ts";
import { decodeProgress } from "./state-log.ts";

/** A record of the consumed topic. */
interface RecordRef {
  readonly partitionIndex: number;
  readonly offset: number;
}

/** A followed partition, and what the checks have seen of it. */
interface Watched {
  readonly partition: TopicPartition;
  tracker?: PartitionTracker | undefined;
  leader: ClusterNode | null;
  /** The committed batches below this offset have been read. */
  readOffset: number;
  deletedEndOffset: number;
}

const MAX_DECOMPRESSED_BYTES = 1_000_000;

/** Feeds the checks of each share partition from the committed logs, and checks the dead letters. */
export class ShareChecks {
  readonly coverage = emptyCoverage();
  /** Whether the faults have ended and all replicas are in sync again. */
  isHealthy = false;
  readonly #world: ClusterWorld;
  readonly #plan: SharePlan;
  readonly #replicas: ReplicaChecks;
  readonly #partitions: readonly Deliveries[];
  readonly #planned: readonly Watched[];
  readonly #states: readonly Watched[];
  readonly #deadLetters: RecordRef[] = [];
  readonly #owedLetters: RecordRef[] = [];

  constructor(world: ClusterWorld, plan: SharePlan, replicas: ReplicaChecks) {
    this.#world = world;
    this.#plan = plan;
    this.#replicas = replicas;
    this.#planned = world.partitions.map(watch);
    this.#states = statePartitionsOf(plan).map(watch);
    this.#partitions = partitionsOf([plan.topic]).map(
      (partition) =>
        new Deliveries(
          {
            result: world.result,
            coverage: this.coverage,
            log: this.#logOf(partition.partitionIndex),
            nowMs: () => world.clock.nowMs,
            isWaived: () => this.isWaived,
          },
          { ...plan.group, name: partition.key, profile: plan.profile },
        ),
    );
  }

  /** Whether a power loss has taken records from a replica in the kafka profile, which promises nothing then. */
  get isWaived(): boolean {
    return this.coverage["checks waived after a power loss"] > 0;
  }

  of(partitionIndex: number): Deliveries {
    return must(this.#partitions[partitionIndex], "the topic has the partition");
  }

  /** The `leadership` of a fetch from this broker, as of now. */
  leadershipOf(node: ClusterNode, partitionIndex: number): object | null {
    const partition: PartitionRef = { topic: this.#plan.topic.name, partitionIndex };
    if (this.#world.partitionLeader(partition) !== node) return null;
    return this.#world.replica(node, partition) ?? null;
  }

  /** Notes that a member's reject of a record that it held has succeeded. */
  onRejected(record: RecordRef): void {
    if (this.#plan.group.hasDeadLetters) this.#owedLetters.push(record);
  }

  onWarning(text: string): void {
    if (!text.includes("share")) return;
    this.#world.result.logEvent(text);
    if (text.includes("Failed to store")) this.coverage["write of the state failed"] += 1;
  }

  afterEvent(): void {
    for (const watched of this.#planned) this.#observe(watched);
    for (const watched of this.#states) this.#observe(watched);
  }

  /** Describes what the group has yet to do, or returns null if it has drained the topic. */
  describeBacklog(): string | null {
    const open = this.#planned.find(({ tracker }) => tracker?.committed.openTransactions.size);
    if (open !== undefined) return `an open transaction in ${open.partition.key}`;
    return this.#partitions.map((each) => each.describeUnfinished()).find(Boolean) ?? null;
  }

  /** Describes a rejected record that lacks its dead letter, or returns null. */
  describeMissingLetter(): string | null {
    const stored = new Set(this.#deadLetters.map(nameOf));
    return this.#owedLetters.map(nameOf).find((name) => !stored.has(name)) ?? null;
  }

  /** Runs the checks that need the outcome of every request. */
  finish(): void {
    for (const deliveries of this.#partitions) deliveries.checkPassed();
    for (const { partitionIndex, offset } of this.#deadLetters)
      this.of(partitionIndex).checkDeadLetter(offset);
  }

  #observe(watched: Watched): void {
    const { partition } = watched;
    const tracker = (watched.tracker ??= this.#replicas.trackerOf(partition));
    if (tracker === undefined) return;
    const { profile, hasPowerLosses } = this.#plan;
    if (tracker.mayLose && profile === "kafka" && hasPowerLosses)
      this.coverage["checks waived after a power loss"] = 1;
    this.#observeLeader(watched);
    if (this.isWaived) return;
    if (this.#states.includes(watched)) this.#readStates(watched, tracker);
    else if (partition.topic === DEAD_LETTER_TOPIC) this.#readDeadLetters(watched, tracker);
  }

  #observeLeader(watched: Watched): void {
    const { partition, leader: before } = watched;
    const leader = this.#world.partitionLeader(partition);
    if (leader === null || leader === before) return;
    watched.leader = leader;
    this.#world.result.logEvent(`node ${leader.id} leads ${partition.key}`);
    if (before === null) return;
    if (this.#states.includes(watched)) this.coverage["share coordinator moved"] += 1;
    if (partition.topic === GROUP_METADATA_TOPIC) this.coverage["group coordinator moved"] += 1;
    if (partition.topic === this.#plan.topic.name) this.coverage["leader moved"] += 1;
  }

  #readStates(watched: Watched, { committed, cleanup }: PartitionTracker): void {
    for (; watched.readOffset < committed.endOffset; watched.readOffset += 1) {
      const record = must(committed.recordAt(watched.readOffset), "the log has no gaps");
      const progress = decodeProgress(record);
      this.coverage[progress.isSnapshot ? "snapshot stored" : "update stored"] += 1;
      this.of(progress.partitionIndex).onStored(progress);
    }
    if (cleanup.deletedEndOffset > watched.deletedEndOffset) this.coverage["state pruned"] += 1;
    watched.deletedEndOffset = cleanup.deletedEndOffset;
  }

  #readDeadLetters(watched: Watched, { committed }: PartitionTracker): void {
    if (watched.readOffset === committed.endOffset) return;
    for (const { bytes } of committed.batchesBetween(watched.readOffset, committed.endOffset)) {
      const { type, body } = batchBody(bytes, 0);
      const decompressed = decompressSync(type, body, MAX_DECOMPRESSED_BYTES);
      for (const { headers } of iterateBatchRecords(bytes, 0, decompressed)) {
        const numberOf = (name: string): number =>
          Number(headers.find(({ key }) => key === `__dlq.errors.${name}`)?.value?.toString());
        this.#deadLetters.push({
          partitionIndex: numberOf("partition"),
          offset: numberOf("offset"),
        });
        this.coverage["dead letter stored"] += 1;
      }
    }
    watched.readOffset = committed.endOffset;
  }

  #logOf(partitionIndex: number): LogView {
    // The consumed topic is the plan's first.
    const tracker = (): PartitionTracker =>
      must(this.#planned[partitionIndex]?.tracker, "an open partition is tracked");
    return {
      endOffset: () => tracker().committed.endOffset,
      digestAt: (offset) => tracker().committed.recordAt(offset)?.digest,
      statusAt: (offset) => statusIn(tracker(), offset),
    };
  }
}

function statusIn(
  { committed, cleanup }: PartitionTracker,
  offset: number,
): ReturnType<LogView["statusAt"]> {
  const record = committed.recordAt(offset);
  if (record === undefined) return "open";
  if (committed.isMarker(offset)) return "marker";
  const { outcome = "commit" } = committed.transactionAt(offset) ?? {};
  const isCompactable =
    outcome === "abort" || record.value === null || committed.isSuperseded(record);
  if (offset < cleanup.deletedEndOffset || (cleanup.policy.compacts && isCompactable))
    return "removed";
  return ({ commit: "shown", abort: "aborted", open: "open" } as const)[outcome];
}

function watch(partition: TopicPartition): Watched {
  return { partition, leader: null, readOffset: 0, deletedEndOffset: 0 };
}

function nameOf({ partitionIndex, offset }: RecordRef): string {
  return `offset ${offset} of partition ${partitionIndex}`;
}
