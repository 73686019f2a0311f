import type { Partition } from "./partition.ts";

/** A leader epoch and the offset at which it ends in a log. Both are -1 if the epoch is unknown. */
export interface EndOfEpoch {
  readonly leaderEpoch: number;
  readonly endOffset: number;
}

export const UNKNOWN_END: EndOfEpoch = { leaderEpoch: -1, endOffset: -1 };

/**
 * Computes the OffsetForLeaderEpoch result for `epoch`, as Kafka does (KIP-101, KIP-279, KIP-320).
 *
 * The log knows only the epochs that wrote records, but the current leader epoch must be known from
 * its start. A consumer learns that epoch from ListOffsets without reading any batch of it, and
 * would fall back to auto.offset.reset if the epoch were reported as unknown.
 */
export function endOfEpoch(
  {
    log,
    leaderEpoch,
    logEndOffset,
  }: Pick<Partition, "leaderEpoch" | "logEndOffset"> & {
    readonly log: Pick<Partition["log"], "endOffsetForEpoch" | "latestLeaderEpoch">;
  },
  epoch: number,
): EndOfEpoch {
  const { latestLeaderEpoch } = log;
  // This includes epochs above the current leader epoch: after older metadata has been restored,
  // followers must not truncate the records of those epochs.
  if (epoch <= latestLeaderEpoch) return log.endOffsetForEpoch(epoch);
  if (epoch < 0 || epoch > leaderEpoch) return UNKNOWN_END;
  // An epoch between the last one that wrote records and the current one is empty, so it ends at
  // the log end.
  const isKnown = epoch === leaderEpoch || latestLeaderEpoch === -1;
  return { leaderEpoch: isKnown ? epoch : latestLeaderEpoch, endOffset: logEndOffset };
}
