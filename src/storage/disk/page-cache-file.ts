import { DiskError, isOutOfSpace } from "../../base/disk.ts";
import { DirectoryError } from "../format/directory-error.ts";
import type { FileLayers } from "./file-layers.ts";
import type { Location, NameChange, NameStep, NameTree, TreeNode } from "./name-tree.ts";
import { ensureUnchanged } from "./page-cache-conflicts.ts";
import {
  byteLengthOf,
  encodeRecord,
  PAGE_CACHE_PREFIX,
  type PageCacheRecord,
  ROOT_ID,
  type SavedChange,
  SavedPageCache,
  type SavedSlot,
} from "./page-cache-records.ts";
import type { FileIdentity, SyncFile, SyncFiles } from "./sync-files.ts";

/** Matches a complete page cache file. Only the one with the highest generation is current. */
const GENERATION = /^\.page-cache-(\d+)$/;
const NEW_FILE = `${PAGE_CACHE_PREFIX}.new`;
/** A file that only occupies disk space, which is released for records when the disk is full. */
const RESERVE_FILE = `${PAGE_CACHE_PREFIX}.reserve`;
const RESERVE_BYTES = 64 * 1024;
/** The file is compacted once it is this much larger than twice the state that it describes. */
export const COMPACTION_SLACK_BYTES = 4 * 1024 * 1024;

/** The in-memory state that a PageCacheFile mirrors. */
export interface PageCacheState {
  readonly tree: Pick<NameTree<unknown>, "root" | "rootPath" | "journal" | "locationPath">;
  dirtyBytes(): number;
  /** Yields the cached files that still have a name. */
  files(): Iterable<{ readonly node: TreeNode; readonly layers: FileLayers }>;
}

/**
 * A write-ahead log of one log directory's emulated page cache. It is written with write(2) and
 * never fsynced, so it outlives the process just as the kernel's page cache would.
 *
 * Call `record…` before changing the state. If it throws a DiskError, do not make the change.
 * The first record, and every compaction, starts a new generation with a snapshot of the state.
 */
export class PageCacheFile {
  readonly #files: SyncFiles;
  readonly #state: PageCacheState;
  #generation: Generation | null = null;
  /** The commit that is in flight, or the last one if it failed. */
  #committing: { readonly change: NameChange<unknown>; readonly step: NameStep } | null = null;
  /** The files whose flush is in flight or has failed, so that their version is unknown. */
  readonly #flushing = new WeakSet<TreeNode>();
  #hasReserve = false;

  constructor(files: SyncFiles, state: PageCacheState) {
    this.#files = files;
    this.#state = state;
  }

  recordChange(change: NameChange<unknown>): void {
    this.#append((generation) => generation.describe(change));
  }

  /** Records that `step` is about to apply the change to the inner disk. */
  recordCommitting(change: NameChange<unknown>, step: NameStep): void {
    this.#append((generation) => generation.committing(change, step));
    this.#committing = { change, step };
  }

  /**
   * Records that the change is on the inner disk. It never throws: until the record is written, a
   * reload finds the outcome on the inner disk.
   */
  recordCommitted(change: NameChange<unknown>): void {
    this.#committing = null;
    const generation = this.#generation;
    generation?.enqueue({ kind: "committed", change: generation.idOfChange(change) });
    if (change.kind !== "unlink") generation?.enqueueIdentity(change.node, change.to);
    ignoreDiskError(() => generation?.append([]));
  }

  /** Records that the node now exists on the inner disk, under a temporary name. */
  recordLocation(node: TreeNode, location: Location): void {
    this.#append((generation) => ({
      kind: "located",
      node: generation.idOf(node),
      location: generation.slotOf(location),
    }));
  }

  recordWrite(node: TreeNode, layer: number, position: number, data: readonly Uint8Array[]): void {
    // Data must not use up the reserve: removals and fsyncs need it to free a full disk.
    if (!this.#hasReserve) this.#createReserve();
    const generation = this.open();
    const record = { kind: "write", node: generation.idOf(node), layer, position } as const;
    generation.append(encodeRecord(record, data));
  }

  recordTruncate(node: TreeNode, layer: number, length: number): void {
    this.#append((generation) => ({
      kind: "truncate",
      node: generation.idOf(node),
      layer,
      length,
    }));
  }

  /** Records that the file is about to change on the inner disk, which a reload must then accept. */
  recordFlushing(node: TreeNode): void {
    this.#flushing.add(node);
    const generation = this.open();
    generation.enqueueIdentity(node);
    this.#usingReserve(() => generation.append([]));
  }

  recordFlushed(node: TreeNode, layer: number): void {
    this.#flushing.delete(node);
    this.#append((generation) => {
      generation.enqueueIdentity(node);
      return { kind: "flushed", node: generation.idOf(node), layer };
    });
  }

  /** Returns the generation to append to. The first call replaces the previous process's file. */
  open(): Generation {
    this.maybeCompact();
    return this.#generation ?? this.#usingReserve(() => this.#startGeneration());
  }

  /** Rewrites the file if most of it is obsolete. */
  maybeCompact(): void {
    if (this.#generation === null) return;
    const { sizeBytes, overheadBytes } = this.#generation;
    const liveBytes = this.#state.dirtyBytes() + overheadBytes;
    if (sizeBytes > 2 * liveBytes + COMPACTION_SLACK_BYTES) this.compact();
  }

  /** Rewrites the file. If that fails, the current file stays in use. */
  compact(): void {
    ignoreDiskError(() => this.#usingReserve(() => this.#startGeneration()));
  }

  /** Removes the page cache files. Call it only when nothing is dirty. */
  remove(): void {
    this.#generation?.file.close();
    this.#generation = null;
    this.#hasReserve = false;
    removePageCache(this.#files, this.#state.tree.rootPath);
  }

  #append(build: (generation: Generation) => PageCacheRecord): void {
    const generation = this.open();
    const buffers = encodeRecord(build(generation));
    this.#usingReserve(() => generation.append(buffers));
  }

  /** Runs `write`. If the disk is full, releases the reserve and tries once more. */
  #usingReserve<T>(write: () => T): T {
    try {
      return write();
    } catch (error) {
      if (!(error instanceof DiskError) || !isOutOfSpace(error)) throw error;
      this.#hasReserve = false;
      this.#files.remove(this.#pathOf(RESERVE_FILE));
      return write();
    }
  }

  #createReserve(): void {
    const file = this.#files.create(this.#pathOf(RESERVE_FILE));
    try {
      file.write([Buffer.alloc(RESERVE_BYTES)], 0);
      this.#hasReserve = true;
    } finally {
      file.close();
    }
  }

  /**
   * Writes a snapshot, and makes it current by renaming it. It gets a new name instead of replacing
   * the old file, because ext4 writes a file to the device when it replaces another.
   */
  #startGeneration(): Generation {
    const { rootPath } = this.#state.tree;
    const older = generationsIn(this.#files, rootPath);
    const generation = new Generation(
      this.#files.create(this.#pathOf(NEW_FILE)),
      rootPath,
      (node, location) => this.#identify(node, location),
    );
    try {
      this.#writeSnapshot(generation);
      this.#files.rename(this.#pathOf(NEW_FILE), generationPath(rootPath, (older.at(-1) ?? 0) + 1));
    } catch (error) {
      generation.file.close();
      this.#files.remove(this.#pathOf(NEW_FILE));
      throw error;
    }
    const previous = this.#generation;
    this.#generation = generation;
    previous?.file.close();
    for (const number of older) this.#files.remove(generationPath(rootPath, number));
    return generation;
  }

  #writeSnapshot(generation: Generation): void {
    generation.enqueue({ kind: "header", bootId: this.#files.bootId() });
    generation.enqueueIdentity(this.#state.tree.root);
    for (const change of this.#state.tree.journal) generation.enqueue(generation.describe(change));
    if (this.#committing !== null) {
      generation.enqueue(generation.committing(this.#committing.change, this.#committing.step));
    }
    for (const { node: file, layers } of this.#state.files()) {
      for (const { number: layer, cutTo, dirty, length } of layers.layers) {
        const node = generation.idOf(file);
        generation.enqueue({ kind: "truncate", node, layer, length: cutTo });
        for (const { position, bytes } of dirty.extents()) {
          generation.enqueue({ kind: "write", node, layer, position }, [bytes]);
        }
        generation.enqueue({ kind: "truncate", node, layer, length });
      }
    }
    generation.append([]);
    generation.overheadBytes = generation.sizeBytes - this.#state.dirtyBytes();
  }

  #identify(node: TreeNode, location: Location): FileIdentity {
    const path = this.#state.tree.locationPath(location);
    const found = path === null ? null : this.#files.identify(path);
    const version = this.#flushing.has(node) ? null : found?.version;
    return { id: found?.id ?? null, version: version ?? null };
  }

  #pathOf(name: string): string {
    return `${this.#state.tree.rootPath}/${name}`;
  }
}

export function hasPageCache(files: SyncFiles, directory: string): boolean {
  try {
    return generationsIn(files, directory).length > 0;
  } catch (error) {
    // A missing or unusable directory is handled when the broker opens it.
    if (error instanceof DiskError) return false;
    throw error;
  }
}

/**
 * Reads the page cache that a previous process left in the directory. Returns null if there is
 * none, or if it no longer applies. Throws DiskError, or DirectoryError if the file is corrupt or
 * the files that it would change have been replaced.
 */
export function readPageCache(files: SyncFiles, directory: string): SavedPageCache | null {
  const newest = generationsIn(files, directory).at(-1);
  // A log directory always has a durable meta.properties. `rm -r *` removes it but not dot files,
  // and must not bring back the partitions that were only in the page cache.
  const isWiped = files.list(directory).every((name) => name.startsWith("."));
  if (newest === undefined || isWiped) return null;
  const path = generationPath(directory, newest);
  try {
    const saved = SavedPageCache.parse(files.read(path), files.bootId());
    if (saved !== null) ensureUnchanged(files, directory, saved);
    return saved;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new DirectoryError(
      "PAGE_CACHE",
      `The emulated page cache in ${path} is corrupt. Remove ${directory}/${PAGE_CACHE_PREFIX}* ` +
        "to discard the unsynced writes, as in a power loss.",
      { cause: error },
    );
  }
}

/** Removes the directory's page cache files. This is a power loss, unless nothing was dirty. */
export function removePageCache(files: SyncFiles, directory: string): void {
  // Oldest first, so that an interruption cannot make an obsolete generation current.
  for (const number of generationsIn(files, directory)) {
    files.remove(generationPath(directory, number));
  }
  for (const name of [NEW_FILE, RESERVE_FILE]) files.remove(`${directory}/${name}`);
}

type Identify = (node: TreeNode, location: Location) => FileIdentity;

/** One page cache file that is open for appending, and the IDs that its records use. */
class Generation {
  readonly file: SyncFile;
  sizeBytes = 0;
  /** The size of the initial snapshot without its file data. */
  overheadBytes = 0;
  readonly #rootPath: string;
  readonly #identify: Identify;
  readonly #ids = new WeakMap<TreeNode | NameChange<unknown>, number>();
  #lastId = ROOT_ID;
  /** Records that must precede the next one. They stay queued until an append succeeds. */
  #queued: Uint8Array[] = [];
  /** Whether a failed append may have left part of a record after `sizeBytes`. */
  #isTorn = false;

  constructor(file: SyncFile, rootPath: string, identify: Identify) {
    this.file = file;
    this.#identify = identify;
    this.#rootPath = rootPath;
  }

  enqueue(record: PageCacheRecord, payload?: readonly Uint8Array[]): void {
    this.#queued.push(...encodeRecord(record, payload));
  }

  /** Queues the identity that the node has now, if it is on the inner disk. */
  enqueueIdentity(node: TreeNode, location = node.location): void {
    if (location === null) return;
    const identity = this.#identify(node, location);
    this.enqueue({ kind: "identified", node: this.idOf(node), identity });
  }

  /** Writes the queued records, followed by `buffers`. */
  append(buffers: readonly Uint8Array[]): void {
    const all = [...this.#queued, ...buffers];
    if (this.#isTorn) this.file.truncate(this.sizeBytes);
    this.#isTorn = true;
    this.file.write(all, this.sizeBytes);
    this.#isTorn = false;
    this.sizeBytes += byteLengthOf(all);
    this.#queued = [];
  }

  /** Returns the node's ID. On first use, queues the records of its location and identity. */
  idOf(node: TreeNode): number {
    if (node.location?.directory === null) return ROOT_ID;
    const known = this.#ids.get(node);
    if (known !== undefined) return known;
    const id = this.#assignId(node);
    if (node.location !== null) {
      this.enqueue({ kind: "located", node: id, location: this.slotOf(node.location) });
      this.enqueueIdentity(node);
    }
    return id;
  }

  idOfChange(change: NameChange<unknown>): number {
    return this.#ids.get(change) ?? this.#assignId(change);
  }

  slotOf({ directory, name }: Location): SavedSlot {
    return { directory: directory === null ? ROOT_ID : this.idOf(directory), name };
  }

  describe(change: NameChange<unknown>): SavedChange {
    const id = this.idOfChange(change);
    const node = this.idOf(change.node);
    switch (change.kind) {
      case "link": {
        const isDirectory = change.node.kind === "directory";
        return { kind: "link", id, node, to: this.slotOf(change.to), isDirectory };
      }
      case "move": {
        const from = this.slotOf(change.from);
        const to = this.slotOf(change.to);
        const replaced = change.replaced === null ? null : this.idOf(change.replaced);
        return { kind: "move", id, node, from, to, replaced };
      }
      case "unlink":
        return { kind: "unlink", id, node, from: this.slotOf(change.from) };
    }
  }

  committing(change: NameChange<unknown>, step: NameStep): PageCacheRecord {
    // Paths are relative, so that the log directory can be moved while the node is down.
    const relative = (path: string): string => path.slice(this.#rootPath.length + 1);
    return {
      kind: "committing",
      change: this.idOfChange(change),
      step:
        step.kind === "rename"
          ? { kind: step.kind, from: relative(step.from), to: relative(step.to) }
          : { kind: step.kind, path: relative(step.path) },
    };
  }

  #assignId(owner: TreeNode | NameChange<unknown>): number {
    this.#lastId += 1;
    this.#ids.set(owner, this.#lastId);
    return this.#lastId;
  }
}

/** Returns the generations of the directory's page cache files in ascending order. */
function generationsIn(files: SyncFiles, directory: string): number[] {
  return files
    .list(directory)
    .flatMap((name) => GENERATION.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);
}

function generationPath(directory: string, generation: number): string {
  return `${directory}/${PAGE_CACHE_PREFIX}-${generation}`;
}

function ignoreDiskError(action: () => unknown): void {
  try {
    action();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
  }
}
