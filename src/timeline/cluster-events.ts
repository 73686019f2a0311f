// The events that the supervisor appends, and the state of the cluster that follows from them.
import { must } from "../base/assert.ts";
import type { LedgerSizes } from "../intercept/ledger/host.ts";
import type { ProcessId } from "./files.ts";
import type { AuditSource, RecordedFault, RecordedTraffic } from "./source.ts";

/** An event with its time, in ms since the epoch. */
export type ClusterEvent = ClusterFact & { readonly timeMs: number };

/** An event before it has its time. */
export type ClusterFact =
  | ({ readonly kind: "cluster-start" } & Pick<AuditSource, "target" | "profile">)
  | { readonly kind: "node-add"; readonly nodeId: number }
  /** A node starts with these min ISR and fsync configs from the user. */
  | { readonly kind: "user-configs"; readonly configs: readonly string[] }
  /** A broker process has got its files, and is about to start. */
  | ({ readonly kind: "broker-start" } & ProcessId)
  /** The files of a process have been measured. A shorter file has been truncated. */
  | ({ readonly kind: "broker-size"; readonly processId: number } & MeasuredSizes)
  /** A process has not recorded everything. `reason` is the end of a sentence. */
  | { readonly kind: "broker-failure"; readonly processId: number; readonly reason: string }
  | { readonly kind: "broker-exit"; readonly processId: number }
  | ({ readonly kind: "topics-lost" } & TopicLoss)
  | ({ readonly kind: "traffic-end" } & Omit<RecordedTraffic, "timeMs">)
  /** The audit has written the file `end`. */
  | { readonly kind: "timeline-end" }
  | FaultFact;

/** The disks of all nodes have been wiped, and with them the topics of the quorum that ended at `createdBeforeMs`. */
export interface TopicLoss {
  readonly createdBeforeMs: number;
}

/** An event of a fault. `faultNumber` counts the faults of the cluster from 0. */
export type FaultFact = { readonly faultNumber: number } & (
  | { readonly kind: "fault-begin"; readonly fault: RecordedFault }
  /** A request fault or disk fault has had its first hit on a node. */
  | { readonly kind: "fault-hit"; readonly nodeId: number }
  | { readonly kind: "fault-end" }
);

interface MeasuredSizes extends LedgerSizes {
  /** Whether the sizes may end inside a frame, because the process was killed or is paused. */
  readonly mayBeTorn: boolean;
}

/** One process of a broker, as the supervisor knows it. */
export interface RecordedProcess extends ProcessId, MeasuredSizes {
  /** Null if the process is still running. */
  readonly exitMs: number | null;
  /** Why the process has not recorded everything, as the end of a sentence, or null if it has. */
  readonly failure: string | null;
}

/** A fold over the supervisor's events. The supervisor keeps one, and each reader of its file builds another. */
export class ClusterState {
  readonly nodeIds: number[] = [];
  readonly topicLosses: TopicLoss[] = [];
  traffics: RecordedTraffic[] = [];
  /** The configs that all `user-configs` events have in common. */
  userConfigs: readonly string[] | undefined;
  hasEnded = false;
  readonly #endMs: number;
  readonly #processes = new Map<number, RecordedProcess>();
  readonly #faults = new Map<number, RecordedFault>();
  #start: Extract<ClusterEvent, { kind: "cluster-start" }> | undefined;

  /** The faults are those at `endMs`. */
  constructor(endMs = Infinity) {
    this.#endMs = endMs;
  }

  get start(): Extract<ClusterEvent, { kind: "cluster-start" }> | undefined {
    return this.#start;
  }

  /** Oldest first. */
  get processes(): readonly RecordedProcess[] {
    return [...this.#processes.values()];
  }

  /** Oldest first. */
  get faults(): readonly RecordedFault[] {
    return [...this.#faults.values()].sort((a, b) => a.startMs - b.startMs);
  }

  read(event: ClusterEvent): void {
    if ("faultNumber" in event) {
      if (event.timeMs <= this.#endMs) this.#faults.set(event.faultNumber, this.#faultAfter(event));
    } else if ("processId" in event)
      this.#processes.set(event.processId, this.#processAfter(event));
    else if (event.kind === "cluster-start") this.#start = event;
    else if (event.kind === "node-add") this.nodeIds.push(event.nodeId);
    else if (event.kind === "topics-lost") this.topicLosses.push(event);
    else if (event.kind === "traffic-end")
      this.traffics = [
        ...this.traffics.filter(
          ({ startMs }) => startMs === undefined || startMs !== event.startMs,
        ),
        event,
      ];
    else if (event.kind === "user-configs")
      this.userConfigs = event.configs.filter((each) => this.userConfigs?.includes(each) ?? true);
    else this.hasEnded = true;
  }

  #faultAfter(event: Extract<ClusterEvent, FaultFact>): RecordedFault {
    // A second beginning replaces the first. Earlier releases have saved a power loss after a kill that way.
    if (event.kind === "fault-begin") return event.fault;
    const fault = must(this.#faults.get(event.faultNumber), "the fault has begun");
    if (event.kind === "fault-hit") return { ...fault, nodeIds: [...fault.nodeIds, event.nodeId] };
    return { ...fault, endMs: fault.endMs ?? event.timeMs };
  }

  #processAfter(event: Extract<ClusterEvent, { processId: number }>): RecordedProcess {
    if (event.kind === "broker-start") {
      const empty = { eventBytes: 0, metadataBytes: 0, mayBeTorn: true };
      const { nodeId, processId } = event;
      return { nodeId, processId, ...empty, exitMs: null, failure: null };
    }
    const process = must(this.#processes.get(event.processId), "the process has started");
    if (event.kind === "broker-exit") return { ...process, exitMs: event.timeMs };
    if (event.kind === "broker-failure")
      return { ...process, failure: process.failure ?? event.reason };
    // The sizes never go down: a file that has shrunk has been truncated.
    return {
      ...process,
      eventBytes: Math.max(process.eventBytes, event.eventBytes),
      metadataBytes: Math.max(process.metadataBytes, event.metadataBytes),
      mayBeTorn: event.mayBeTorn,
    };
  }
}
