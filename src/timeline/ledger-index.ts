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
  #lastPosition = 0;
  #indexedBytes = 0;

  /** Indexes the new events, and returns `FrameFile.positions`. If the file is damaged, a full pass must find out how. */
  positionsOf(path: string, sizeBytes: number, topics: readonly string[]): number[] {
    if (sizeBytes < this.#indexedBytes) return [];
    using reader = new ChunkReader(path, sizeBytes);
    try {
      while (this.#addFrame(reader));
    } catch {
      return [];
    }
    const own = ["", ...topics].flatMap((topic) => this.#positions.get(topic) ?? []);
    return [...own, this.#lastPosition].sort((a, b) => a - b);
  }

  /** Returns false if no valid frame follows the indexed ones. */
  #addFrame(reader: ChunkReader): boolean {
    const bytes = reader.readFrame(this.#indexedBytes);
    if (bytes === null || bytes === "corrupt") return false;
    const json = jsonOfFrame(bytes);
    if (json === null) return false;
    this.#lastPosition = this.#indexedBytes;
    this.#indexedBytes += bytes.length;
    // An assignment also revokes the partitions that it does not name.
    const isSpecific = json.includes('"partitions":[{') && !json.includes('"kind":"assignment"');
    for (const [, topic = ""] of isSpecific ? json.matchAll(TOPIC) : [[]])
      this.#positions.getOrInsertComputed(topic, () => []).push(this.#lastPosition);
    return true;
  }
}
