import type { CompressionType } from "../../base/offload.ts";
import { gunzipSync, gzipSync } from "node:zlib";
import { KafkaError } from "../errors/kafka-error.ts";
import { lz4Deflate, lz4Inflate } from "./compression-lz4.ts";
import { snappyDeflate, snappyInflate } from "./compression-snappy.ts";
import { loadZstd, zstdDeflate, zstdInflate } from "./compression-zstd.ts";

/**
 * Prepares a codec for `compressSync` and `decompressSync`. Only zstd needs loading, and only once.
 */
export async function loadCodec(type: CompressionType): Promise<void> {
  if (type === "zstd") await loadZstd();
}

/**
 * Decompresses a batch's records to at most `maxBytes`. Memory use is proportional to that limit,
 * and a false declared size is detected before allocating. `loadCodec` must have resolved.
 *
 * Throws KafkaError CORRUPT_MESSAGE if the data is corrupt or exceeds the limit.
 */
export function inflateSync(type: CompressionType, bytes: Buffer, maxBytes: number): Buffer {
  try {
    return inflateUnnamed(type, bytes, maxBytes);
  } catch (error) {
    throw asCorrupt(type, error);
  }
}

/**
 * Compresses a batch's records. `level` applies to gzip and zstd; null selects the codec's default.
 * `loadCodec` must have resolved.
 */
export function deflateSync(
  type: CompressionType,
  bytes: Buffer,
  level: number | null = null,
): Buffer {
  switch (type) {
    case "none":
      return bytes;
    case "gzip":
      return gzipSync(bytes, gzipOptions(level));
    case "snappy":
      return snappyDeflate(bytes);
    case "lz4":
      return lz4Deflate(bytes);
    case "zstd":
      return zstdDeflate(bytes, level);
  }
}

/** Returns the zlib options for a compression level, where null selects the default. */
export function gzipOptions(level: number | null): { readonly level?: number } {
  return level === null ? {} : { level };
}

/** Wraps a decompression failure in a KafkaError CORRUPT_MESSAGE. */
export function asCorrupt(type: CompressionType, cause: unknown): KafkaError {
  const reason = cause instanceof Error ? cause.message : String(cause);
  return new KafkaError("CORRUPT_MESSAGE", `cannot inflate ${type} records: ${reason}`, { cause });
}

function inflateUnnamed(type: CompressionType, bytes: Buffer, maxBytes: number): Buffer {
  switch (type) {
    case "none":
      if (bytes.length > maxBytes) throw new Error("the records are larger than the bound");
      return bytes;
    case "gzip":
      return gunzipSync(bytes, { maxOutputLength: Math.max(1, maxBytes) });
    case "snappy":
      return snappyInflate(bytes, maxBytes);
    case "lz4":
      return lz4Inflate(bytes, maxBytes);
    case "zstd":
      return zstdInflate(bytes, maxBytes);
  }
}
