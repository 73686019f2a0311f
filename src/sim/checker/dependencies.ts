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
 * Order edge: the first operation ended before the second began, in the same process. `REALTIME` is
 * the same across processes.
 */
export const PROCESS = 8;
export const REALTIME = 16;

/**
 * Receives an edge from `before` to `after`. `version` is the value that `before` wrote;
 * `next` is the value that `after` wrote next or polled.
 */
type OnEdge = (
  kind: number,
  before: DataEntry,
  after: DataEntry,
  version: Version,
  next: Version,
) => void;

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
  /** For each slot of a log, the nearest earlier value whose offset and writer are both unambiguous. */
  readonly #previous = new Map<KeyLog, readonly (Version | null)[]>();
  readonly #edges = new Edges();
  #nodeCount: number;

  constructor({ entries, dataEntries, logs }: IndexedHistory) {
    this.#entries = entries;
    this.#nodeCount = entries.length;
    this.#live = dataEntries.filter(({ operation }) => operation.outcome !== "fail");
    for (const log of logs.values()) this.#previous.set(log, previousVersionsOf(log));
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
    this.#edgesOf(after, (...edge) => {
      const [, , , version, next] = edge;
      if (edge[0] !== kind || edge[1] !== before || edge[2] !== after) return;
      const name = kind === WW ? "ww" : "wr";
      found ??= { kind: name, key: next.log.key, value: version.value, nextValue: next.value };
    });
    return must<DataStep>(found, "the edge is in the graph");
  }

  /** Reports the entry's incoming write-write and write-read edges. */
  #edgesOf(entry: DataEntry, onEdge: OnEdge): void {
    for (const step of entry.steps) {
      if (step.kind === "poll") readEdges(entry, step.observations, onEdge);
      else if (step.version.writer === entry) this.#writeEdge(entry, step.version, onEdge);
    }
  }

  #writeEdge(entry: DataEntry, version: Version, onEdge: OnEdge): void {
    if (version.location === null) return;
    const previous = this.#previous.get(version.log)?.[version.location.slot];
    if (previous?.writer) onEdge(WW, previous.writer, entry, previous, version);
  }

  #addOrders(): void {
    const byProcess = Map.groupBy(this.#live, ({ operation }) => operation.process);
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

function previousVersionsOf({ slots }: KeyLog): (Version | null)[] {
  let last: Version | null = null;
  return slots.map(({ version }) => {
    const before = last;
    if (version.location !== null && version.writer !== null) last = version;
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
