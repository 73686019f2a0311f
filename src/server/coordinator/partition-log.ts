import type { LeaderPartition } from "../../replica/partition/leader-partition.ts";
import type { CoordinatorLog } from "./log.ts";

/** Adapts a partition that this broker leads to the CoordinatorLog interface. */
export function partitionCoordinatorLog(
  partition: Pick<
    LeaderPartition,
    | "appendAsLeader"
    | "confirmLeadership"
    | "highWatermark"
    | "log"
    | "logEndOffset"
    | "logStartOffset"
    | "mayAck"
    | "whenCommitted"
  >,
): CoordinatorLog {
  return {
    // A new LeaderPartition object is created whenever leadership is lost and regained, or records are
    // lost.
    writer: partition,
    get startOffset() {
      return partition.logStartOffset;
    },
    get highWatermark() {
      return partition.highWatermark;
    },
    get endOffset() {
      return partition.logEndOffset;
    },
    get mayAck() {
      return partition.mayAck;
    },
    confirmLeadership: () => partition.confirmLeadership(),
    append(batch, transactionVersion = 0) {
      const { result, acked } = partition.appendAsLeader(batch, {
        requiredAcks: -1,
        origin: "coordinator",
        transactionVersion,
      });
      return { baseOffset: result.baseOffset, committed: acked };
    },
    async whenReadable() {
      const { log } = partition;
      // A read does not need the fsync, but it costs at most one per load, and only if a write is
      // pending.
      if (log.writtenEndOffset < log.logEndOffset) await log.flush();
    },
    read: (offset, maxBytes) =>
      partition.log.read({
        offset,
        endOffset: partition.logEndOffset,
        maxBytes,
        minOneBatch: true,
      }),
    whenCommitted: (endOffset) => partition.whenCommitted(endOffset),
  };
}
