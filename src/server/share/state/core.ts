import type {
  CoordinatorCore,
  CoordinatorResult,
  HandleContext,
  TimerChange,
} from "../../coordinator/core.ts";
import { type Timeline, TimelineMap } from "../../coordinator/timeline.ts";
import { findPartition } from "../../metadata/image-queries.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import { coordinatorKeyOf } from "../partitioning.ts";
import { decodeStateRecord, encodeStateRecord, type StateRecord } from "./records.ts";
import type { StateRequest } from "./requests.ts";
import { applyRecord, coldSnapshot, decide, type StoredState } from "./transitions.ts";

/** The broker configs that govern the state machine. */
export interface ShareStateOptions {
  /** `share.coordinator.snapshot.update.records.per.snapshot` */
  readonly updatesPerSnapshot: number;
  /** `share.coordinator.cold.partition.snapshot.interval.ms` */
  readonly coldSnapshotIntervalMs: number;
  /** `share.coordinator.state.topic.prune.interval.ms` */
  readonly pruneIntervalMs: number;
}

/** The cluster metadata that the state machine reads. See MetadataManager. */
export interface MetadataView {
  readonly image: MetadataImage;
  readonly pendingImage: MetadataImage;
}

/** The share partitions of one partition of __share_group_state, by coordinator key. */
export type ShareStates = TimelineMap<string, StoredState>;

/** A scan schedules one command for each share partition, because its records may exceed a batch. */
export type StateCommand =
  | StateRequest
  | { readonly kind: "scanForDeletedTopics" | "scanForColdStates" | "prune" }
  | { readonly kind: "remove" | "snapshot"; readonly coordinatorKey: string };

/** The deletion of the records below an offset, all of which later records have made redundant. */
export interface PruneEffect {
  readonly offset: number;
}

type Result = CoordinatorResult<StateCommand, StateRecord, PruneEffect>;

const NOTHING: Result = { records: [], replies: [], effects: [], timers: [], onRejected: null };

/** The share coordinator's state machine, with no I/O (Kafka's ShareCoordinatorShard). */
export class ShareStateCore implements CoordinatorCore<
  ShareStates,
  StateCommand,
  StateRecord,
  PruneEffect
> {
  readonly #metadata: MetadataView;
  readonly #options: ShareStateOptions;

  constructor(metadata: MetadataView, options: ShareStateOptions) {
    this.#metadata = metadata;
    this.#options = options;
  }

  readonly createState = (timeline: Timeline): ShareStates => new TimelineMap(timeline);
  readonly encode = encodeStateRecord;
  readonly decode = decodeStateRecord;

  handle(states: ShareStates, command: StateCommand, context: HandleContext): Result {
    const result = this.#decide(states, command, context);
    for (const record of result.records) this.replay(states, record, null, context.batchOffset);
    return result;
  }

  replay(states: ShareStates, record: StateRecord, _: number | null, batchOffset: number): void {
    const coordinatorKey = coordinatorKeyOf(record.key);
    const next = applyRecord(states.get(coordinatorKey), record, batchOffset);
    if (next === null) states.delete(coordinatorKey);
    else states.set(coordinatorKey, next);
  }

  /** Starts the periodic tasks. A topic may have been deleted while the partition had no leader. */
  onLoaded(states: ShareStates): Result {
    const timers = [
      schedule({ kind: "scanForColdStates" }, this.#options.coldSnapshotIntervalMs),
      schedule({ kind: "prune" }, this.#options.pruneIntervalMs),
      ...this.#scanForDeletedTopics(states),
    ];
    return { ...NOTHING, timers };
  }

  #decide(states: ShareStates, command: StateCommand, context: HandleContext): Result {
    switch (command.kind) {
      case "scanForDeletedTopics":
        return { ...NOTHING, timers: this.#scanForDeletedTopics(states) };
      case "scanForColdStates":
        return { ...NOTHING, timers: this.#scanForColdStates(states, context.nowMs) };
      case "prune": {
        let offset = context.batchOffset;
        for (const [, stored] of states.entries()) offset = Math.min(offset, stored.snapshotOffset);
        // The effect waits until the snapshots that this offset rests on are committed.
        const timers = [schedule(command, this.#options.pruneIntervalMs)];
        return { ...NOTHING, timers, effects: [{ offset }] };
      }
      case "remove":
      case "snapshot": {
        const stored = states.get(command.coordinatorKey);
        if (stored === undefined) return NOTHING;
        const record: StateRecord =
          command.kind === "remove"
            ? { kind: "tombstone", key: stored.key }
            : coldSnapshot(stored, context.nowMs);
        return { ...NOTHING, records: [record] };
      }
      default:
        return this.#handleRequest(states, command, context);
    }
  }

  /** An error is a reply too, so that it waits until the state that it rests on is committed. */
  #handleRequest(
    states: ShareStates,
    request: StateRequest,
    { nowMs, ticket }: HandleContext,
  ): Result {
    const { response, record } = decide(states.get(coordinatorKeyOf(request.key)), request, {
      nowMs,
      updatesPerSnapshot: this.#options.updatesPerSnapshot,
      isKnownPartition: findPartition(this.#metadata.image, request.key) !== undefined,
    });
    return {
      ...NOTHING,
      records: record === null ? [] : [record],
      replies: ticket === null ? [] : [{ ticket, response }],
    };
  }

  /**
   * A topic that the pending image lacks has been deleted, and is not merely new. A coordinator stores
   * state only for the topics of its applied image, and the metadata log has those before the election
   * of its successor.
   */
  #scanForDeletedTopics(states: ShareStates): TimerChange<StateCommand>[] {
    const { topicsById } = this.#metadata.pendingImage;
    return [...states.entries()]
      .filter(([, { key }]) => !topicsById.has(key.topicId))
      .map(([coordinatorKey]) => schedule({ kind: "remove", coordinatorKey }, 0));
  }

  #scanForColdStates(states: ShareStates, nowMs: number): TimerChange<StateCommand>[] {
    const intervalMs = this.#options.coldSnapshotIntervalMs;
    const entries = [...states.entries()];
    // Only a cold snapshot has two different timestamps. If all are cold, the log is hardly growing.
    const isQuiet = entries.every(
      ([, { current }]) => current.createTimestamp !== current.writeTimestamp,
    );
    const snapshots = entries
      .filter(([, { current }]) => !isQuiet && nowMs - current.writeTimestamp >= intervalMs)
      .map(([coordinatorKey]) => schedule({ kind: "snapshot", coordinatorKey }, 0));
    return [...snapshots, schedule({ kind: "scanForColdStates" }, intervalMs)];
  }
}

function schedule(command: StateCommand, delayMs: number): TimerChange<StateCommand> {
  const key =
    "coordinatorKey" in command ? `${command.kind}:${command.coordinatorKey}` : command.kind;
  return { kind: "schedule", key, delayMs, command };
}
