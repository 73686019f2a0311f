import { SystemClock } from "../../../base/clock.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { Position } from "../../../client/topic-read.ts";
import type { PartitionState, WriteDiagnosis } from "../../../client/topic-problems.ts";
import type { AuditReport } from "../../../audit/report/model/types.ts";
import type { InputOf, OutputOf } from "../api/operations.ts";
import type { Fault } from "./fault.ts";
import type { WatchedCluster } from "./sink-watch.ts";
import type { ReadIds } from "./sinks.ts";

/** The calls that a traffic makes to its cluster. */
export interface TrafficCluster extends WatchedCluster {
  /** Makes a cheap call. Without one, a connection over HTTP would not notice that the cluster has closed. */
  readonly ping?: () => void;
  /** The request faults and disk faults that the test has injected, oldest first. The list grows. */
  readonly faults: readonly Pick<Fault, "id" | "info">[];
  readonly readIds: ReadIds;
  /** Absent if the brokers keep no ledger that can be read. */
  readonly audits?: {
    readonly begin: () => Promise<OutputOf<"beginTraffic">>;
    readonly record: (traffic: InputOf<"recordTraffic">) => Promise<unknown>;
    readonly run: (traffic: InputOf<"auditTraffic">) => Promise<AuditReport>;
    readonly diagnoseFetches: (topic: string, durationMs: number) => Promise<readonly string[]>;
  };
  /** Returns the topic's partitions in order, none if it is unknown, or null if no broker can tell. It waits for no election. */
  readonly partitionsOf: (topic: string) => Promise<readonly PartitionState[] | null>;
  /** Describes the writes to a topic during a wait that has failed. `start` is from before the first send. */
  readonly diagnose: (
    topic: string,
    wait: { readonly durationMs: number; readonly start: readonly PartitionState[] },
  ) => Promise<WriteDiagnosis>;
}

/** The pause between look-ups of the topic, while the end offset of one of its partitions is unknown. */
const LOOK_UP_INTERVAL_MS = 50;

const clock = new SystemClock();

/** The topic to which a traffic sends, and its state before the first send. */
export class TrafficTopic {
  readonly name: string;
  readonly #cluster: TrafficCluster;
  /** The topic's partitions before the first send. A value that was unknown then is the first that has been read since. */
  start: readonly PartitionState[] | null = null;
  /** Whether the topic has been seen. If it is unknown later, it has been lost, and its name is not misspelled. */
  hasBeenSeen = false;

  constructor(cluster: TrafficCluster, name: string) {
    this.#cluster = cluster;
    this.name = name;
  }

  /** Reads `start`. While an end offset is unknown, it tries again in the background, so that the sends need not wait. */
  async readStart(hasEnded: () => boolean): Promise<void> {
    const partitions = await this.lookUp();
    this.start =
      partitions?.map(({ leader, logEndOffset }, index) => ({
        leader: this.start?.[index]?.leader ?? leader,
        logEndOffset: this.start?.[index]?.logEndOffset ?? logEndOffset,
      })) ?? this.start;
    if (this.start?.every(({ logEndOffset }) => logEndOffset !== null) === true) return;
    clock.after(LOOK_UP_INTERVAL_MS, () => {
      if (!hasEnded()) void this.readStart(hasEnded);
    });
  }

  /** Like `partitionsOf`, but never rejects: the waits report the errors. */
  async lookUp(): Promise<readonly PartitionState[] | null> {
    const partitions = await this.#cluster.partitionsOf(this.name).catch(() => null);
    this.hasBeenSeen ||= partitions !== null && partitions.length > 0;
    return partitions;
  }

  /** Reads a page of the topic. A topic that has been seen, and is unknown now, is empty. */
  async readIds(...args: Parameters<ReadIds>): ReturnType<ReadIds> {
    try {
      const page = await this.#cluster.readIds(...args);
      this.hasBeenSeen = true;
      return page;
    } catch (error) {
      const isUnknown = error instanceof ClusterError && error.code === "NOT_FOUND";
      if (isUnknown && this.hasBeenSeen) return { records: [], next: null };
      throw error;
    }
  }

  /** Returns whether a record is known to have been written after the traffic began. */
  isNew({ partition, offset }: Position): boolean {
    if (this.start === null) return false;
    // A partition that did not exist at the start has only new records.
    const { logEndOffset } = this.start[partition] ?? { logEndOffset: 0 };
    return logEndOffset !== null && offset >= logEndOffset;
  }
}
