import {
  batchBaseOffset,
  batchLeaderEpoch,
  batchNextOffset,
  batchSizeBytes,
  isBatchCrcValid,
} from "../../protocol/records/batch.ts";
import { must } from "../../base/assert.ts";
import { crc32c } from "../../base/crc32c.ts";
import { CHECKPOINT_FILE } from "../../raft/log/durable-point.ts";
import {
  parseQuorumState,
  QUORUM_STATE_FILE,
  QuorumStateError,
  type StoredQuorumState,
} from "../../raft/log/quorum-state.ts";
import { snapshotIdOf } from "../../raft/log/snapshot-file.ts";
import { CorruptFileError, decodeOffsetCheckpoint } from "../../storage/format/checkpoint.ts";
import type { MemoryDisk } from "../runtime/memory-disk.ts";

const BATCH_HEADER_BYTES = 61;

/** A metadata batch that is in durable storage. */
export interface DurableBatch {
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly leaderEpoch: number;
  readonly sizeBytes: number;
  /** CRC-32C of the whole batch, including the offset and epoch that the batch's own CRC omits. */
  readonly checksum: number;
}

/** A view of the part of a node's metadata log that would survive a power loss right now. */
export class DurableLog {
  readonly directory: string;
  readonly #durable: MemoryDisk;
  /**
   * Parse cache by segment name: the valid batches, the bytes they were parsed from, and their end
   * position.
   */
  readonly #known = new Map<string, { bytes: Buffer; batches: DurableBatch[]; end: number }>();

  #knownState: { readonly bytes: Buffer; readonly state: StoredQuorumState | null } = {
    bytes: Buffer.alloc(0),
    state: null,
  };

  constructor(durable: MemoryDisk, logDirectory: string) {
    this.#durable = durable;
    this.directory = `${logDirectory}/__cluster_metadata-0`;
  }

  /** The durable quorum state, or null if the file is missing or corrupt. */
  state(): StoredQuorumState | null {
    const bytes = this.#durable.contentOf(`${this.directory}/${QUORUM_STATE_FILE}`);
    if (bytes === null) return null;
    // Cached, because this is called for every message that a node sends.
    if (!this.#knownState.bytes.equals(bytes)) {
      this.#knownState = { bytes: Buffer.from(bytes), state: parseStateOrNull(bytes) };
    }
    return this.#knownState.state;
  }

  /** All durable batches in offset order. */
  batches(): readonly DurableBatch[] {
    return this.#batchesBySegment().flat();
  }

  holds({ baseOffset, leaderEpoch }: Pick<DurableBatch, "baseOffset" | "leaderEpoch">): boolean {
    return this.#batchesBySegment().some((batches) => {
      const batch = batches.findLast((each) => each.baseOffset <= baseOffset);
      return batch?.baseOffset === baseOffset && batch.leaderEpoch === leaderEpoch;
    });
  }

  /** The durable log end offset: the highest offset that the node may send as its fetch offset. */
  endOffset(): number {
    const ends = this.#batchesBySegment().map((batches) => batches.at(-1)?.endOffset ?? 0);
    return Math.max(this.snapshotEnd(), ...ends);
  }

  /** The end offset of the newest snapshot, or 0 if there is none. */
  snapshotEnd(): number {
    const ends = this.#names().map((name) => snapshotIdOf(name)?.endOffset ?? 0);
    return Math.max(0, ...ends);
  }

  /** The size of the part of a segment that lies below the checkpointed recovery point. */
  checkpointedBytes(segmentName: string): number {
    const recoveryPoint = this.#recoveryPoint();
    return this.#batchesOf(segmentName)
      .filter(({ endOffset }) => endOffset <= recoveryPoint)
      .reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  #recoveryPoint(): number {
    const bytes = this.#durable.contentOf(`${this.directory}/${CHECKPOINT_FILE}`);
    try {
      return bytes === null ? 0 : (decodeOffsetCheckpoint(bytes)[0]?.offset ?? 0);
    } catch (error) {
      if (error instanceof CorruptFileError) return 0;
      throw error;
    }
  }

  #names(): readonly string[] {
    return this.#durable.namesIn(this.directory);
  }

  /** The batches of each segment, in segment order. */
  #batchesBySegment(): readonly (readonly DurableBatch[])[] {
    const names = this.#names().filter((name) => name.endsWith(".log"));
    return names.sort().map((name) => this.#batchesOf(name));
  }

  #batchesOf(name: string): readonly DurableBatch[] {
    const bytes = must(
      this.#durable.contentOf(`${this.directory}/${name}`),
      "a listed segment exists",
    );
    const known = this.#known.get(name);
    // Usually the file has only grown, so parse just the new bytes.
    const isSame = known !== undefined && bytes.subarray(0, known.end).equals(known.bytes);
    const batches = isSame ? known.batches : [];
    let position = isSame ? known.end : 0;
    while (position + BATCH_HEADER_BYTES <= bytes.length) {
      const sizeBytes = batchSizeBytes(bytes, position);
      if (sizeBytes < BATCH_HEADER_BYTES || position + sizeBytes > bytes.length) break;
      if (!isBatchCrcValid(bytes, position)) break;
      batches.push({
        baseOffset: batchBaseOffset(bytes, position),
        endOffset: batchNextOffset(bytes, position),
        leaderEpoch: batchLeaderEpoch(bytes, position),
        sizeBytes,
        checksum: crc32c(bytes.subarray(position, position + sizeBytes)),
      });
      position += sizeBytes;
    }
    if (isSame && position === known.end) return batches;
    this.#known.set(name, {
      batches,
      end: position,
      bytes: Buffer.from(bytes.subarray(0, position)),
    });
    return batches;
  }
}

function parseStateOrNull(bytes: Buffer): StoredQuorumState | null {
  try {
    return parseQuorumState(bytes.toString("utf8"), QUORUM_STATE_FILE);
  } catch (error) {
    if (error instanceof QuorumStateError) return null;
    throw error;
  }
}
