import { DiskError, isResourceExhausted } from "../../base/disk.ts";

/**
 * Waits for all parts of a flush. A fatal error is thrown at once. A resource shortage (disk full,
 * too many open files) is thrown only after every other part has finished, because it is
 * recoverable and would otherwise hide a failed fsync, which means that written data is lost (rule
 * `fsync-failure-is-final`).
 */
export async function allSynced(parts: readonly Promise<unknown>[]): Promise<void> {
  const shortages: DiskError[] = [];
  const noteShortage = (error: unknown): void => {
    if (!(error instanceof DiskError && isResourceExhausted(error))) throw error;
    shortages.push(error);
  };
  await Promise.all(parts.map((part) => part.catch(noteShortage)));
  if (shortages[0] !== undefined) throw shortages[0];
}
