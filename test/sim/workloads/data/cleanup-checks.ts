import type { PolledRecord } from "../../../../src/sim/checker/operation.ts";
import type { ConfigImage } from "../../../../src/server/metadata/image.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import type { CheckedRecord, CommittedLog } from "./committed-log.ts";
import type { ShadowBatch } from "./shadow-log.ts";

/** A topic's retention and compaction config. Infinity means no limit. */
export interface CleanupPolicy {
  readonly compacts: boolean;
  readonly retentionMs: number;
  readonly retentionBytes: number;
  readonly deleteRetentionMs: number;
}

/** Derives the policy from a topic's overrides. No run lasts long enough for a default limit. */
export function cleanupPolicyOf(overrides: ConfigImage): CleanupPolicy {
  const limit = (key: string): number => Number(overrides.get(key) ?? Infinity);
  return {
    compacts: overrides.get("cleanup.policy")?.includes("compact") === true,
    retentionMs: limit("retention.ms"),
    retentionBytes: limit("retention.bytes"),
    deleteRetentionMs: limit("delete.retention.ms"),
  };
}

/** The records that one reader received for a range of offsets. */
export interface ReadRange {
  readonly reader: string;
  readonly offset: number;
  readonly endOffset: number;
  readonly records: readonly Pick<PolledRecord, "offset" | "digest">[];
}

/** Checks that records leave one partition only as its retention and compaction config allows. */
export class CleanupChecks {
  policy: CleanupPolicy;
  readonly #world: ClusterWorld;
  readonly #name: string;
  readonly #committed: CommittedLog;
  /** By node id: the offset below which the node was allowed to delete while it was the leader. */
  readonly #expiredEndOffsets = new Map<number, number>();
  #deletedEndOffset = 0;
  /** The highest valid offset of a DeleteRecords request that a leader has received. */
  #requestedEndOffset = 0;

  constructor(world: ClusterWorld, name: string, policy: CleanupPolicy, committed: CommittedLog) {
    this.#world = world;
    this.#name = name;
    this.policy = policy;
    this.#committed = committed;
  }

  /** The offset below which some leader has deleted the records. */
  get deletedEndOffset(): number {
    return this.#deletedEndOffset;
  }

  get hasRetention(): boolean {
    return this.policy.retentionMs < Infinity || this.policy.retentionBytes < Infinity;
  }

  /** Notes a config change. Once a topic has been compacted, its replicas keep the gaps. */
  onConfig(overrides: ConfigImage): void {
    if (!this.policy.compacts) this.policy = cleanupPolicyOf(overrides);
  }

  /** Notes a DeleteRecords request, in which -1 stands for the leader's high watermark. */
  onDeleteRecords(offset: number, highWatermark: number): void {
    if (offset > highWatermark) return;
    const endOffset = offset === -1 ? highWatermark : offset;
    this.#requestedEndOffset = Math.max(this.#requestedEndOffset, endOffset);
  }

  /**
   * Notes what a leader whose log ends with `last` may delete now. It keeps that right, because its
   * clock or role can change before a deletion takes effect.
   */
  onLeading(node: ClusterNode, last: ShadowBatch | null): void {
    const { retentionMs, retentionBytes } = this.policy;
    // A leader whose clock is behind measures the age of "future" records with its monotonic clock.
    const nowMs = this.#world.clock.wallMs + Math.max(0, node.wallOffsetMs);
    const isExpired = (record: CheckedRecord): boolean =>
      nowMs - record.timestampMs > retentionMs ||
      this.#mayBeCompacted(record) ||
      (retentionBytes < Infinity &&
        this.#committed.bytesFrom(record.offset, last) > retentionBytes);
    for (let offset = this.#deletableEndOffset(node); ; offset += 1) {
      const record = this.#committed.recordAt(offset);
      if (record !== undefined && isExpired(record)) continue;
      this.#expiredEndOffsets.set(node.id, offset);
      return;
    }
  }

  /**
   * Checks a replica's log start offset. A leader may advance it over expired records, and any
   * replica over records that a leader has deleted (invariant `delete-only-expired`).
   */
  onLogStart(node: ClusterNode, logStartOffset: number): void {
    if (logStartOffset <= this.#deletedEndOffset) return;
    const limit = this.#deletableEndOffset(node);
    this.#world.result.check(
      "delete-only-expired",
      logStartOffset <= limit,
      () =>
        `${this.#name}: the log of node ${node.id} starts at offset ${logStartOffset}, but it may delete only below ${limit}`,
    );
    this.#deletedEndOffset = logStartOffset;
  }

  /**
   * Checks that a read returned the committed records unchanged, and left out only those that
   * compaction may remove (invariants `no-silent-gap` and `compaction-keeps-latest`).
   */
  checkRead({ reader, offset: from, endOffset, records }: ReadRange): void {
    const { result } = this.#world;
    const digests = new Map(records.map(({ offset, digest }) => [offset, digest]));
    for (let offset = from; offset < endOffset; offset += 1) {
      const record = this.#committed.recordAt(offset);
      const text = (problem: string) => (): string =>
        `${this.#name}: ${reader} read offsets ${from} to ${endOffset - 1}, but offset ${offset} ${problem}`;
      if (record === undefined) result.report("read-only-committed", text("is not committed")());
      else if (digests.has(offset)) {
        const isSame = digests.get(offset) === record.digest;
        result.check("records-unaltered", isSame, text("differs from the committed record"));
      } else {
        const rule = this.policy.compacts ? "compaction-keeps-latest" : "no-silent-gap";
        result.check(rule, this.#mayBeCompacted(record), text("is missing"));
      }
    }
  }

  /** Checks a read after a permitted loss, which can replace records but leaves no gap. */
  checkGapless({ reader, offset, endOffset, records }: ReadRange): void {
    this.#world.result.check(
      "no-silent-gap",
      this.policy.compacts || records.length >= endOffset - offset,
      () =>
        `${this.#name}: ${reader} read offsets ${offset} to ${endOffset - 1}, but got only ${records.length} records`,
    );
  }

  #deletableEndOffset({ id }: ClusterNode): number {
    return Math.max(
      this.#deletedEndOffset,
      this.#requestedEndOffset,
      this.#expiredEndOffsets.get(id) ?? 0,
    );
  }

  #mayBeCompacted(record: CheckedRecord): boolean {
    const { compacts, deleteRetentionMs } = this.policy;
    if (!compacts) return false;
    const transaction = this.#committed.transactionAt(record.offset);
    if (transaction?.outcome === "open") return false;
    const isMarker = this.#committed.isMarker(record.offset);
    if (!isMarker && (transaction?.outcome === "abort" || this.#committed.isSuperseded(record)))
      return true;
    // As in Kafka, a tombstone's delete horizon is set and tested with the clocks of the replicas.
    const { clock, wallClockSpreadMs } = this.#world;
    const maxAgeMs = clock.wallMs - record.timestampMs + wallClockSpreadMs;
    return (isMarker || record.value === null) && maxAgeMs >= deleteRetentionMs;
  }
}
