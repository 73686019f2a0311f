import { must } from "../../base/assert.ts";
import { parentDirectory } from "../../storage/format/file-names.ts";
import {
  decodeJournal,
  isJournalFileName,
  type JournalEntry,
} from "../../storage/journal/format.ts";
import type { MemoryDisk } from "../runtime/memory-disk.ts";

/** The paths of the journal files in a log directory. */
export function journalPaths(durable: MemoryDisk, logDirectory: string): string[] {
  const names = durable.namesIn(logDirectory).filter(isJournalFileName);
  return names.map((name) => `${logDirectory}/${name}`);
}

/**
 * Returns the segments of a partition, by path, with the content that they have once the journal is
 * replayed. Until a checkpoint, the journal may have the only durable copy of fsynced batches.
 */
export function replayedSegments(durable: MemoryDisk, directory: string): Map<string, Buffer> {
  const segments = new Map<string, Buffer>();
  const logDirectory = parentDirectory(directory);
  const allEntries = journalEntries(durable, logDirectory);
  for (const name of durable.namesIn(directory).sort()) {
    const path = `${directory}/${name}`;
    const stored = durable.contentOf(path);
    if (stored === null || !name.endsWith(".log")) continue;
    const entries = allEntries.filter((entry) => `${logDirectory}/${entry.path}` === path);
    const ends = entries.map(({ position, data }) => position + data.length);
    const bytes = Buffer.concat([stored], Math.max(stored.length, ...ends));
    for (const { position, data } of entries) bytes.set(data, position);
    segments.set(path, bytes);
  }
  return segments;
}

function journalEntries(durable: MemoryDisk, logDirectory: string): JournalEntry[] {
  return journalPaths(durable, logDirectory).flatMap((path) => {
    const bytes = must(durable.contentOf(path), "a listed journal file must exist");
    return decodeJournal(path.slice(logDirectory.length + 1), bytes).entries;
  });
}
