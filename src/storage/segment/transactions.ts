import type { Clock } from "../../base/clock.ts";
import type { Disk, DiskFile } from "../../base/disk.ts";
import { scanBatches } from "./batch-scanner.ts";
import { CorruptFileError } from "../format/checkpoint.ts";
import { readUnlessMissing } from "../format/log-files.ts";
import { decodeProducerSnapshot } from "../format/producer-snapshot.ts";
import { ProducerState } from "../format/producer-state.ts";
import { type AbortedTransaction, decodeTxnIndex, TxnIndex } from "../format/txn-index.ts";

/** The part of a Segment that `loadTxnIndex` needs. */
interface SegmentFiles {
  readonly baseOffset: number;
  path(suffix: ".txnindex" | ".snapshot"): string;
}

/**
 * Loads the transaction index of a segment written by an earlier process. The `.txnindex` file has
 * no checksum, so the entries are rebuilt from the batches and the preceding producer snapshot,
 * which do. The file's content is used only if those are corrupt or missing. A segment without the
 * file has no aborted transactions and is not opened. Throws DiskError.
 */
export async function loadTxnIndex(
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
  segment: SegmentFiles,
  openLog: () => Promise<DiskFile>,
): Promise<TxnIndex> {
  const stored = await readUnlessMissing(disk, segment.path(".txnindex"));
  if (stored === null) return new TxnIndex([]);
  const file = await openLog();
  const before = await readUnlessMissing(disk, segment.path(".snapshot"));
  const derived = await derive({ file, clock }, segment.baseOffset, before);
  return new TxnIndex(derived ?? storedEntries(stored));
}

/**
 * Replays the segment on top of the producer snapshot to find its aborted transactions. Returns
 * null if the snapshot or a batch is unreadable.
 */
async function derive(
  { file, clock }: { readonly file: DiskFile; readonly clock: Clock },
  baseOffset: number,
  snapshot: Buffer | null,
): Promise<readonly AbortedTransaction[] | null> {
  const producers = restore(baseOffset, snapshot);
  if (producers === null) return null;
  const aborted: AbortedTransaction[] = [];
  const scan = await scanBatches(
    { file, clock },
    {
      startPosition: 0,
      endPosition: await file.size(),
      minOffset: baseOffset,
      checksCrc: true,
    },
    (bytes, at) => {
      const completed = producers.update(bytes, at, 0);
      if (completed?.isAborted === true) aborted.push(completed);
      return "continue";
    },
  );
  return scan.corruption === null ? aborted : null;
}

function restore(baseOffset: number, snapshot: Buffer | null): ProducerState | null {
  if (baseOffset === 0) return new ProducerState();
  if (snapshot === null) return null;
  try {
    return ProducerState.restore(decodeProducerSnapshot(snapshot), 0);
  } catch (error) {
    if (error instanceof CorruptFileError) return null;
    throw error;
  }
}

function storedEntries(stored: Buffer): readonly AbortedTransaction[] {
  try {
    return decodeTxnIndex(stored);
  } catch (error) {
    if (error instanceof CorruptFileError) return [];
    throw error;
  }
}
