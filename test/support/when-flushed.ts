import type { Log } from "../../src/storage/log/log.ts";

/**
 * Waits until the flush policy has made the log's pending appends durable, as a replica does.
 * `Log.flush` would bypass the journal. Replaces the log's listener, and rejects with DiskError.
 */
export function whenFlushed(log: Log): Promise<void> {
  return new Promise((resolve, reject) => {
    const onAdvance = (): void => {
      if (log.flushedEndOffset >= log.logEndOffset) resolve();
    };
    log.setListener({ onAdvance, onFailure: reject });
    onAdvance();
  });
}
