import type { LogConfig } from "../../storage/log/log.ts";
import type { PartitionId } from "../../storage/manager/options.ts";
import type { PartitionLog } from "./partition-log.ts";

/** The subset of LogManager that replicas use. */
export interface LogStore {
  openLog(id: PartitionId, config: LogConfig): Promise<PartitionLog>;
  /**
   * Returns a function that creates the log synchronously, or null if the log already exists or
   * creating it needs disk I/O.
   */
  syncLogFactory(id: PartitionId): ((config: LogConfig) => PartitionLog) | null;
  deleteLog(topic: string, partitionIndex: number): Promise<void>;
  /** Durably checkpoints the log start offset. */
  checkpointLogStart(log: PartitionLog): Promise<void>;
  /** Durably checkpoints the log's recovery point. */
  checkpointRecoveryPoint(log: PartitionLog): Promise<void>;
  /** Returns the high watermark that replication-offset-checkpoint held at startup. */
  checkpointedHighWatermark(topic: string, partitionIndex: number): number | undefined;
  /**
   * Sets the callback that supplies the high watermarks to write to replication-offset-checkpoint.
   */
  setHighWatermarkSource(
    source: (topic: string, partitionIndex: number) => number | undefined,
  ): void;
}
