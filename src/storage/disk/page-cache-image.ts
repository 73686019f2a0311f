import { type Disk, DiskError, type DiskFile, type DiskLock, isNotFound } from "../../base/disk.ts";
import { asDirectoryError, DirectoryError } from "../format/directory-error.ts";
import type { NameStep } from "./name-tree.ts";
import type { VolatileRoot } from "./volatile-root.ts";

/**
 * Name of the file in which a killed process saves a directory's emulated page cache (decision
 * 0013).
 */
export const PAGE_CACHE_FILE = ".page-cache";

/**
 * Matches an image that is being restored. The suffix counts the completed steps, and is updated by
 * an atomic rename.
 */
const PARTLY_RESTORED = /^\.page-cache-(\d+)$/;

/**
 * One layer of a file in the image: truncate to `cutTo`, write the extents, then extend to
 * `length`.
 */
interface LayerHeader {
  readonly cutTo: number;
  readonly length: number;
  readonly extents: readonly { readonly position: number; readonly lengthBytes: number }[];
}

/** The JSON header of an image. Paths are relative to the log directory. */
interface ImageHeader {
  readonly steps: readonly NameStep[];
  readonly files: readonly { readonly path: string; readonly layers: readonly LayerHeader[] }[];
}

/**
 * Serializes a directory's unsynced changes as the contents of a PAGE_CACHE_FILE. Returns no
 * buffers if nothing is dirty. Call it only immediately before the process dies, because it marks
 * the pending directory changes as settled.
 */
export function pageCacheImage(root: VolatileRoot): readonly Buffer[] {
  // After a disk failure the dirty data is lost and the directory is offline (rule
  // `fsync-failure-is-final`).
  if (root.hasFailed) return [];
  const { tree } = root;
  const below = (path: string): string => path.slice(tree.rootPath.length + 1);
  const steps = [...tree.journal].map((change) => {
    const step = tree.stepFor(change);
    tree.settle(change);
    return stepWith(step, below);
  });
  const dirty = [...root.cachedFiles()].filter(({ layers }) => layers.isDirty);
  if (steps.length + dirty.length === 0) return [];
  const bytes: Buffer[] = [];
  const files = dirty.map(({ path, layers }) => ({
    path: below(path),
    layers: layers.layers.map(({ cutTo, length, dirty: written }) => {
      const extents = [...written.extents()].map((extent) => {
        bytes.push(extent.bytes);
        return { position: extent.position, lengthBytes: extent.bytes.length };
      });
      return { cutTo, length, extents };
    }),
  }));
  const header = Buffer.from(`${JSON.stringify({ steps, files } satisfies ImageHeader)}\n`);
  return [header, ...bytes];
}

/**
 * Applies the page cache image saved by a killed process to the directory's files, whether or not
 * this process emulates a page cache itself. It can be interrupted at any point, and resumes at the
 * next start. Returns whether there was an image. Throws DirectoryError.
 */
export async function restorePageCache(disk: Disk, directory: string): Promise<boolean> {
  // Lock before looking for the image: a dying process holds the lock until its image is complete.
  const lock = await maybeLock(disk, directory);
  if (lock === null) return false;
  try {
    const image = await imageIn(disk, directory);
    if (image !== null) await restore(disk, directory, image);
    return image !== null;
  } catch (error) {
    // A SyntaxError means a truncated or zeroed header, which is possible because the image is not
    // fsynced.
    if (!(error instanceof DiskError || error instanceof SyntaxError)) throw error;
    throw new DirectoryError(
      "PAGE_CACHE",
      `Failed to restore the emulated page cache of a killed process (${error.message}). Fix the cause ` +
        `and restart, or remove ${directory}/${PAGE_CACHE_FILE}* to discard the unsynced writes, as ` +
        "in a power loss.",
      { cause: error },
    );
  } finally {
    await lock.release();
  }
}

/**
 * Locks the directory. Returns null if that fails for a reason other than contention and there is
 * no image to restore.
 */
async function maybeLock(disk: Disk, directory: string): Promise<DiskLock | null> {
  try {
    return await disk.lock(directory);
  } catch (error) {
    const directoryError = asDirectoryError(directory, error);
    const isLocked = directoryError instanceof DirectoryError && directoryError.code === "LOCKED";
    if (isLocked || (await imageIn(disk, directory)) !== null) throw directoryError;
    // The error is reported later, when the logs in this directory are opened.
    return null;
  }
}

async function imageIn(disk: Disk, directory: string): Promise<string | null> {
  try {
    const names = await disk.list(directory);
    return names.find((name) => name === PAGE_CACHE_FILE || PARTLY_RESTORED.test(name)) ?? null;
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    return null;
  }
}

async function restore(disk: Disk, directory: string, name: string): Promise<void> {
  const inDirectory = (path: string): string => `${directory}/${path}`;
  let image = inDirectory(name);
  const file = await disk.open(image);
  try {
    const { header, bytesAt } = await readHeader(file);
    const doneCount = Number(PARTLY_RESTORED.exec(name)?.[1] ?? 0);
    for (const [index, step] of header.steps.entries()) {
      if (index < doneCount) continue;
      await redo(disk, stepWith(step, inDirectory));
      const next = inDirectory(`${PAGE_CACHE_FILE}-${index + 1}`);
      await disk.rename(image, next);
      image = next;
    }
    let at = bytesAt;
    for (const { path, layers } of header.files) {
      const target = await disk.open(inDirectory(path));
      try {
        for (const layer of layers) at = await writeLayer(file, at, target, layer);
      } finally {
        await target.close();
      }
    }
  } finally {
    await file.close();
  }
  await disk.remove(image);
}

/**
 * Applies a step idempotently. An interrupted restore may already have applied it, in which case
 * its source is gone or its target exists.
 */
async function redo(disk: Disk, step: NameStep): Promise<void> {
  try {
    switch (step.kind) {
      case "create-file":
        await (await disk.open(step.path, { create: true })).close();
        return;
      case "create-directory":
        await disk.mkdir(step.path);
        return;
      case "rename":
        await disk.rename(step.from, step.to);
        return;
      case "remove":
        await disk.remove(step.path);
        return;
    }
  } catch (error) {
    const removesSource = step.kind === "rename" || step.kind === "remove";
    if (!removesSource || !isNotFound(error)) throw error;
  }
}

async function writeLayer(
  image: DiskFile,
  from: number,
  target: DiskFile,
  { cutTo, length, extents }: LayerHeader,
): Promise<number> {
  let at = from;
  await target.truncate(cutTo);
  for (const { position, lengthBytes } of extents) {
    const bytes = Buffer.allocUnsafe(lengthBytes);
    if ((await image.read(bytes, at)) < lengthBytes) {
      throw new DiskError("EIO", image.path, "read");
    }
    await target.writev([bytes], position);
    at += lengthBytes;
  }
  if ((await target.size()) < length) await target.truncate(length);
  return at;
}

async function readHeader(
  file: DiskFile,
): Promise<{ readonly header: ImageHeader; readonly bytesAt: number }> {
  let bytes = Buffer.alloc(0);
  for (;;) {
    const end = bytes.indexOf("\n");
    if (end >= 0) {
      const header = JSON.parse(bytes.toString("utf8", 0, end)) as ImageHeader;
      return { header, bytesAt: end + 1 };
    }
    const more = Buffer.allocUnsafe(Math.max(65_536, bytes.length));
    const readBytes = await file.read(more, bytes.length);
    if (readBytes === 0) throw new DiskError("EIO", file.path, "read");
    bytes = Buffer.concat([bytes, more.subarray(0, readBytes)]);
  }
}

function stepWith(step: NameStep, path: (path: string) => string): NameStep {
  return step.kind === "rename"
    ? { ...step, from: path(step.from), to: path(step.to) }
    : { ...step, path: path(step.path) };
}
