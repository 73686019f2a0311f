import {
  batchNextOffset,
  batchSizeBytes,
  completeBatchesBytes,
  isBatchCrcValid,
} from "../../../protocol/records/batch.ts";
import type { MemoryDisk } from "../../runtime/memory-disk.ts";

/** Where the log in a directory would end if the machine lost power now and nothing unsynced survived. */
export function syncedEndOffset(platter: MemoryDisk, directory: string): number {
  let endOffset = 0;
  for (const [path, bytes] of platter.files()) {
    if (!path.startsWith(`${directory}/`) || !path.endsWith(".log")) continue;
    const end = completeBatchesBytes(bytes);
    for (let position = 0; position < end; position += batchSizeBytes(bytes, position)) {
      if (!isBatchCrcValid(bytes, position)) break;
      endOffset = Math.max(endOffset, batchNextOffset(bytes, position));
    }
  }
  return endOffset;
}
