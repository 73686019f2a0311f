import type { Clock } from "../../base/clock.ts";
import { TimeSlice } from "../../base/time-slice.ts";
import { batchNextOffset, batchSizeBytes, isControl } from "../../protocol/records/batch.ts";
import type { Log } from "../../storage/log/log.ts";
import { votersIn } from "./control-records.ts";
import { LOG_BEGINNING, type RecoveredLog, type VotersAt } from "../core/log-view.ts";
import { type Voter, VoterSet } from "../core/voters.ts";
import type { SnapshotStore } from "./snapshot-store.ts";

const READ_BYTES = 1024 * 1024;

export interface OpenedLog {
  readonly log: Log;
  readonly snapshots: SnapshotStore;
}

/**
 * Builds the core's view of an opened log, scanning it for Voters records. `voters` applies until
 * the first such record. Throws KafkaError as `Log.read` does.
 */
export async function recoveredLog(
  { log, snapshots }: OpenedLog,
  clock: Clock,
  voters: readonly Voter[],
): Promise<RecoveredLog> {
  const view = recoveredSingleNodeLog({ log, snapshots }, voters);
  const voterHistory = [...view.voterHistory];
  const timeSlice = new TimeSlice(clock);
  let offset = view.start.endOffset;
  const { logEndOffset: endOffset } = log;
  while (offset < endOffset) {
    const maxBytes = READ_BYTES;
    const { records, nextOffset } = await log.read({
      offset,
      endOffset,
      maxBytes,
      minOneBatch: true,
    });
    if (nextOffset === offset) break;
    voterHistory.push(...votersOf(records));
    offset = nextOffset;
    if (timeSlice.isOver) await timeSlice.next();
  }
  return { ...view, voterHistory };
}

/**
 * Builds the core's view of an opened log without scanning it, which suffices for a single-node
 * cluster because its voter set never changes.
 */
export function recoveredSingleNodeLog(
  { log, snapshots }: OpenedLog,
  voters: readonly Voter[],
): RecoveredLog {
  const { newest } = snapshots;
  const { logEndOffset: endOffset, flushedEndOffset } = log;
  const isComplete = log.logStartOffset === 0 || newest === null;
  const start = isComplete ? LOG_BEGINNING : newest.id;
  const first = isComplete ? voters : newest.head.voters;
  return {
    start,
    newestSnapshot: newest?.id ?? LOG_BEGINNING,
    endOffset,
    flushedEndOffset,
    epochs: epochsOf(log),
    voterHistory: [{ endOffset: start.endOffset, voters: new VoterSet(first) }],
  };
}

function votersOf(records: Buffer): VotersAt[] {
  const found: VotersAt[] = [];
  for (let position = 0; position < records.length;) {
    const sizeBytes = batchSizeBytes(records, position);
    if (isControl(records, position)) {
      const voters = votersIn(records.subarray(position, position + sizeBytes));
      const endOffset = batchNextOffset(records, position);
      if (voters !== null) found.push({ endOffset, voters: new VoterSet(voters) });
    }
    position += sizeBytes;
  }
  return found;
}

/** Returns the start offset of each leader epoch in the log, oldest first. */
function epochsOf(log: Log): { epoch: number; startOffset: number }[] {
  const epochs: { epoch: number; startOffset: number }[] = [];
  let epoch = log.latestLeaderEpoch;
  while (epoch > 0) {
    // An epoch starts where the previous one ends.
    const { leaderEpoch, endOffset: startOffset } = log.endOffsetForEpoch(epoch - 1);
    if (startOffset < 0) break;
    epochs.unshift({ epoch, startOffset });
    if (startOffset <= log.logStartOffset) break;
    epoch = leaderEpoch;
  }
  return epochs;
}
