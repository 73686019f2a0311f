import { DiskError, isShortage } from "../../base/disk.ts";

/**
 * Resolves when all parts of a sync have. A failure that is final is thrown at once; one for want of room
 * only when no other part can fail any more: it would hide that what was written is lost (R9).
 */
export async function allSynced(parts: readonly Promise<unknown>[]): Promise<void> {
  const shortages: DiskError[] = [];
  const noteShortage = (error: unknown): void => {
    if (!(error instanceof DiskError && isShortage(error))) throw error;
    shortages.push(error);
  };
  await Promise.all(parts.map((part) => part.catch(noteShortage)));
  if (shortages[0] !== undefined) throw shortages[0];
}
