import type { GroupRecord } from "./shard/records.ts";
import type { GroupsState } from "./shard/state.ts";
import type { GroupCommandContext } from "./shard/command-context.ts";
import { writeGroupRecord } from "./shard/replay.ts";

/**
 * The budget of one cleanup command: max groups and offsets scanned, and approximate max bytes
 * written.
 */
const SLICE_OFFSETS = 10_000;
const SLICE_BYTES = 128 * 1024;
/** Upper bound on the size of a tombstone, excluding the group id and topic name. */
const TOMBSTONE_BYTES = 64;

/**
 * One bounded step of a bulk deletion. It writes tombstones and tracks how much the command has
 * scanned and written, so that large cleanups are split over several commands.
 */
export class CleanupSlice {
  readonly #state: GroupsState;
  readonly #context: GroupCommandContext;
  readonly #maxBytes: number;
  #scannedCount = 0;
  #bytes = 0;

  constructor(state: GroupsState, context: GroupCommandContext, maxBytes = SLICE_BYTES) {
    this.#state = state;
    this.#context = context;
    // Stay well below the topic's max batch size.
    this.#maxBytes = Math.min(maxBytes, context.options.maxBatchBytes / 2);
  }

  get nowMs(): number {
    return this.#context.nowMs;
  }

  get retentionMs(): number {
    return this.#context.options.offsetsRetentionMs;
  }

  /** Whether the tombstones written so far have reached the byte limit. */
  get isFull(): boolean {
    return this.#bytes >= this.#maxBytes;
  }

  /**
   * Whether the byte limit or scan limit is reached, so that the command should stop before the
   * next group.
   */
  get isDone(): boolean {
    return this.isFull || this.#scannedCount >= SLICE_OFFSETS;
  }

  countScanned(): void {
    this.#scannedCount += 1;
  }

  removeOffset(groupId: string, topic: string, partitionIndex: number): void {
    this.write({ kind: "offset", groupId, topic, partitionIndex, value: null });
    this.#bytes += 3 * topic.length;
  }

  write(record: GroupRecord): void {
    this.#bytes += TOMBSTONE_BYTES + 3 * record.groupId.length;
    writeGroupRecord(this.#state, this.#context, record);
  }
}
