import { crc32 } from "node:zlib";
import { jsonOfFrame } from "../intercept/ledger/frames.ts";
import { CHUNK_BYTES, ChunkReader } from "./frame-reader.ts";

/** A topic's name in the JSON text of an event, where a string has only escaped quotes. Parsing would take far longer. */
const TOPIC = /"topic":"(?:([\w.-]+)")?/g;

/** The positions of each topic's events in one ledger file. */
export class LedgerIndex {
  /** By topic name. The empty name has the events that may concern any topic. */
  readonly #positions = new Map<string, number[]>();
  #indexed = { lastPosition: 0, sizeBytes: 0, checksum: 0 };

  /** Indexes the new events, and returns `FrameFile.positions`. If the file has changed, a full pass must find out how. */
  positionsOf(path: string, sizeBytes: number, topics: readonly string[]): number[] {
    using reader = new ChunkReader(path, sizeBytes);
    try {
      if (!this.#isUnchanged(reader)) return [];
      while (this.#addFrame(reader));
    } catch {
      return [];
    }
    const own = ["", ...topics].flatMap((topic) => this.#positions.get(topic) ?? []);
    return [...own, this.#indexed.lastPosition].sort((a, b) => a - b);
  }

  #isUnchanged(reader: ChunkReader): boolean {
    const { sizeBytes, checksum } = this.#indexed;
    let found = 0;
    for (let at = 0; at < sizeBytes; at += CHUNK_BYTES)
      found = crc32(reader.read(at, Math.min(CHUNK_BYTES, sizeBytes - at)) ?? "", found);
    return found === checksum;
  }

  /** Returns false if no valid frame follows the indexed ones. */
  #addFrame(reader: ChunkReader): boolean {
    const { sizeBytes: lastPosition, checksum } = this.#indexed;
    const bytes = reader.readFrame(lastPosition);
    const json = Buffer.isBuffer(bytes) ? jsonOfFrame(bytes) : null;
    if (!Buffer.isBuffer(bytes) || json === null) return false;
    // An assignment also revokes the partitions that it does not name.
    const isSpecific = json.includes('"partitions":[{') && !json.includes('"kind":"assignment"');
    for (const [, topic = ""] of isSpecific ? json.matchAll(TOPIC) : [[]])
      this.#positions.getOrInsertComputed(topic, () => []).push(lastPosition);
    const sizeBytes = lastPosition + bytes.length;
    this.#indexed = { lastPosition, sizeBytes, checksum: crc32(bytes, checksum) };
    return true;
  }
}
