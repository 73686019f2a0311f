import { assert, must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import {
  type Disk,
  DiskError,
  type DiskFile,
  type DiskSpace,
  isNotFound,
  isResourceExhausted,
  type OpenOptions,
} from "../../base/disk.ts";
import { Mailbox } from "../../base/mailbox.ts";
import type { Random } from "../../base/random.ts";
import {
  directoriesOf,
  entriesOf,
  type NameChange,
  type NameStep,
  NameTree,
  newNode,
  type TreeNode,
  UNLINKED_PREFIX,
} from "./name-tree.ts";
import { type FileLayers, visibleBaseLength } from "./file-layers.ts";
import { PageCacheFile } from "./page-cache-file.ts";
import { PAGE_CACHE_PREFIX, type SavedPageCache } from "./page-cache-records.ts";
import { reloadNames } from "./page-cache-reload.ts";
import type { SyncFiles } from "./sync-files.ts";
import { CachedFile, type FlushOrder } from "./volatile-file.ts";

export interface VolatileRootDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly owner: {
    dirtyBytes(): number;
    onDirtyBytes(change: number): void;
    /** Reports that file data or a directory entry has become dirty. */
    onDirty(): void;
    /** Whether a write of this size may bypass `admit`. */
    hasSpareCapacity(bytes: number): boolean;
    /** Runs `write` once the cache has capacity for more dirty data. */
    admit(write: () => void): Promise<void>;
  };
}

type Node = TreeNode<CachedFile>;

/**
 * Assumed number of nodes that share the device. Each of them may hold as much unwritten data as
 * this one.
 */
const NODES_PER_DEVICE = 4;
/** Disk space reserved for directory entries and for concurrent writes by other processes. */
const RESERVED_BYTES = 2 * 1024 * 1024;
/**
 * Free space that `statfs` hides, so that a full disk counts as recovered only when more than one
 * batch fits.
 */
const SLACK_BYTES = 2 * 1024 * 1024;
/** Interval between free space checks while there appears to be enough. */
const SPACE_CHECK_INTERVAL_MS = 1_000;

/** The cached directory entries and files of one log directory in a VolatileDisk. */
export class VolatileRoot {
  readonly path: string;
  readonly tree: NameTree<CachedFile>;
  readonly #dependencies: VolatileRootDependencies;
  /**
   * Serializes operations that use paths on the inner disk, because every commit can change those
   * paths.
   */
  readonly #innerNames = new Mailbox();
  /** Directories on the inner disk whose entries have changed since their last fsync. */
  readonly #unsynced = new Set<Node>();
  readonly #loads = new Map<Node, Promise<void>>();
  /** The files that are open or dirty, in insertion order. */
  readonly #files = new Map<CachedFile, Node>();
  /** The copy of the unsynced changes that survives a crash, or null if they are only in memory. */
  #pageCacheFile: PageCacheFile | null = null;
  #dirtyBytes = 0;
  #failure: DiskError | null = null;
  #isFull = false;
  /**
   * The write allowance from the last free space check. Once `bytes` is used up, writes wait for a
   * new check. After `untilMs`, a write starts one in the background.
   */
  readonly #allowance = { bytes: Infinity, untilMs: -Infinity };

  constructor(dependencies: VolatileRootDependencies, path: string) {
    this.path = path;
    this.tree = new NameTree(path, (change) => this.#pageCacheFile?.recordChange(change));
    this.#dependencies = dependencies;
  }

  get hasFailed(): boolean {
    if (this.#failure !== null) return true;
    for (const file of this.#files.keys()) if (file.hasFailed) return true;
    return false;
  }

  /** Whether the last writeback ran out of disk space or file descriptors. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** Returns the time of the oldest unsynced change, or Infinity if there is none. */
  dirtySinceMs(): number {
    let sinceMs = this.tree.journal[0]?.atMs ?? Infinity;
    for (const file of this.#files.keys()) {
      if (!file.hasFailed) sinceMs = Math.min(sinceMs, file.dirtySinceMs ?? Infinity);
    }
    return this.#failure === null ? sinceMs : Infinity;
  }

  /**
   * Makes the unsynced changes of a previous process dirty again. Call it before any other
   * operation, and follow it with `persistTo`.
   */
  async reload(saved: SavedPageCache): Promise<void> {
    assert(this.tree.root.entries === null, "A log directory was used before it was locked");
    try {
      await this.#reload(saved);
    } catch (error) {
      // Never write back part of the saved state: the next process reloads all of it.
      if (error instanceof DiskError) this.#failure = error;
      throw error;
    }
  }

  async #reload(saved: SavedPageCache): Promise<void> {
    const { disk } = this.#dependencies;
    const load = (directory: Node): Promise<void> => this.#load(directory, this.path, "list");
    const nodes = await reloadNames({ disk, tree: this.tree, load, nowMs: this.#nowMs() }, saved);
    for (const [id, edits] of saved.edits) {
      const node = nodes.get(id);
      if (node?.isLinked !== true || edits.length === 0) continue;
      const file = await this.#acquire(node, this.path);
      // Some edits may already be on the inner disk. Repeating them in order has the same result.
      for (const { edit, payload } of edits) {
        if (edit.kind === "write") file.write([payload], edit.position, this.#nowMs());
        else file.truncate(edit.length, this.#nowMs());
      }
      file.openCount -= 1;
    }
  }

  /** Records all unsynced changes in a page cache file from now on. The caller holds the lock. */
  persistTo(files: SyncFiles): void {
    this.#pageCacheFile = new PageCacheFile(files, {
      tree: this.tree,
      dirtyBytes: () => this.#dirtyBytes,
      files: () =>
        [...this.#files].flatMap(([{ layers }, node]) => (node.isLinked ? { node, layers } : [])),
    });
    this.#dependencies.owner.onDirty();
  }

  /** Compacts the page cache file now. Tests use this to reach compaction with little data. */
  compactPageCacheFile(): void {
    this.#pageCacheFile?.compact();
  }

  async open(path: string, names: string[], options: OpenOptions): Promise<DiskFile> {
    const parent = await this.#directory(path, names.slice(0, -1), "open");
    const name = names.at(-1);
    if (name === undefined) throw new DiskError("EISDIR", path, "open");
    let node = entriesOf(parent).get(name);
    if (node === undefined) {
      if (options.create !== true || !parent.isLinked) throw new DiskError("ENOENT", path, "open");
      node = this.tree.link(newNode("file"), { directory: parent, name }, this.#nowMs());
      this.#dependencies.owner.onDirty();
    }
    if (node.kind === "directory") throw new DiskError("EISDIR", path, "open");
    let file: CachedFile;
    try {
      file = await this.#acquire(node, path);
    } catch (error) {
      // A rename replaced the file meanwhile. That is atomic, so the name was never missing.
      const isReplaced = !node.isLinked && entriesOf(parent).has(name);
      if (isNotFound(error) && isReplaced) return await this.open(path, names, options);
      throw error;
    }
    const handle = this.#handle(node, file, path);
    if (options.truncate === true && file.layers.length > 0) await truncateOrClose(handle);
    return handle;
  }

  async rename(path: string, from: string[], to: string[]): Promise<void> {
    const source = await this.#slot(path, from, "rename");
    const target = await this.#slot(path, to, "rename");
    const node = entriesOf(source.directory).get(source.name);
    if (node === undefined || !target.directory.isLinked)
      throw new DiskError("ENOENT", path, "rename");
    const replaced = entriesOf(target.directory).get(target.name);
    if (replaced?.kind === "directory" && (replaced.entries?.size ?? 1) > 0) {
      throw new DiskError("ENOTEMPTY", path, "rename");
    }
    const gone = this.tree.move(source, target, this.#nowMs());
    if (gone !== null) this.#forget(gone);
    this.#dependencies.owner.onDirty();
  }

  async remove(path: string, names: string[]): Promise<void> {
    const slot = await this.#slot(path, names, "remove");
    if (!entriesOf(slot.directory).has(slot.name)) throw new DiskError("ENOENT", path, "remove");
    for (const node of this.tree.unlink(slot, this.#nowMs())) this.#forget(node);
    this.#dependencies.owner.onDirty();
  }

  async mkdir(path: string, names: string[]): Promise<void> {
    let directory = await this.#directory(path, [], "mkdir");
    for (const name of names) {
      const existing = entriesOf(directory).get(name);
      if (!directory.isLinked) throw new DiskError("ENOENT", path, "mkdir");
      if (existing === undefined) {
        directory = this.tree.link(newNode("directory"), { directory, name }, this.#nowMs());
        this.#dependencies.owner.onDirty();
      } else {
        await this.#load(existing, path, "mkdir");
        directory = existing;
      }
    }
  }

  async list(path: string, names: string[]): Promise<readonly string[]> {
    const directory = await this.#directory(path, names, "list");
    return [...entriesOf(directory).keys()].sort();
  }

  async syncDir(path: string, names: string[]): Promise<void> {
    const directory = await this.#directory(path, names, "syncDir");
    const changes = this.tree.changesFor(directory);
    await this.#innerNames.run(() => this.#commit(changes, directory));
  }

  /** Returns the disk space that is still writable after reserving space for all cached data. */
  async statfs(): Promise<DiskSpace> {
    const { totalBytes, usableBytes } = await this.#freeSpace();
    return { totalBytes, usableBytes: Math.max(0, usableBytes - SLACK_BYTES) };
  }

  /** Writes back the changes whose dirty time satisfies `isOld`. Returns whether there were any. */
  async maybeWriteBack(isOld: (sinceMs: number) => boolean): Promise<boolean> {
    const files = [...this.#files.keys()].filter(
      ({ hasFailed, dirtySinceMs }) => !hasFailed && dirtySinceMs !== null && isOld(dirtySinceMs),
    );
    const changes = this.tree.journal.filter(({ atMs }) => isOld(atMs));
    this.#isFull = false;
    if (this.#failure !== null || files.length + changes.length === 0) return false;
    try {
      if (changes.length > 0) await this.#innerNames.run(() => this.#commit(changes, null));
      const order: FlushOrder = { kind: "writeback", random: this.#dependencies.random };
      for (const file of files) await this.#flush(file, order);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      // Any other error is recorded on the file or directory, and its next fsync reports it (rule
      // `fsync-failure-is-final`).
      this.#isFull = isResourceExhausted(error);
    }
    if (this.#isFull) await this.#commitRemovals();
    return true;
  }

  async flushAll(): Promise<void> {
    await this.#innerNames.run(() => this.#commit([...this.tree.journal], null));
    for (const file of [...this.#files.keys()]) await this.#flush(file, { kind: "sync" });
    if (this.dirtySinceMs() === Infinity) this.#pageCacheFile?.remove();
  }

  /**
   * Yields the possibly dirty files that exist on the inner disk. Used to simulate a power loss.
   */
  *cachedFiles(): IterableIterator<{ readonly path: string; readonly layers: FileLayers }> {
    for (const [{ layers }, node] of this.#files) {
      const path = this.tree.findPath(node);
      if (path !== null) yield { path, layers };
    }
  }

  #nowMs(): number {
    return this.#dependencies.clock.nowMs();
  }

  async #flush(file: CachedFile, order: FlushOrder): Promise<void> {
    // The file was closed and dropped while other files were being flushed.
    if (!this.#files.has(file)) return;
    await file.flush(order);
    if (file.openCount === 0 && !file.layers.isDirty) await this.#drop(file);
  }

  /**
   * Checks that the disk has space for a write, as a kernel does. Otherwise the error would surface
   * only at the fsync, which is fatal for the directory (rule `fsync-failure-is-final`).
   *
   * Returns null if the write can proceed immediately, or else a promise that may reject with
   * DiskError ENOSPC.
   */
  #admitBytes(path: string, bytes: number): Promise<void> | null {
    if (this.#takeAllowance(bytes)) return null;
    return this.#refreshAllowance().then((usableBytes) => {
      if (usableBytes < bytes) throw new DiskError("ENOSPC", path, "write");
    });
  }

  /** Counts a write against the allowance. Returns false if the free space must be checked first. */
  #takeAllowance(bytes: number): boolean {
    if (this.#allowance.untilMs < this.#nowMs()) void this.#refreshAllowance();
    // With a page cache file, the bytes are on the disk twice until that file is compacted.
    this.#allowance.bytes -= this.#pageCacheFile === null ? bytes : 2 * bytes;
    return this.#allowance.bytes >= 0;
  }

  async #refreshAllowance(): Promise<number> {
    this.#allowance.untilMs = this.#nowMs() + SPACE_CHECK_INTERVAL_MS;
    try {
      const { totalBytes, usableBytes } = await this.#freeSpace();
      // Some file systems, notably FUSE ones, do not report their size.
      const bytes = totalBytes === 0 ? Infinity : usableBytes;
      this.#allowance.bytes = bytes / NODES_PER_DEVICE;
      return bytes;
    } catch (error) {
      // Ignore the error: the writes themselves will report a broken disk.
      if (!(error instanceof DiskError)) throw error;
      return Infinity;
    }
  }

  async #freeSpace(): Promise<DiskSpace> {
    const { disk, owner } = this.#dependencies;
    const { totalBytes, usableBytes } = await disk.statfs(this.path);
    return {
      totalBytes,
      usableBytes: usableBytes - NODES_PER_DEVICE * owner.dirtyBytes() - RESERVED_BYTES,
    };
  }

  // --- Directory entries ---

  async #slot(path: string, names: string[], operation: string) {
    const name = names.at(-1);
    if (name === undefined) throw new DiskError("EBUSY", path, operation);
    return { directory: await this.#directory(path, names.slice(0, -1), operation), name };
  }

  /** Resolves the path to a directory node and loads its entries. */
  async #directory(path: string, names: readonly string[], operation: string): Promise<Node> {
    let node: Node = this.tree.root;
    await this.#load(node, path, operation);
    for (const name of names) {
      const child = entriesOf(node).get(name);
      if (child === undefined) throw new DiskError("ENOENT", path, operation);
      await this.#load(child, path, operation);
      node = child;
    }
    return node;
  }

  /** Loads a directory's entries from the inner disk on first use. */
  async #load(node: Node, path: string, operation: string): Promise<void> {
    if (node.kind === "file") throw new DiskError("ENOTDIR", path, operation);
    if (node.entries !== null) return;
    let load = this.#loads.get(node);
    if (load === undefined) {
      load = this.#innerNames.run(() => this.#readEntries(node, path, operation));
      this.#loads.set(node, load);
    }
    try {
      await load;
    } finally {
      this.#loads.delete(node);
    }
  }

  async #readEntries(node: Node, virtualPath: string, operation: string): Promise<void> {
    const { disk } = this.#dependencies;
    const path = this.#innerPath(node, virtualPath, operation);
    const entries = new Map<string, Node>();
    for (const name of await disk.list(path)) {
      if (node === this.tree.root && name.startsWith(PAGE_CACHE_PREFIX)) continue;
      if (node === this.tree.root && name.startsWith(UNLINKED_PREFIX)) {
        // Unless it was reloaded, this is data that lost its directory entry in a power loss.
        if (!this.tree.isClaimed(name)) await disk.remove(`${path}/${name}`);
        continue;
      }
      const location = { directory: node, name };
      entries.set(name, {
        kind: "unknown",
        location,
        entries: null,
        isLinked: true,
        payload: null,
      });
    }
    node.kind = "directory";
    node.entries = entries;
  }

  /**
   * Applies directory changes to the inner disk in order, and then fsyncs the affected directories.
   */
  async #commit(changes: readonly NameChange<CachedFile>[], synced: Node | null): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    try {
      if (synced !== null) this.#unsynced.add(synced);
      for (const change of changes) {
        // Another commit may already have applied this change.
        if (!this.tree.journal.includes(change)) continue;
        for (const directory of directoriesOf(change)) {
          await this.#ensureOnInnerDisk(directory);
          this.#unsynced.add(directory);
        }
        await this.#commitOne(change);
      }
      for (const directory of this.#unsynced) {
        const path = this.tree.findPath(directory);
        if (path !== null) await this.#dependencies.disk.syncDir(path);
        this.#unsynced.delete(directory);
      }
    } catch (error) {
      // Recoverable: the remaining changes stay in the journal and are retried later.
      if (!(error instanceof DiskError) || isResourceExhausted(error)) throw error;
      // Report any other error of the inner disk as a failed fsync.
      this.#failure = new DiskError(error.code, error.path, "syncDir", { cause: error });
      throw this.#failure;
    }
  }

  async #commitOne(change: NameChange<CachedFile>): Promise<void> {
    const step = this.tree.stepFor(change);
    this.#pageCacheFile?.recordCommitting(change, step);
    await runStep(this.#dependencies.disk, step);
    this.#pageCacheFile?.recordCommitted(change);
    this.tree.settle(change);
  }

  /**
   * Commits the directories that have pending removals, each on its own. Otherwise an earlier change
   * elsewhere that needs disk space would hold back the very removals that free it.
   */
  async #commitRemovals(): Promise<void> {
    const removals = this.tree.journal.filter(({ kind }) => kind === "unlink");
    for (const directory of new Set(removals.flatMap(directoriesOf))) {
      try {
        await this.#innerNames.run(() => this.#commit(this.tree.changesFor(directory), null));
      } catch (error) {
        // The next writeback retries, or the next fsync reports the error.
        if (!(error instanceof DiskError)) throw error;
      }
    }
  }

  async #ensureOnInnerDisk(node: Node): Promise<void> {
    if (node.location !== null) return;
    // Replace the previous process's file first: its last commit may mention the same name.
    this.#pageCacheFile?.open();
    const location = this.tree.temporaryLocation();
    const path = must(
      this.tree.locationPath(location),
      "Root directory has no path on the inner disk",
    );
    if (node.kind === "directory") await this.#dependencies.disk.mkdir(path);
    else await (await this.#dependencies.disk.open(path, { create: true })).close();
    this.#pageCacheFile?.recordLocation(node, location);
    node.location = location;
  }

  // --- Files ---

  /** Returns the node's cached file and increments its open count. */
  async #acquire(node: Node, path: string): Promise<CachedFile> {
    let inner: DiskFile | null = null;
    let baseLength = 0;
    if (node.payload === null && node.location !== null) {
      inner = await this.#innerNames.run(() =>
        this.#dependencies.disk.open(this.#innerPath(node, path, "open")),
      );
      baseLength = await inner.size();
    }
    if (!node.isLinked) {
      await inner?.close();
      throw new DiskError("ENOENT", path, "open");
    }
    node.kind = "file";
    const existing = node.payload;
    const file = existing ?? this.#addFile(node, inner, baseLength);
    file.openCount += 1;
    // A concurrent open may already have cached the file.
    if (existing !== null) await inner?.close();
    return file;
  }

  #addFile(node: Node, inner: DiskFile | null, baseLength: number): CachedFile {
    const file = new CachedFile(
      {
        openInner: () => this.#innerNames.run(() => this.#openInner(node)),
        isUnlinked: () => !node.isLinked,
        onDirtyBytes: (change) => this.#onDirtyBytes(change),
        onFlushing: () => this.#pageCacheFile?.recordFlushing(node),
        onFlushed: (layer) => this.#pageCacheFile?.recordFlushed(node, layer.number),
      },
      inner,
      baseLength,
    );
    node.payload = file;
    this.#files.set(file, node);
    return file;
  }

  #onDirtyBytes(change: number): void {
    this.#dirtyBytes += change;
    if (change < 0) this.#pageCacheFile?.maybeCompact();
    this.#dependencies.owner.onDirtyBytes(change);
  }

  async #openInner(node: Node): Promise<DiskFile> {
    await this.#ensureOnInnerDisk(node);
    return this.#dependencies.disk.open(this.tree.pathOf(node));
  }

  #innerPath(node: Node, path: string, operation: string): string {
    const innerPath = this.tree.findPath(node);
    // The node's removal was committed while this operation was queued.
    if (innerPath === null) throw new DiskError("ENOENT", path, operation);
    return innerPath;
  }

  #write(node: Node, file: CachedFile, buffers: readonly Uint8Array[], position: number): void {
    if (node.isLinked) {
      this.#pageCacheFile?.recordWrite(node, file.layers.openNumber, position, buffers);
    }
    file.write(buffers, position, this.#nowMs());
    this.#dependencies.owner.onDirty();
  }

  #truncate(node: Node, file: CachedFile, length: number): void {
    if (node.isLinked) this.#pageCacheFile?.recordTruncate(node, file.layers.openNumber, length);
    file.truncate(length, this.#nowMs());
    this.#dependencies.owner.onDirty();
  }

  #handle(node: Node, file: CachedFile, path: string): DiskFile {
    let isClosed = false;
    const use = (operation: string): CachedFile => {
      if (isClosed) throw new DiskError("EBADF", path, operation);
      return file;
    };
    const { owner } = this.#dependencies;
    return {
      path,
      read: async (target, position) => use("read").read(target, position),
      writev: async (buffers, position) => {
        use("write");
        const bytes = buffers.reduce((sum, { length }) => sum + length, 0);
        const admitted = this.#admitBytes(path, bytes);
        if (admitted !== null) await admitted;
        await owner.admit(() => this.#write(node, use("write"), buffers, position));
      },
      tryWritev: (buffers, position) => {
        const bytes = buffers.reduce((sum, { length }) => sum + length, 0);
        if (isClosed || !owner.hasSpareCapacity(bytes) || !this.#takeAllowance(bytes)) return false;
        this.#write(node, file, buffers, position);
        return true;
      },
      datasync: async () => use("datasync").flush({ kind: "sync" }),
      truncate: async (length) => {
        this.#truncate(node, use("truncate"), length);
        await Promise.resolve();
      },
      size: async () => await Promise.resolve(use("size").layers.length),
      hasUnsyncedTruncation: () =>
        this.#pageCacheFile === null
          ? undefined
          : visibleBaseLength(file.layers.snapshot()) < file.layers.baseLength,
      close: async () => {
        if (isClosed) return;
        isClosed = true;
        file.openCount -= 1;
        if (file.openCount > 0) return;
        if (!node.isLinked) file.discard();
        if (!file.layers.isDirty) await this.#drop(file);
      },
    };
  }

  /** Releases the cached state of a node that has been unlinked. */
  #forget(node: Node): void {
    const file = node.payload;
    if (file === null) return;
    file.stopCounting();
    if (file.openCount === 0) {
      file.discard();
      void this.#drop(file);
    }
  }

  /** Evicts and closes a file that is neither open nor dirty. */
  async #drop(file: CachedFile): Promise<void> {
    const node = this.#files.get(file);
    if (node === undefined) return;
    this.#files.delete(file);
    node.payload = null;
    await file.close();
  }
}

async function truncateOrClose(file: DiskFile): Promise<void> {
  try {
    await file.truncate(0);
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function runStep(disk: Disk, step: NameStep): Promise<void> {
  switch (step.kind) {
    case "create-file":
      await (await disk.open(step.path, { create: true })).close();
      return;
    case "create-directory":
      return disk.mkdir(step.path);
    case "rename":
      return disk.rename(step.from, step.to);
    case "remove":
      return disk.remove(step.path);
  }
}
