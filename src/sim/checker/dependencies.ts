import { must } from "../../base/assert.ts";
import { Edges, type Graph } from "./graph.ts";
import {
  isCommittedRead,
  isDataEntry,
  type Entry,
  type IndexedHistory,
} from "./indexed-history.ts";
import type { DataEntry, KeyLog, Observation, Version } from "./key-log.ts";
import type { DataStep } from "./report.ts";

/** Write-write edge: both operations wrote to one key, the second at the next known offset. */
export const WW = 1;
/**
 * Write-read edge: the second operation polled a record that the first wrote. `DIRTY` is the same
 * under read_uncommitted.
 */
export const WR = 2;
export const DIRTY = 4;
/**
 * Read-write edge (anti-dependency): the second operation wrote the record after the last one that
 * the first polled.
 */
export const RW = 8;
/**
 * Order edge: the first operation ended before the second began, in the same process. `REALTIME` is
 * the same across processes.
 */
export const PROCESS = 16;
export const REALTIME = 32;

/**
 * Receives an edge from `before` to `after`. `version` is the value that `before` wrote or last
 * polled; `next` is the value that `after` wrote next or polled.
 */
type OnEdge = (
  kind: number,
  before: DataEntry,
  after: DataEntry,
  version: Version,
  next: Version,
) => void;

/**
 * For each slot of a log, the nearest earlier and later value whose offset and writer are both
 * unambiguous.
 */
interface Neighbours {
  readonly previous: readonly (Version | null)[];
  readonly next: readonly (Version | null)[];
}

/**
 * The dependency graph of a history. The first nodes are the history's entries. The others are time
 * nodes: an operation has an edge to the first time node after its end, and one from the last time
 * node before its start. Real-time order thus takes at most three edges per operation, instead of a
 * number quadratic in the size of the history.
 */
export class Dependencies {
  readonly #entries: readonly Entry[];
  /** The operations that did not fail. Failed operations have no edges. */
  readonly #live: readonly DataEntry[];
  readonly #antiDependencies: boolean;
  readonly #neighbours = new Map<KeyLog, Neighbours>();
  readonly #edges = new Edges();
  #nodeCount: number;

  constructor(
    { entries, dataEntries, logs }: IndexedHistory,
    options: { readonly antiDependencies: boolean },
  ) {
    this.#entries = entries;
    this.#nodeCount = entries.length;
    this.#live = dataEntries.filter(({ operation }) => operation.outcome !== "fail");
    this.#antiDependencies = options.antiDependencies;
    for (const log of logs.values()) this.#neighbours.set(log, neighboursOf(log));
    for (const entry of this.#live) {
      this.#edgesOf(entry, (kind, before, after) => {
        if (before !== after) this.#edges.add(before.index, after.index, kind);
      });
    }
    this.#addOrders();
  }

  toGraph(): Graph {
    return this.#edges.toGraph(this.#nodeCount);
  }

  /** Returns the operation that a node stands for, or undefined for a time node. */
  entry(node: number): DataEntry | undefined {
    const entry = this.#entries[node];
    return entry !== undefined && isDataEntry(entry) ? entry : undefined;
  }

  /** Returns the key and values that caused the edge from `before` to `after`. */
  explain(kind: number, before: DataEntry, after: DataEntry): DataStep {
    let found: DataStep | null = null;
    this.#edgesOf(kind === RW ? before : after, (...edge) => {
      const [, , , version, next] = edge;
      if (edge[0] !== kind || edge[1] !== before || edge[2] !== after) return;
      const name = kind === WW ? "ww" : kind === RW ? "rw" : "wr";
      found ??= { kind: name, key: next.log.key, value: version.value, nextValue: next.value };
    });
    return must<DataStep>(found, "the edge is in the graph");
  }

  /**
   * Reports the entry's incoming write-write and write-read edges, and its outgoing
   * anti-dependencies.
   */
  #edgesOf(entry: DataEntry, onEdge: OnEdge): void {
    for (const step of entry.steps) {
      if (step.kind === "poll") readEdges(entry, step.observations, onEdge);
      else if (step.version.writer === entry) this.#writeEdge(entry, step.version, onEdge);
    }
    if (this.#antiDependencies) this.#antiDependenciesOf(entry, onEdge);
  }

  #writeEdge(entry: DataEntry, version: Version, onEdge: OnEdge): void {
    if (version.location === null) return;
    const previous = this.#neighbours.get(version.log)?.previous[version.location.slot];
    if (previous?.writer) onEdge(WW, previous.writer, entry, previous, version);
  }

  #antiDependenciesOf(entry: DataEntry, onEdge: OnEdge): void {
    const last = new Map<KeyLog, Observation>();
    for (const step of entry.steps) {
      if (step.kind === "send") continue;
      for (const observation of step.observations) {
        if (observation.offset > (last.get(step.log)?.offset ?? -1))
          last.set(step.log, observation);
      }
    }
    for (const [log, { slot, version }] of last) {
      const next = this.#neighbours.get(log)?.next[slot];
      if (next?.writer) onEdge(RW, entry, next.writer, version, next);
    }
  }

  #addOrders(): void {
    const byProcess = new Map<string, DataEntry[]>();
    for (const entry of this.#live) {
      const { process } = entry.operation;
      const own = byProcess.get(process) ?? [];
      byProcess.set(process, own);
      own.push(entry);
    }
    for (const own of byProcess.values()) this.#addOrder(own, PROCESS);
    this.#addOrder(this.#live, REALTIME);
  }

  /**
   * Adds process or real-time order among `ended`, which is sorted by end time. An `info` operation
   * may take effect at any later time, so it precedes nothing.
   */
  #addOrder(ended: readonly DataEntry[], kind: number): void {
    const begun = [...ended].sort((a, b) => a.operation.startedMs - b.operation.startedMs);
    const certain = ended.filter(({ operation }) => operation.outcome === "ok");
    let count = 0;
    let timeNode: number | null = null;
    for (const { index, operation } of begun) {
      const first = count;
      while ((certain[count]?.operation.endedMs ?? Infinity) < operation.startedMs) count += 1;
      if (count > first) timeNode = this.#addTimeNode(certain.slice(first, count), timeNode, kind);
      if (timeNode !== null) this.#edges.add(timeNode, index, kind);
    }
  }

  #addTimeNode(ended: readonly DataEntry[], last: number | null, kind: number): number {
    const timeNode = this.#nodeCount;
    this.#nodeCount += 1;
    if (last !== null) this.#edges.add(last, timeNode, kind);
    for (const { index } of ended) this.#edges.add(index, timeNode, kind);
    return timeNode;
  }
}

function neighboursOf({ slots }: KeyLog): Neighbours {
  const known = slots.map(({ version }) =>
    version.location === null || version.writer === null ? null : version,
  );
  return { previous: lastBefore(known), next: lastBefore(known.toReversed()).reverse() };
}

/** Returns, for each index, the last non-null element before it. */
function lastBefore(versions: readonly (Version | null)[]): (Version | null)[] {
  let last: Version | null = null;
  return versions.map((version) => {
    const before = last;
    last = version ?? last;
    return before;
  });
}

/**
 * Reports an edge from the writer of each polled record. Consecutive records of one writer share an
 * edge.
 */
function readEdges(entry: DataEntry, observations: readonly Observation[], onEdge: OnEdge): void {
  const kind = isCommittedRead(entry) ? WR : DIRTY;
  let last: DataEntry | null = null;
  for (const { version } of observations) {
    const { writer } = version;
    if (writer !== null && writer !== last) onEdge(kind, writer, entry, version, version);
    last = writer;
  }
}
