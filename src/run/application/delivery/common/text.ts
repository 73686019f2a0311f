import { messageOf } from "../../../../client/errors.ts";
import { type Content, fieldsOf } from "../../../../audit/checks/evidence/id-matcher.ts";
import { printable } from "../../../../audit/report/text/printable.ts";

/** Max size of a response, or of a command's output. */
const MAX_OUTPUT_BYTES = 256 * 1024 * 1024;
const MAX_QUOTED_CHARACTERS = 200;
const END_OF_FIELD = -1;

/** Returns the beginning of a text on one line. It leaves out a word that has lost its end: the rest of a secret would not be recognized. */
export function beginningOf(text: string): string {
  const whole = text.trim();
  const head = whole.slice(0, MAX_QUOTED_CHARACTERS);
  const excerpt = head === whole ? whole : head.replace(/[^\s"]*$/, "…");
  return printable(excerpt.replaceAll(/\s+/g, " "));
}

/** Returns a colon and the beginning of an error's text, or nothing for an empty text. */
export function excerptOf(text: string): string {
  const excerpt = beginningOf(text);
  return excerpt === "" ? "" : `: ${excerpt}`;
}

/** Returns an error's message. A failed connection to a host with several addresses has one per address. */
export function reasonOf(error: unknown): string {
  return messageOf(error instanceof AggregateError ? error.errors.at(-1) : error).replace(
    /\.$/,
    "",
  );
}

/** Returns a 32-bit hash of a text or a record (FNV-1a). */
export function digestOf(content: Content): number {
  let hash = 0x811c9dc5;
  const add = (code: number) => (hash = Math.imul(hash ^ code, 0x01000193));
  for (const field of fieldsOf(content)) {
    if (typeof field !== "string") for (const byte of field) add(byte);
    else for (let index = 0; index < field.length; index += 1) add(field.charCodeAt(index));
    add(END_OF_FIELD);
  }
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
