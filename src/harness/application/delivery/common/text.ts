import { messageOf } from "../../../../client/errors.ts";
import { printable } from "../../../report/text.ts";

/** Max size of a response, or of a command's output. */
const MAX_OUTPUT_BYTES = 256 * 1024 * 1024;
const MAX_QUOTED_CHARACTERS = 200;

/** Returns a colon and the beginning of an error's text on one line, or nothing for an empty text. */
export function excerptOf(text: string): string {
  const excerpt = text.trim().slice(0, MAX_QUOTED_CHARACTERS).replaceAll(/\s+/g, " ");
  return excerpt === "" ? "" : `: ${printable(excerpt)}`;
}

/** Returns an error's message. A failed connection to a host with several addresses has one per address. */
export function reasonOf(error: unknown): string {
  return messageOf(error instanceof AggregateError ? error.errors.at(-1) : error).replace(
    /\.$/,
    "",
  );
}

/** Returns a 32-bit hash of a text (FNV-1a). */
export function digestOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < text.length; index += 1)
    hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  return hash;
}

/** Reads a stream to its end. Rejects if it is longer than MAX_OUTPUT_BYTES. */
export async function textOf(stream: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  for await (const chunk of stream) {
    sizeBytes += chunk.length;
    if (sizeBytes > MAX_OUTPUT_BYTES)
      throw new Error(`the output exceeds ${MAX_OUTPUT_BYTES} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
