/** The compression codec of a record batch (KIP-98, KIP-110). */
export type CompressionType = "none" | "gzip" | "snappy" | "lz4" | "zstd";

/**
 * CPU-heavy work that must run off the event loop. The simulator runs it inline, so results must
 * not depend on where it runs.
 */
export interface Offload {
  /**
   * Decompresses the records section of a batch. Throws KafkaError CORRUPT_MESSAGE if the data is
   * corrupt or would exceed `maxBytes`.
   */
  decompress(type: CompressionType, bytes: Buffer, maxBytes: number): Promise<Buffer>;
  /** Compresses the records section of a batch. A null `level` selects the codec's default. */
  compress(type: CompressionType, bytes: Buffer, level: number | null): Promise<Buffer>;
}
