import type { Partition } from "../../replica/partition/partition.ts";
import type { CoordinatorLog } from "./log.ts";

/** The partition as its coordinator sees it, for as long as it is led here. */
export function partitionCoordinatorLog(
  partition: Pick<
    Partition,
    | "appendAsLeader"
    | "highWatermark"
    | "log"
    | "logEndOffset"
    | "logStartOffset"
    | "mayAck"
    | "whenCommitted"
  >,
): CoordinatorLog {
  return {
    // When leadership goes and comes back, or records were lost, another Partition begins.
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
    append(batch) {
      const { result, acked } = partition.appendAsLeader(batch, {
        requiredAcks: -1,
        origin: "coordinator",
      });
      return { baseOffset: result.baseOffset, committed: acked };
    },
    async whenReadable() {
      const { log } = partition;
      // A sync is more than a read needs. It is one for a load, and only where something was being written.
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
