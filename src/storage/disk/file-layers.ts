import { assert } from "../../base/assert.ts";
import { partitionPoint } from "../../base/binary-search.ts";

/** Page size of the emulated page cache, which is its unit of writeback. */
export const PAGE_BYTES = 4096;
/** Max size of the buffers that collect appended bytes. They double in size up to this limit. */
const MAX_SLAB_BYTES = 1024 * 1024;

export interface Extent {
  readonly position: number;
  readonly bytes: Buffer;
}

interface Slab {
  position: number;
  /**
   * The backing buffer. It may be longer than `usedBytes`, leaving spare capacity for the next
   * append.
   */
  buffer: Buffer;
  usedBytes: number;
}

/**
 * The dirty byte ranges of a file, sorted by position and non-overlapping. Written bytes are
 * copied.
 */
export class DirtyExtents {
  #slabs: Slab[] = [];
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** Yields the dirty ranges in ascending order of position. */
  *extents(): IterableIterator<Extent> {
    for (const { position, buffer, usedBytes } of this.#slabs) {
      yield { position, bytes: buffer.subarray(0, usedBytes) };
    }
  }

  write(position: number, source: Uint8Array): void {
    if (source.length === 0) return;
    const last = this.#slabs.at(-1);
    const isAppend = last === undefined || endOf(last) <= position;
    if (!isAppend) this.#clear(position, position + source.length);
    const before = isAppend ? last : undefined;
    if (before !== undefined && endOf(before) === position && hasCapacity(before, source.length)) {
      before.buffer.set(source, before.usedBytes);
      before.usedBytes += source.length;
    } else {
      const continued = before !== undefined && endOf(before) === position;
      const wanted = continued ? Math.min(2 * before.buffer.length, MAX_SLAB_BYTES) : 0;
      const buffer = Buffer.allocUnsafe(Math.max(wanted, source.length));
      buffer.set(source, 0);
      const slab = { position, buffer, usedBytes: source.length };
      this.#slabs.splice(this.#indexFrom(position), 0, slab);
    }
    this.#bytes += source.length;
  }

  /** Drops all dirty bytes at or beyond `length`. */
  truncate(length: number): void {
    this.#clear(length, Infinity);
  }

  /**
   * Copies the dirty bytes over `target`, which holds the file's contents starting at `position`.
   */
  overlay(target: Uint8Array, position: number): void {
    const end = position + target.length;
    for (let index = this.#indexEndingAfter(position); index < this.#slabs.length; index += 1) {
      const slab = this.#slabs[index];
      if (slab === undefined || slab.position >= end) break;
      const from = Math.max(slab.position, position);
      const to = Math.min(endOf(slab), end);
      const bytes = slab.buffer.subarray(from - slab.position, to - slab.position);
      target.set(bytes, from - position);
    }
  }

  /** Returns the index of the first slab that starts at or after `position`. */
  #indexFrom(position: number): number {
    return partitionPoint(this.#slabs, (slab) => slab.position < position);
  }

  #indexEndingAfter(position: number): number {
    return partitionPoint(this.#slabs, (slab) => endOf(slab) <= position);
  }

  #clear(from: number, to: number): void {
    const first = this.#indexEndingAfter(from);
    const kept: Slab[] = [];
    let count = 0;
    for (let index = first; index < this.#slabs.length; index += 1) {
      const slab = this.#slabs[index];
      if (slab === undefined || slab.position >= to) break;
      count += 1;
      this.#bytes -= slab.usedBytes;
      if (slab.position < from) kept.push(part(slab, slab.position, from));
      if (endOf(slab) > to) kept.push(part(slab, to, endOf(slab)));
    }
    for (const slab of kept) this.#bytes += slab.usedBytes;
    if (count > 0) this.#slabs.splice(first, count, ...kept);
  }
}

function endOf(slab: Slab): number {
  return slab.position + slab.usedBytes;
}

function hasCapacity(slab: Slab, bytes: number): boolean {
  return slab.buffer.length - slab.usedBytes >= bytes;
}

/** Returns a view of the slab between two file positions, with no spare capacity. */
function part(slab: Slab, from: number, to: number): Slab {
  const buffer = slab.buffer.subarray(from - slab.position, to - slab.position);
  return { position: from, buffer, usedBytes: buffer.length };
}

/**
 * The changes to a file between two fsyncs. To apply them: truncate to `cutTo`, write the dirty
 * ranges, then set the length.
 */
export interface Layer {
  /** Identifies the layer. Later layers of a file have higher numbers. */
  readonly number: number;
  /** The length to which the contents below this layer are truncated. */
  cutTo: number;
  readonly dirty: DirtyExtents;
  /** The file's length once this layer is applied. */
  length: number;
}

/**
 * The unsynced changes to a file, as in-memory layers over a base file on the inner disk. An fsync
 * seals the newest layer, so that it covers exactly the writes that preceded it.
 */
export class FileLayers {
  #baseLength: number;
  /** The unsynced layers, oldest first. */
  #layers: Layer[] = [];
  /** Whether the newest layer still accepts changes. */
  #isOpen = false;
  #openNumber = 0;

  constructor(baseLength: number) {
    this.#baseLength = baseLength;
  }

  get baseLength(): number {
    return this.#baseLength;
  }

  get length(): number {
    return this.#layers.at(-1)?.length ?? this.#baseLength;
  }

  get layers(): readonly Layer[] {
    return this.#layers;
  }

  /** The number of the layer that the next change goes to. */
  get openNumber(): number {
    return this.#openNumber;
  }

  get isDirty(): boolean {
    return this.#layers.length > 0;
  }

  get dirtyBytes(): number {
    let bytes = 0;
    for (const layer of this.#layers) bytes += layer.dirty.bytes;
    return bytes;
  }

  write(position: number, buffers: readonly Uint8Array[]): void {
    let at = position;
    for (const buffer of buffers) {
      if (buffer.length === 0) continue;
      const layer = this.#openLayer();
      layer.dirty.write(at, buffer);
      at += buffer.length;
      layer.length = Math.max(layer.length, at);
    }
  }

  truncate(length: number): void {
    const layer = this.#openLayer();
    layer.cutTo = Math.min(layer.cutTo, length);
    layer.dirty.truncate(length);
    layer.length = length;
  }

  /** Seals the open layer. Returns the newest layer, or null if nothing is dirty. */
  seal(): Layer | null {
    this.#openNumber += 1;
    this.#isOpen = false;
    return this.#layers.at(-1) ?? null;
  }

  /** Drops the oldest layer once it has been written to the base file. */
  settleOldest(): void {
    const layer = this.#layers.shift();
    assert(layer !== undefined, "No layer to settle");
    assert(this.#layers.length > 0 || !this.#isOpen, "Settled a layer that is still open");
    this.#baseLength = layer.length;
  }

  /** Drops all layers without writing them. */
  discard(): void {
    this.#layers = [];
    this.#isOpen = false;
  }

  /**
   * Captures the current layers, so that a read can combine them with base bytes that it fetches
   * later.
   */
  snapshot(): FileSnapshot {
    return { layers: [...this.#layers], baseLength: this.#baseLength, length: this.length };
  }

  #openLayer(): Layer {
    const newest = this.#layers.at(-1);
    if (newest !== undefined && this.#isOpen) return newest;
    const { length } = this;
    const layer = { number: this.#openNumber, cutTo: length, dirty: new DirtyExtents(), length };
    this.#layers.push(layer);
    this.#isOpen = true;
    return layer;
  }
}

export interface FileSnapshot {
  readonly layers: readonly Layer[];
  readonly baseLength: number;
  readonly length: number;
}

/** Returns the length of the base file's prefix that no layer has truncated away. */
export function visibleBaseLength(snapshot: FileSnapshot): number {
  return snapshot.layers.reduce((end, { cutTo }) => Math.min(end, cutTo), snapshot.baseLength);
}

/**
 * Applies the layers to `target`, which must hold the visible bytes of the base file followed by
 * zeros.
 */
export function overlayLayers(snapshot: FileSnapshot, target: Uint8Array, position: number): void {
  for (const [index, layer] of snapshot.layers.entries()) {
    if (index > 0) zeroFrom(target, layer.cutTo - position);
    layer.dirty.overlay(target, position);
  }
}

function zeroFrom(target: Uint8Array, from: number): void {
  if (from < target.length) target.fill(0, Math.max(0, from));
}

/** Splits a layer's dirty ranges at page boundaries. */
export function pagesOf(layer: Layer): Extent[] {
  const pages: Extent[] = [];
  for (const { position, bytes } of layer.dirty.extents()) {
    let at = 0;
    while (at < bytes.length) {
      const pageEnd = PAGE_BYTES - ((position + at) % PAGE_BYTES);
      const end = Math.min(bytes.length, at + pageEnd);
      pages.push({ position: position + at, bytes: bytes.subarray(at, end) });
      at = end;
    }
  }
  return pages;
}
