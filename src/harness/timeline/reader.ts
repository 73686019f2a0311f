import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Frame } from "../../intercept/ledger/frames.ts";
import type { LedgerSizes, StoredEvent } from "../../intercept/ledger/host.ts";
import type { MetadataChange } from "../../intercept/ledger/metadata-changes.ts";
import type { EventOrigin, LedgerEvent, ProduceResultEvent } from "./events.ts";
import { readFrames } from "./frame-reader.ts";
import { ledgerFileName, parseLedgerFileName } from "./file-names.ts";
import { mergeMetadata, type MetadataHistory } from "./metadata-history.ts";

/** One process of a broker, as the supervisor knows it when an audit begins. */
export interface LedgerProcess extends LedgerSizes {
  readonly nodeId: number;
  readonly processId: number;
  /** Null if the process is still running. */
  readonly exitMs: number | null;
  /** Whether the sizes may end inside a frame, because the process was killed or is paused. */
  readonly mayBeTorn: boolean;
  /** Why the process has not recorded everything, as the end of a sentence, or null if it has. */
  readonly failure: string | null;
}

/** The ledger of a cluster at the beginning of an audit. */
export interface LedgerManifest {
  readonly directory: string;
  readonly endMs: number;
  readonly processes: readonly LedgerProcess[];
}

/** Reads the ledgers of all processes, as far as they had been written when it was created. */
export class LedgerReader {
  readonly #endMs: number;
  readonly #ledgers: readonly ProcessLedger[];
  readonly #problems = new Set<string>();

  constructor({ directory, endMs, processes }: LedgerManifest) {
    this.#endMs = endMs;
    this.#ledgers = [...processes, ...laterProcesses(directory, processes)].map((process) => {
      const { nodeId, failure, eventBytes, metadataBytes, mayBeTorn } = process;
      if (failure !== null) {
        this.#problems.add(`Node ${nodeId} did not record all requests in its ledger: ${failure}.`);
      }
      const framesOf = (kind: "events" | "metadata", minBytes: number) => {
        const path = join(directory, ledgerFileName(process, kind));
        const file = { path, sizeBytes: sizeOf(path), minBytes, mayBeTorn };
        return () =>
          readFrames(file, (problem) => {
            this.#problems.add(`The ledger ${path} of node ${nodeId} ${problem}.`);
          });
      };
      const events = framesOf("events", eventBytes);
      return { process, events, metadata: framesOf("metadata", metadataBytes) };
    });
  }

  /** Why entries are missing, as far as the files have been read. */
  get problems(): readonly string[] {
    return [...this.#problems];
  }

  metadata(): MetadataHistory {
    const frames = this.#ledgers.flatMap((ledger) => [...ledger.metadata()]);
    // Only LedgerWriter writes these files, and the checksum has been verified.
    return mergeMetadata(frames.map(({ value }) => value as MetadataChange));
  }

  /** Yields the events of all processes by time, as `AuditSource` describes them. */
  *events(): Generator<LedgerEvent> {
    const streams: Generator<LedgerEvent>[] = [];
    // A node's processes follow one another, so only one file per node is open at a time.
    for (const nodeId of new Set(this.#ledgers.map(({ process }) => process.nodeId))) {
      streams.push(this.#eventsOfNode(nodeId));
    }
    try {
      yield* mergeByTime(streams);
    } finally {
      for (const stream of streams) stream.return(undefined);
    }
  }

  *#eventsOfNode(nodeId: number): Generator<LedgerEvent> {
    for (const ledger of this.#ledgers) {
      if (ledger.process.nodeId === nodeId) yield* this.#eventsOfProcess(ledger);
    }
  }

  /** Yields a process's events, and gives a result to each Produce request that has none by the end. */
  *#eventsOfProcess({ process, events }: ProcessLedger): Generator<LedgerEvent> {
    const endMs = this.#endMs;
    const inFlight = new Map<number, EventOrigin>();
    function* endAll(outcome: Outcome, timeMs: number): Generator<LedgerEvent> {
      for (const [requestId, origin] of inFlight)
        yield resultOf(origin, requestId, outcome, timeMs);
      inFlight.clear();
    }
    for (const frame of events()) {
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
}

interface ProcessLedger {
  readonly process: LedgerProcess;
  readonly events: () => Iterable<Frame>;
  readonly metadata: () => Iterable<Frame>;
}

type Outcome = ProduceResultEvent["outcome"];

/** Finds the processes that have started since the audit began, oldest first. */
function laterProcesses(directory: string, known: readonly LedgerProcess[]): LedgerProcess[] {
  const later = new Map<number, LedgerProcess>();
  const unknown = { eventBytes: 0, metadataBytes: 0, exitMs: null, mayBeTorn: true, failure: null };
  for (const name of orElse([], () => readdirSync(directory))) {
    const id = parseLedgerFileName(name);
    if (id !== null) later.set(id.processId, { ...id, ...unknown });
  }
  for (const { processId } of known) later.delete(processId);
  return [...later.values()].sort((a, b) => a.processId - b.processId);
}

/** A file that is missing counts as empty. That is a problem if it is known to have been longer. */
function sizeOf(path: string): number {
  return orElse(0, () => statSync(path).size);
}

function orElse<T>(fallback: T, read: () => T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}

/** Decodes a frame that holds a `StoredEvent`. */
export function eventOf({ value, payload }: Frame): LedgerEvent {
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
