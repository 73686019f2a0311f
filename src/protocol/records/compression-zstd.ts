import { createRequire } from "node:module";
import { must } from "../../base/assert.ts";

/**
 * Zstandard, using the reference implementation compiled to WebAssembly. The pure JavaScript
 * decoders can loop for seconds on ten malicious bytes. `node:zlib` sets up a stream for each
 * call, and so takes two to five times as long to decompress a batch of up to 1 KB.
 *
 * The decoder needs its output size in advance, so the frame and block headers are parsed first to
 * bound it. Corrupt input throws a plain Error, which compression.ts converts to a KafkaError.
 */

type Zstd = typeof import("@bokuweb/zstd-wasm");

const MAGIC = 0xfd2fb528;
const SKIPPABLE_MAGIC = 0x184d2a50;
const BLOCK_MAX_BYTES = 131_072;
/** Max decompressed size of one frame. It is limited because WebAssembly memory never shrinks. */
const FRAME_MAX_BYTES = 256 * 1024 * 1024;
const DEFAULT_LEVEL = 3;

interface Frame {
  readonly start: number;
  readonly end: number;
  /** The decompressed size declared in the frame header, or null if there is none. */
  readonly contentBytes: number | null;
  /** Upper bound on the decompressed size, derived from the block headers. */
  readonly boundBytes: number;
}

let loaded: Zstd | null = null;
let loading: Promise<void> | null = null;

/**
 * Loads the WebAssembly module, which takes about 10 ms the first time. It must resolve before zstd
 * is used.
 *
 * Concurrent callers share one load. A second `init()` would give the library a new memory while it
 * keeps calling the first instance, and every later result would be an error or garbage.
 */
export function loadZstd(): Promise<void> {
  loading ??= load().catch((error: unknown) => {
    // Reading the module's file can fail for a while, for example at the open-file limit.
    loading = null;
    throw error;
  });
  return loading;
}

async function load(): Promise<void> {
  // Node remembers a failed `import()` for good, but repeats a failed `require`.
  const zstd = createRequire(import.meta.url)("@bokuweb/zstd-wasm") as Zstd; // Safe: the package's own type.
  await zstd.init();
  loaded = zstd;
}

/** Decompresses all zstd frames in `input`. Throws if the output would exceed `maxBytes`. */
export function zstdDecompress(input: Buffer, maxBytes: number): Buffer {
  const zstd = must(loaded, "loadZstd has resolved");
  const chunks: Uint8Array[] = [];
  let restBytes = maxBytes;
  for (const frame of readFrames(input)) {
    const capacity = frame.contentBytes ?? Math.min(frame.boundBytes, restBytes, FRAME_MAX_BYTES);
    if (capacity > restBytes || capacity > FRAME_MAX_BYTES) {
      throw new Error("decompressed zstd data exceeds the size limit");
    }
    if (capacity > frame.boundBytes)
      throw new Error("zstd frame declares more data than it can hold");
    const bytes = input.subarray(frame.start, frame.end);
    const chunk = zstd.decompress(bytes, { defaultHeapSize: capacity });
    chunks.push(chunk);
    restBytes -= chunk.length;
  }
  const first = chunks[0];
  if (chunks.length === 1 && first !== undefined) {
    return Buffer.from(first.buffer, first.byteOffset, first.length);
  }
  return Buffer.concat(chunks);
}

/** Compresses `input` into one zstd frame. A null `level` selects the library's default. */
export function zstdCompress(input: Buffer, level: number | null): Buffer {
  const compressed = must(loaded, "loadZstd has resolved").compress(input, level ?? DEFAULT_LEVEL);
  return Buffer.from(compressed.buffer, compressed.byteOffset, compressed.length);
}

function* readFrames(input: Buffer): Generator<Frame> {
  let position = 0;
  while (position < input.length) {
    const magic = readUInt(input, position, 4);
    if ((magic & ~0x0f) >>> 0 === SKIPPABLE_MAGIC) {
      position += 8 + readUInt(input, position + 4, 4);
      if (position > input.length) throw new Error("skippable zstd frame is truncated");
      continue;
    }
    if (magic !== MAGIC) throw new Error("not a zstd frame");
    const frame = readFrame(input, position);
    yield frame;
    position = frame.end;
  }
}

function readFrame(input: Buffer, start: number): Frame {
  const descriptor = readUInt(input, start + 4, 1);
  const isSingleSegment = (descriptor & 0x20) !== 0;
  if ((descriptor & 0x08) !== 0) throw new Error("zstd frame header has a reserved bit set");
  if ((descriptor & 0x03) !== 0) throw new Error("zstd dictionaries are not supported");
  const sizeAt = start + 5 + (isSingleSegment ? 0 : 1);
  const sizeBytes = [isSingleSegment ? 1 : 0, 2, 4, 8][descriptor >> 6] ?? 0;
  const contentBytes = sizeBytes === 0 ? null : readContentSize(input, sizeAt, sizeBytes);
  const blocks = measureBlocks(input, sizeAt + sizeBytes);
  const end = blocks.end + ((descriptor & 0x04) === 0 ? 0 : 4);
  if (end > input.length) throw new Error("zstd frame is truncated");
  return { start, end, contentBytes, boundBytes: blocks.boundBytes };
}

function measureBlocks(input: Buffer, start: number): { end: number; boundBytes: number } {
  let position = start;
  let boundBytes = 0;
  for (;;) {
    const header = readUInt(input, position, 3);
    const blockBytes = header >> 3;
    const type = (header >> 1) & 3;
    if (type === 3 || blockBytes > BLOCK_MAX_BYTES) throw new Error("invalid zstd block header");
    boundBytes += type === 2 ? BLOCK_MAX_BYTES : blockBytes;
    position += 3 + (type === 1 ? 1 : blockBytes);
    if ((header & 1) !== 0) return { end: position, boundBytes };
  }
}

function readContentSize(input: Buffer, position: number, sizeBytes: number): number {
  if (sizeBytes === 2) return 256 + readUInt(input, position, 2);
  if (sizeBytes < 8) return readUInt(input, position, sizeBytes);
  return readUInt(input, position, 4) + readUInt(input, position + 4, 4) * 2 ** 32;
}

function readUInt(input: Buffer, position: number, sizeBytes: number): number {
  if (input.length - position < sizeBytes) throw new Error("zstd frame is truncated");
  return input.readUIntLE(position, sizeBytes);
}
