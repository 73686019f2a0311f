import { jsonOfFrame } from "../intercept/ledger/frames.ts";
import { ChunkReader } from "./frame-reader.ts";

/** A topic's name in the JSON text of an event, where a string has only escaped quotes. Parsing would take far longer. */
const TOPIC = /"topic":"(?:([\w.-]+)")?/g;

/**
 * The positions of each topic's events in one ledger file, which only grows. An event is indexed once, if its checksum
 * is valid. So later corruption of an event that an audit skips cannot have changed the topics that it concerns.
 */
export class LedgerIndex {
  /** By topic name. The empty name has the events that may concern any topic. */
  readonly #positions = new Map<string, number[]>();
  /** The time of each Produce request, by its position. */
  readonly #writesMs = new Map<number, number>();
  #lastPosition = 0;
  #indexedBytes = 0;

  /** Indexes the new events, and returns `FrameFile.positions`. If the file is damaged, a full pass must find out how. */
  positionsOf(path: string, sizeBytes: number, topics: readonly string[]): number[] {
    return this.#select(path, sizeBytes, () =>
      ["", ...topics].flatMap((topic) => this.#positions.get(topic) ?? []),
    );
  }

  /** Like `positionsOf`, for the Produce requests since a time to any topic but these. */
  otherWritesOf(path: string, sizeBytes: number, topics: readonly string[], sinceMs: number) {
    return this.#select(path, sizeBytes, () =>
      [...this.#positions]
        .flatMap(([topic, positions]) => (topics.includes(topic) ? [] : positions))
        .filter((position) => (this.#writesMs.get(position) ?? -1) >= sinceMs),
    );
  }

  #select(path: string, sizeBytes: number, positionsOf: () => number[]): number[] {
    if (sizeBytes < this.#indexedBytes) return [];
    using reader = new ChunkReader(path, sizeBytes);
    try {
      while (this.#addFrame(reader));
    } catch {
      return [];
    }
    return [...positionsOf(), this.#lastPosition].sort((a, b) => a - b);
  }

  /** Returns false if no valid frame follows the indexed ones. */
  #addFrame(reader: ChunkReader): boolean {
    const bytes = reader.readFrame(this.#indexedBytes);
    if (bytes === null || bytes === "corrupt") return false;
    const json = jsonOfFrame(bytes);
    if (json === null) return false;
    this.#lastPosition = this.#indexedBytes;
    this.#indexedBytes += bytes.length;
    if (json.includes('"kind":"produce"'))
      this.#writesMs.set(this.#lastPosition, Number(/"timeMs":([\d.]+)/.exec(json)?.[1]));
    // An assignment also revokes the partitions that it does not name.
    const isSpecific = json.includes('"partitions":[{') && !json.includes('"kind":"assignment"');
    for (const [, topic = ""] of isSpecific ? json.matchAll(TOPIC) : [[]])
      this.#positions.getOrInsertComputed(topic, () => []).push(this.#lastPosition);
    return true;
  }
}
