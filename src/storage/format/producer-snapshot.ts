import { crc32c } from "../../base/crc32c.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import { ProtocolError } from "../../protocol/errors/kafka-error.ts";
import {
  type ProducerSnapshot,
  producerSnapshot,
} from "../../protocol/messages/internal/producer-state.ts";
import { CorruptFileError } from "./checkpoint.ts";

/**
 * One entry of a producer snapshot, which describes one retained batch of a producer (see
 * `ProducerState.snapshot`), or a transaction whose marker may be above the high watermark.
 */
export type ProducerSnapshotEntry = ProducerSnapshot["producerEntries"][number];

const VERSION = 1;
const BODY_OFFSET = 2;
/** Position just after the CRC field. The CRC covers everything from here on. */
const CRC_END = BODY_OFFSET + 4;

/**
 * Encodes a `.snapshot` file: int16 version, uint32 CRC-32C of the rest, producer entries. The file
 * is named after the first offset that it does not cover.
 */
export function encodeProducerSnapshot(producerEntries: readonly ProducerSnapshotEntry[]): Buffer {
  const body = codecFor(producerSnapshot, VERSION).encode({ crc: 0, producerEntries });
  const bytes = Buffer.allocUnsafe(BODY_OFFSET + body.length);
  bytes.writeInt16BE(VERSION, 0);
  body.copy(bytes, BODY_OFFSET);
  bytes.writeUInt32BE(crc32c(bytes, CRC_END), BODY_OFFSET);
  return bytes;
}

/** Decodes a producer snapshot file. Throws CorruptFileError. */
export function decodeProducerSnapshot(bytes: Buffer): readonly ProducerSnapshotEntry[] {
  if (bytes.length < CRC_END || bytes.readInt16BE(0) !== VERSION) {
    throw new CorruptFileError("not a version 1 producer snapshot");
  }
  if (bytes.readUInt32BE(BODY_OFFSET) !== crc32c(bytes, CRC_END)) {
    throw new CorruptFileError("producer snapshot checksum mismatch");
  }
  try {
    return codecFor(producerSnapshot, VERSION).decode(bytes, BODY_OFFSET).producerEntries;
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    throw new CorruptFileError("malformed producer snapshot", { cause: error });
  }
}
