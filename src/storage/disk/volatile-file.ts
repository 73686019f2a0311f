import { DiskError, type DiskFile, isResourceExhausted } from "../../base/disk.ts";
import { Mailbox } from "../../base/mailbox.ts";
import { shuffled, type Random } from "../../base/random.ts";
import {
  type Extent,
  FileLayers,
  type Layer,
  overlayLayers,
  pagesOf,
  visibleBaseLength,
} from "./file-layers.ts";

/** The callbacks through which a CachedFile reaches the VolatileRoot that owns it. */
export interface CachedFileOwner {
  /** Opens the file on the inner disk, creating it there under a temporary name if necessary. */
  openInner(): Promise<DiskFile>;
  /** Whether the file has been removed, in which case its data need not be written back. */
  isUnlinked(): boolean;
  /** Reports a positive or negative change in the number of dirty bytes. */
  onDirtyBytes(change: number): void;
  /** Reports that a layer is about to be written to the inner disk. Throwing prevents that. */
  onFlushing(): void;
  /** Reports that a layer is on the inner disk. If this throws, the layer stays dirty. */
  onFlushed(layer: Layer): void;
}

/**
 * How dirty bytes are written to the inner disk: in order and then fsynced, or page by page in
 * random order.
 */
export type FlushOrder = { readonly kind: "sync" } | { kind: "writeback"; random: Random };

/** One file of a VolatileDisk: dirty layers in memory on top of the file on the inner disk. */
export class CachedFile {
  readonly layers: FileLayers;
  /** When the oldest dirty byte was written, or null if the file is clean. */
  dirtySinceMs: number | null = null;
  openCount = 0;
  readonly #owner: CachedFileOwner;
  readonly #flushes = new Mailbox();
  #inner: DiskFile | null;
  /** Whether this file's dirty bytes count towards the cache's capacity. */
  #isCounted = true;
  /**
   * The error of a failed flush. All later flushes fail with it too (rule
   * `fsync-failure-is-final`).
   */
  #failure: DiskError | null = null;

  constructor(owner: CachedFileOwner, inner: DiskFile | null, baseLength: number) {
    this.#owner = owner;
    this.#inner = inner;
    this.layers = new FileLayers(baseLength);
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  write(buffers: readonly Uint8Array[], position: number, nowMs: number): void {
    this.#change(nowMs, () => this.layers.write(position, buffers));
  }

  truncate(length: number, nowMs: number): void {
    this.#change(nowMs, () => this.layers.truncate(length));
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    const snapshot = this.layers.snapshot();
    const bytes = Math.max(0, Math.min(target.length, snapshot.length - position));
    const wanted = target.subarray(0, bytes);
    const baseBytes = Math.max(0, Math.min(bytes, visibleBaseLength(snapshot) - position));
    let readBytes = 0;
    if (baseBytes > 0 && this.#inner !== null) {
      readBytes = await this.#inner.read(wanted.subarray(0, baseBytes), position);
    }
    wanted.fill(0, readBytes);
    overlayLayers(snapshot, wanted, position);
    return bytes;
  }

  /**
   * Writes all changes made before the call to the inner disk. If the disk is full, they stay
   * cached for the next call. Throws DiskError.
   */
  async flush(order: FlushOrder): Promise<void> {
    const target = this.layers.seal();
    await this.#flushes.run(() => this.#flushTo(target, order));
  }

  /** Stops counting the dirty bytes of a removed file, since they will never be written back. */
  stopCounting(): void {
    this.#count(-this.layers.dirtyBytes);
    this.#isCounted = false;
    this.dirtySinceMs = null;
  }

  /** Drops the dirty data of a file that is removed and no longer open. */
  discard(): void {
    this.#count(-this.layers.dirtyBytes);
    this.layers.discard();
    this.dirtySinceMs = null;
  }

  async close(): Promise<void> {
    await this.#flushes.close();
    await this.#inner?.close();
    this.#inner = null;
  }

  #change(nowMs: number, change: () => void): void {
    const before = this.layers.dirtyBytes;
    change();
    if (this.layers.isDirty && this.#isCounted) this.dirtySinceMs ??= nowMs;
    this.#count(this.layers.dirtyBytes - before);
  }

  #count(change: number): void {
    if (this.#isCounted && change !== 0) this.#owner.onDirtyBytes(change);
  }

  async #flushTo(target: Layer | null, order: FlushOrder): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    if (this.#owner.isUnlinked()) return;
    try {
      while (target !== null && this.layers.layers.includes(target)) {
        await this.#flushOldest(order);
      }
      if (order.kind === "sync") await this.#inner?.datasync();
    } catch (error) {
      // Running out of space or descriptors is recoverable: the data is still cached and was never
      // reported as durable.
      if (!(error instanceof DiskError) || isResourceExhausted(error)) throw error;
      // Report any other error of the inner disk as a failed fsync.
      this.#failure = new DiskError(error.code, error.path, "datasync", { cause: error });
      throw this.#failure;
    }
  }

  async #flushOldest(order: FlushOrder): Promise<void> {
    const layer = this.layers.layers[0];
    if (layer === undefined) return;
    this.#inner ??= await this.#owner.openInner();
    const inner = this.#inner;
    this.#owner.onFlushing();
    let innerLength = this.layers.baseLength;
    if (layer.cutTo < innerLength) {
      await inner.truncate(layer.cutTo);
      innerLength = layer.cutTo;
    }
    for (const run of runsOf(layer, order)) {
      await inner.writev(run.buffers, run.position);
      innerLength = Math.max(innerLength, run.end);
    }
    if (innerLength < layer.length) await inner.truncate(layer.length);
    // The layer was discarded in the meantime, because the file was removed and closed.
    if (this.layers.layers[0] !== layer) return;
    this.#owner.onFlushed(layer);
    this.layers.settleOldest();
    if (!this.layers.isDirty) this.dirtySinceMs = null;
    this.#count(-layer.dirty.bytes);
  }
}

interface Run {
  readonly position: number;
  end: number;
  readonly buffers: Buffer[];
}

/** Returns the writes that apply a layer to the inner disk. */
function runsOf(layer: Layer, order: FlushOrder): Run[] {
  if (order.kind === "writeback") return shuffled(order.random, pagesOf(layer)).map(asRun);
  const runs: Run[] = [];
  for (const extent of layer.dirty.extents()) {
    const last = runs.at(-1);
    if (last?.end === extent.position) {
      last.end += extent.bytes.length;
      last.buffers.push(extent.bytes);
    } else {
      runs.push(asRun(extent));
    }
  }
  return runs;
}

function asRun({ position, bytes }: Extent): Run {
  return { position, end: position + bytes.length, buffers: [bytes] };
}
