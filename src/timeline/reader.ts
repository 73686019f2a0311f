import type { Frame } from "../intercept/ledger/frames.ts";
import type { StoredEvent } from "../intercept/ledger/host.ts";
import type { MetadataChange } from "../intercept/ledger/metadata-changes.ts";
import { type ClusterEvent, ClusterState, type RecordedProcess } from "./cluster-events.ts";
import type { EventOrigin, LedgerEvent, ProduceResultEvent } from "../intercept/ledger/events.ts";
import {
  damaged,
  type FileExtent,
  ledgerFileName,
  RUN_FILE,
  sizeOf,
  SUPERVISOR_FILE,
  TimelineFiles,
} from "./files.ts";
import { mergeMetadata, type MetadataHistory } from "./metadata-history.ts";
import type { RunEvent } from "./run-events.ts";
import { TARGET_KINDS } from "./target-traits.ts";
import { ClusterError } from "../client/errors.ts";

/** The part of a timeline that an audit reads. */
export interface TimelineRange {
  readonly directory: string;
  /** When the audit began. */
  readonly endMs: number;
  /** The bytes to read of each file, by name. Default: all that have been written so far. */
  readonly sizes?: Readonly<Record<string, number>> | undefined;
  /** Whether to leave out the events of the run, because it is still going on. */
  readonly omitsRun?: boolean | undefined;
  /** Selects the events to read from a broker's file, as `LedgerIndex` does. Default: all. */
  readonly select?: ((path: string, sizeBytes: number) => readonly number[]) | undefined;
}

/**
 * Reads a timeline, live or saved. Later writes do not change what it yields. Damage to a broker's file is among
 * the `problems`. For any other file, it throws INVALID_ARGUMENT.
 */
export class TimelineReader {
  readonly files: TimelineFiles;
  readonly endMs: number;
  readonly sizes: Readonly<Record<string, number>>;
  readonly cluster: ClusterState;
  readonly start: NonNullable<ClusterState["start"]>;
  /** The sizes of the brokers' files that the supervisor has measured, by name. */
  readonly #measured = new Map<string, Omit<FileExtent, "sizeBytes">>();
  /** The first problem with the ledger of each process, by its id. Later ones mostly have the same cause. */
  readonly #problems = new Map<number, string>();
  readonly #select: TimelineRange["select"];

  constructor({ directory, endMs, sizes, omitsRun, select }: TimelineRange) {
    this.#select = select;
    this.files = TimelineFiles.open(directory);
    this.endMs = endMs;
    // The supervisor's file is measured first, so that it knows of no size that another file has yet to reach.
    const supervisorBytes = sizeOf(this.files.pathOf(SUPERVISOR_FILE));
    this.sizes = sizes ?? {
      ...this.files.sizes(),
      [SUPERVISOR_FILE]: supervisorBytes,
      ...(omitsRun === true && { [RUN_FILE]: 0 }),
    };
    this.cluster = new ClusterState(endMs);
    for (const event of this.#values<ClusterEvent>(SUPERVISOR_FILE)) this.cluster.read(event);
    if (this.cluster.start === undefined)
      throw damaged(this.files.pathOf(SUPERVISOR_FILE), "is truncated");
    this.start = this.cluster.start;
    if (!TARGET_KINDS.includes(this.start.target.kind)) {
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `${directory} was recorded on ${this.start.target.name}, a target that this Holdfast does not have. Run it again with --target ${TARGET_KINDS.join(" or ")}.`,
      );
    }
    for (const process of this.cluster.processes) {
      const { nodeId, failure, eventBytes, metadataBytes, mayBeTorn } = process;
      this.#measured
        .set(ledgerFileName(process, "events"), { minBytes: eventBytes, mayBeTorn })
        .set(ledgerFileName(process, "metadata"), { minBytes: metadataBytes, mayBeTorn });
      if (failure !== null)
        this.#addProblem(
          process,
          `Node ${nodeId} did not record all requests in its ledger: ${failure}.`,
        );
    }
  }

  /** Why events are missing, as far as the files have been read. */
  get problems(): readonly string[] {
    return [...this.#problems.values()];
  }

  /** Reads all files, and returns the time of the last event. Throws INVALID_ARGUMENT if any file is damaged. */
  verify(): number {
    let lastMs = this.start.timeMs;
    for (const name of new Set([...this.#measured.keys(), ...Object.keys(this.sizes)])) {
      for (const { timeMs = 0 } of this.#values<{ readonly timeMs?: number }>(name))
        lastMs = Math.max(lastMs, timeMs);
    }
    return lastMs;
  }

  /** Yields the frames of a file, as `TimelineFiles.read` does. */
  frames(name: string, onDamage?: (problem: string) => void): Generator<Frame> {
    const wantedBytes = this.sizes[name] ?? 0;
    const path = this.files.pathOf(name);
    const sizeBytes = Math.min(wantedBytes, sizeOf(path));
    // The size of a file that is being written may end inside a frame.
    const seen = { minBytes: wantedBytes, mayBeTorn: true };
    const measured = this.#measured.get(name) ?? seen;
    const extent = measured.minBytes >= seen.minBytes ? measured : seen;
    const positions = name.endsWith(".events") ? this.#select?.(path, sizeBytes) : [];
    return this.files.read(name, { sizeBytes, ...extent, positions }, onDamage);
  }

  metadata(): MetadataHistory {
    const frames = this.cluster.processes.flatMap((each) => [...this.#ledger(each, "metadata")]);
    // Only LedgerWriter writes these files, and the checksum has been verified.
    return mergeMetadata(
      frames.map(({ value }) => value as MetadataChange),
      this.cluster.topicLosses,
    );
  }

  /** Yields the events of the run, if the cluster has one. */
  runEvents(): Generator<RunEvent> {
    return this.#values(RUN_FILE);
  }

  /** Yields the events of all processes by time, as `AuditSource` describes them. */
  *events(): Generator<LedgerEvent> {
    const streams: Generator<LedgerEvent>[] = [];
    // A node's processes follow one another, so only one file per node is open at a time.
    for (const nodeId of new Set(this.cluster.processes.map((each) => each.nodeId))) {
      streams.push(this.#eventsOfNode(nodeId));
    }
    try {
      yield* mergeByTime(streams);
    } finally {
      for (const stream of streams) stream.return(undefined);
    }
  }

  *#eventsOfNode(nodeId: number): Generator<LedgerEvent> {
    for (const process of this.cluster.processes) {
      if (process.nodeId === nodeId) yield* this.#eventsOfProcess(process);
    }
  }

  /** Yields a process's events, and gives a result to each Produce request that has none by the end. */
  *#eventsOfProcess(process: RecordedProcess): Generator<LedgerEvent> {
    const endMs = this.endMs;
    const inFlight = new Map<number, EventOrigin>();
    function* endAll(outcome: Outcome, timeMs: number): Generator<LedgerEvent> {
      for (const [requestId, origin] of inFlight)
        yield resultOf(origin, requestId, outcome, timeMs);
      inFlight.clear();
    }
    for (const frame of this.#ledger(process, "events")) {
      const event = eventOf(frame);
      if (event.timeMs <= endMs) {
        if (event.kind === "produce") inFlight.set(event.requestId, originOf(event));
        else if (event.kind === "produce-result") inFlight.delete(event.requestId);
        yield event;
      } else if (event.kind === "produce") {
        yield* endAll("pending", endMs);
        yield event;
        yield resultOf(event, event.requestId, "pending", event.timeMs);
      }
    }
    const exitMs = process.exitMs ?? Infinity;
    // If entries are missing, the response may have been sent.
    const isCertain = exitMs <= endMs && this.#problems.size === 0;
    yield* endAll(isCertain ? "no-response" : "pending", Math.min(exitMs, endMs));
  }

  #ledger(process: RecordedProcess, kind: "events" | "metadata"): Generator<Frame> {
    const name = ledgerFileName(process, kind);
    const subject = `The ledger ${this.files.pathOf(name)} of node ${process.nodeId}`;
    return this.frames(name, (problem) => this.#addProblem(process, `${subject} ${problem}.`));
  }

  #addProblem({ processId }: RecordedProcess, problem: string): void {
    if (!this.#problems.has(processId)) this.#problems.set(processId, problem);
  }

  *#values<Value>(name: string): Generator<Value> {
    // Each file has one writer and one type of value, and the checksum has been verified.
    for (const { value } of this.frames(name)) yield value as Value;
  }
}

type Outcome = ProduceResultEvent["outcome"];

/** Decodes a frame that holds a `StoredEvent`. */
function eventOf({ value, payload }: Frame): LedgerEvent {
  // Only LedgerWriter writes these files, and the checksum has been verified.
  const event = value as StoredEvent;
  if (event.kind !== "produce") return event;
  let position = 0;
  const partitions = event.partitions.map(({ topic, topicId, partition, sizeBytes }) => {
    position += sizeBytes;
    return { topic, topicId, partition, batch: payload.subarray(position - sizeBytes, position) };
  });
  return { ...event, partitions };
}

function originOf({ timeMs, nodeId, connectionId, clientId }: EventOrigin): EventOrigin {
  return { timeMs, nodeId, connectionId, clientId };
}

function resultOf(
  origin: EventOrigin,
  requestId: number,
  outcome: Outcome,
  timeMs: number,
): ProduceResultEvent {
  const result = { requestId, outcome, faultId: null, partitions: [] };
  return { kind: "produce-result", ...result, ...originOf(origin), timeMs };
}

/** Merges streams that are each ordered by time. There are few, so a scan is faster than a heap. */
function* mergeByTime(streams: readonly Iterator<LedgerEvent>[]): Generator<LedgerEvent> {
  const heads = streams.flatMap((stream) => {
    const first = stream.next();
    return first.done === true ? [] : { stream, event: first.value };
  });
  while (heads.length > 0) {
    const oldest = heads.reduce((a, b) => (b.event.timeMs < a.event.timeMs ? b : a));
    yield oldest.event;
    const next = oldest.stream.next();
    if (next.done === true) heads.splice(heads.indexOf(oldest), 1);
    else oldest.event = next.value;
  }
}
