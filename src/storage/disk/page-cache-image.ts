import { type Disk, DiskError, type DiskFile, type DiskLock, isNotFound } from "../../base/disk.ts";
import { asDirectoryError, DirectoryError } from "../format/directory-error.ts";
import type { NameStep } from "./name-tree.ts";
import type { VolatileRoot } from "./volatile-root.ts";

/** Where a process that is killed leaves the page cache of a directory (decision 0013). */
export const PAGE_CACHE_FILE = ".page-cache";

/** So many steps are done: the name says it, since renaming is atomic. */
const IN_WORK = /^\.page-cache-(\d+)$/;

/** One layer of a file: cut first, then written over, then of this length. */
interface LayerHeader {
  readonly cutTo: number;
  readonly length: number;
  readonly extents: readonly { readonly position: number; readonly lengthBytes: number }[];
}

/** Paths are below the directory. */
interface ImageHeader {
  readonly steps: readonly NameStep[];
  readonly files: readonly { readonly path: string; readonly layers: readonly LayerHeader[] }[];
}

/**
 * All that the directory's page cache holds and its disk does not, as the bytes of a PAGE_CACHE_FILE; none
 * when there is nothing. For a process that dies in this very turn: its names count as settled afterwards.
 */
export function pageCacheImage(root: VolatileRoot): readonly Buffer[] {
  // What a disk has refused is gone, and its directory is offline (R9).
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
 * Brings to the files what a killed process has left of its page cache, whatever the page cache of the next
 * one is. May be killed itself at any moment, and goes on then where it was. Throws DirectoryError.
 */
export async function restorePageCache(disk: Disk, directory: string): Promise<boolean> {
  // Before it is looked for: who is being killed holds the lock until all that it leaves is there.
  const lock = await maybeLock(disk, directory);
  if (lock === null) return false;
  try {
    const image = await imageIn(disk, directory);
    if (image !== null) await restore(disk, directory, image);
    return image !== null;
  } catch (error) {
    // A header that is cut off, or zeros: the image itself was not synced.
    if (!(error instanceof DiskError || error instanceof SyntaxError)) throw error;
    throw new DirectoryError(
      "PAGE_CACHE",
      `the page cache of a killed process cannot be brought to the files (${error.message}): mend that ` +
        `and start again, or remove ${directory}/${PAGE_CACHE_FILE}*, and what was not synced is gone as ` +
        "in a power cut",
      { cause: error },
    );
  } finally {
    await lock.release();
  }
}

/** null: it cannot be locked, and there is nothing to restore. */
async function maybeLock(disk: Disk, directory: string): Promise<DiskLock | null> {
  try {
    return await disk.lock(directory);
  } catch (error) {
    const refusal = asDirectoryError(directory, error);
    const isLocked = refusal instanceof DirectoryError && refusal.code === "LOCKED";
    if (isLocked || (await imageIn(disk, directory)) !== null) throw refusal;
    // What is wrong with it is told by whoever opens the logs in it.
    return null;
  }
}

async function imageIn(disk: Disk, directory: string): Promise<string | null> {
  try {
    const names = await disk.list(directory);
    return names.find((name) => name === PAGE_CACHE_FILE || IN_WORK.test(name)) ?? null;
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
    const doneCount = Number(IN_WORK.exec(name)?.[1] ?? 0);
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
 * The one step that was under way when somebody was killed may have been done already: then what it takes away
 * is gone, and what it makes is there.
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
    const isTaking = step.kind === "rename" || step.kind === "remove";
    if (!isTaking || !isNotFound(error)) throw error;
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
