import { snappyCompressor, snappyUncompress, snappyUncompressor } from "hysnappy";

/**
 * Snappy in both forms that producers send: xerial framing (Java, kafkajs, librdkafka) and a single
 * raw block (sarama, franz-go). `hysnappy` handles the blocks. Corrupt input throws a plain Error,
 * which compression.ts converts to a KafkaError.
 */

/** The xerial header magic: 0x82 "SNAPPY" 0x00. No valid raw block starts with these bytes. */
const XERIAL_MAGIC = Buffer.from("82534e4150505900", "hex");
/** Size of the xerial header: magic, version and min compatible version. */
const XERIAL_HEADER_BYTES = 16;
const XERIAL_BLOCK_BYTES = 32_768;
/** WebAssembly memory never shrinks, so a larger block gets a decoder that is then discarded. */
const SHARED_DECODER_MAX_BYTES = 4 * 1024 * 1024;

let encoder: ReturnType<typeof snappyCompressor> | undefined;
let sharedDecoder: ReturnType<typeof snappyUncompressor> | undefined;

/**
 * Decompresses xerial-framed or raw snappy data. Throws, before allocating, on a block that would
 * take the output beyond `maxBytes`.
 */
export function snappyDecompress(input: Buffer, maxBytes: number): Buffer {
  if (!startsWithMagic(input, 0)) return Buffer.from(decompressBlock(input, maxBytes));
  const chunks: Uint8Array[] = [];
  let restBytes = maxBytes;
  let position = 0;
  while (position < input.length) {
    if (startsWithMagic(input, position)) {
      // Concatenated streams each have their own header.
      position += XERIAL_HEADER_BYTES;
      if (position > input.length) throw new Error("snappy header is truncated");
      continue;
    }
    if (input.length - position < 4) throw new Error("snappy chunk is truncated");
    const sizeBytes = input.readUInt32BE(position);
    position += 4;
    if (sizeBytes > input.length - position) throw new Error("snappy chunk is truncated");
    const chunk = decompressBlock(input.subarray(position, position + sizeBytes), restBytes);
    chunks.push(chunk);
    restBytes -= chunk.length;
    position += sizeBytes;
  }
  return Buffer.concat(chunks);
}

/** Compresses with xerial framing in 32 KiB blocks, as Kafka's Java producer does. */
export function snappyCompress(input: Buffer): Buffer {
  encoder ??= snappyCompressor();
  const header = Buffer.alloc(XERIAL_HEADER_BYTES);
  header.set(XERIAL_MAGIC);
  header.writeInt32BE(1, 8);
  header.writeInt32BE(1, 12);
  const chunks: Uint8Array[] = [header];
  for (let start = 0; start < input.length; start += XERIAL_BLOCK_BYTES) {
    const block = encoder(input.subarray(start, start + XERIAL_BLOCK_BYTES));
    const size = Buffer.alloc(4);
    size.writeUInt32BE(block.length);
    chunks.push(size, block);
  }
  return Buffer.concat(chunks);
}

function startsWithMagic(input: Buffer, position: number): boolean {
  return (
    input.length - position >= XERIAL_MAGIC.length &&
    input.compare(XERIAL_MAGIC, 0, XERIAL_MAGIC.length, position, position + 8) === 0
  );
}

function decompressBlock(input: Buffer, maxBytes: number): Uint8Array {
  const { value: outputBytes, next } = readLength(input);
  if (outputBytes > maxBytes) throw new Error("decompressed snappy data exceeds the size limit");
  // At best, 3 input bytes produce 64. A larger declared size is false, so reject it before
  // allocating.
  if (outputBytes > (input.length - next) * 22)
    throw new Error("snappy block declares more data than it can hold");
  if (input.length + outputBytes > SHARED_DECODER_MAX_BYTES)
    return snappyUncompress(input, outputBytes);
  sharedDecoder ??= snappyUncompressor();
  return sharedDecoder(input, outputBytes);
}

function readLength(input: Buffer): { value: number; next: number } {
  let value = 0;
  for (let i = 0; i < 5; i += 1) {
    const byte = input[i];
    if (byte === undefined) break;
    value += (byte & 0x7f) * 2 ** (7 * i);
    if (byte < 0x80) return { value, next: i + 1 };
  }
  throw new Error("invalid snappy block length");
}
