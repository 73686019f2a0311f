/**
 * Detects files that were replaced or edited while a crashed node was down. The saved page cache
 * finds files by path, so a reload would apply one file's unsynced changes to another.
 */
import { DirectoryError } from "../format/directory-error.ts";
import {
  PAGE_CACHE_PREFIX,
  ROOT_ID,
  type SavedChange,
  type SavedPageCache,
  type SavedSlot,
} from "./page-cache-records.ts";
import type { FileIdentity, SyncFiles } from "./sync-files.ts";

const MAX_LISTED_PATHS = 10;

/**
 * Throws DirectoryError if an unsynced change applies to a file or directory that is not as the
 * crashed process left it. A missing one is no conflict: the reload drops its changes.
 */
export function ensureUnchanged(files: SyncFiles, directory: string, saved: SavedPageCache): void {
  const pathOfSlot = (slot: SavedSlot | undefined): string | null => {
    if (slot === undefined) return null;
    const parent =
      slot.directory === ROOT_ID ? directory : pathOfSlot(saved.locations.get(slot.directory));
    return parent === null ? null : `${parent}/${slot.name}`;
  };
  const { nodes, newSlots } = targetsOf(saved);
  const conflicts = new Set<string>();
  for (const path of newSlots.map(pathOfSlot)) {
    if (path !== null && files.identify(path) !== null) conflicts.add(path);
  }
  // In a copy of the whole log directory, every file has a new identity.
  const rootId = saved.identities.get(ROOT_ID)?.id;
  const isOriginal = rootId === files.identify(directory)?.id;
  for (const node of isOriginal ? nodes : []) {
    const path = pathOfSlot(saved.locations.get(node));
    if (path !== null && differs(saved.identities.get(node), files.identify(path)))
      conflicts.add(path);
  }
  if (conflicts.size > 0) throw conflictError(directory, [...conflicts].sort());
}

/** Returns the nodes that the unsynced changes apply to, and the names that they expect to be free. */
function targetsOf(saved: SavedPageCache): { nodes: Set<number>; newSlots: SavedSlot[] } {
  const changes = [...saved.changes.values()];
  const edited = [...saved.edits].flatMap(([node, edits]) => (edits.length > 0 ? node : []));
  const nodes = new Set([...edited, ...changes.flatMap(nodesOf)]);
  const taken = new Set([...saved.locations.values()].map(keyOf));
  // The change that the crash interrupted may have taken effect.
  const inDoubt = changes.find(({ id }) => id === saved.inDoubt?.change);
  if (inDoubt !== undefined && inDoubt.kind !== "unlink") taken.add(keyOf(inDoubt.to));
  if (inDoubt?.kind === "move" && inDoubt.replaced !== null) nodes.delete(inDoubt.replaced);
  const slots = changes.flatMap((change) => (change.kind === "unlink" ? [] : change.to));
  return { nodes, newSlots: slots.filter((slot) => !taken.has(keyOf(slot))) };
}

function nodesOf(change: SavedChange): number[] {
  switch (change.kind) {
    case "link":
      return [change.node, change.to.directory];
    case "unlink":
      return [change.node, change.from.directory];
    case "move": {
      const { node, from, to, replaced } = change;
      return [node, from.directory, to.directory, ...(replaced === null ? [] : [replaced])];
    }
  }
}

function keyOf({ directory, name }: SavedSlot): string {
  return `${directory}/${name}`;
}

/** Compares the parts of an identity that were known before the crash. */
function differs(saved: FileIdentity | undefined, found: FileIdentity | null): boolean {
  if (saved === undefined || found === null) return false;
  return (["id", "version"] as const).some(
    (key) => saved[key] !== null && saved[key] !== found[key],
  );
}

function conflictError(directory: string, paths: readonly string[]): DirectoryError {
  const omitted = paths.length - MAX_LISTED_PATHS;
  const list =
    paths.slice(0, MAX_LISTED_PATHS).join(", ") + (omitted > 0 ? ` and ${omitted} more` : "");
  return new DirectoryError(
    "PAGE_CACHE",
    `The emulated page cache in ${directory} holds unsynced changes to files that were replaced ` +
      `or edited after the crash (${list}). Move their partition directories out of the log ` +
      "directory, start the broker without clients, stop it cleanly, and move them back. Or remove " +
      `${directory}/${PAGE_CACHE_PREFIX}* to discard all unsynced writes, as in a power loss.`,
  );
}
