import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { PartitionLog } from "./partition-log.ts";
import type { Traffic } from "./traffic.ts";

/** Who reads, which decides whether a replica that follows may answer (KIP-392). */
export type ReadScope =
  /** A client that knows of leaders only. */
  | "leader"
  /** A consumer: it may be sent to a follower that is in sync, and back. */
  | "in-sync"
  /** A tool that asks for just this replica (replica id -2). */
  | "any";

/** A follower of the ISR, as the leader knows it. */
export interface ReadableFollower {
  readonly brokerId: number;
  readonly receivedOffset: number;
}

/** A parked reader. It is told synchronously, so it only takes a note and wakes later. */
export interface PartitionWatcher {
  /** The high watermark has moved over about `bytes`. */
  onExposed(bytes: number): void;
  /** The partition is here no more, or its log has failed. Last call. */
  onEnd(): void;
}

/** A partition as it is read by clients: from its leader, or from a replica that follows. */
export interface ReadablePartition {
  readonly leaderEpoch: number;
  readonly log: PartitionLog;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  /** End of what may be seen of it (S18). */
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly isHighWatermarkKnown: boolean;
  /** About how many bytes the high watermark has moved over. Never falls. */
  readonly exposedBytes: number;
  readonly maxMessageBytes: number;
  readonly traffic: Traffic;
  /** Why it does not serve a client that knows `currentLeaderEpoch` (-1: none), or null. */
  refusal(currentLeaderEpoch: number): ErrorName | null;
  /** What there is to say of an offset above `logEndOffset`. */
  readonly beyondEnd: ErrorName;
  /** Who else could serve a read from that offset on; nobody knows but the leader. */
  followersWith(offset: number): readonly ReadableFollower[];
  /** Tells the watcher of each advance until `unwatch`. False: there will be none, the partition ended. */
  watch(watcher: PartitionWatcher): boolean;
  unwatch(watcher: PartitionWatcher): void;
}
