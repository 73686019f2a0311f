// Confluent's wire format: a zero byte, the schema's id in four bytes, Protobuf's message indexes, and the data.

export const HEADER_BYTES = 5;

export function headerOf(schemaId: number): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeInt32BE(schemaId, 1);
  return header;
}

/** Returns the schema id of a key or value that looks like the wire format. */
export function schemaIdOf(bytes: Buffer | null): number | undefined {
  const id = bytes?.[0] === 0 && bytes.length >= HEADER_BYTES ? bytes.readInt32BE(1) : 0;
  return id > 0 ? id : undefined;
}
