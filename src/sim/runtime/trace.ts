import { createHash } from "node:crypto";

const BUFFER_BYTES = 64 * 1024;
/** Lines kept for a look at what happened last. */
const KEPT_LINES = 200_000;

export type TraceValue = string | number | bigint | boolean | null | undefined | Uint8Array;

/**
 * A running hash over all that passes through the ports of a simulated process: every call with its
 * arguments, every result, every event, every byte that is sent. Two runs are the same if and only if
 * their hashes are. With `keepsLines` it also keeps a readable line for each, to find where they part.
 */
export class Trace {
  readonly #hash = createHash("sha256");
  readonly #buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  readonly #view = new DataView(this.#buffer.buffer, this.#buffer.byteOffset, BUFFER_BYTES);
  readonly #lines: string[] | null;
  /** Texts come again and again: each is spelled out once, and goes by its number from then on. */
  readonly #textNumbers = new Map<string, number>();
  #usedBytes = 0;
  #count = 0;

  constructor({ keepsLines = false }: { readonly keepsLines?: boolean } = {}) {
    this.#lines = keepsLines ? [] : null;
  }

  /** Facts taken in so far. */
  get count(): number {
    return this.#count;
  }

  get lines(): readonly string[] {
    return this.#lines ?? [];
  }

  /** Takes in one fact: a name and its values. */
  add(name: string, ...values: readonly TraceValue[]): void {
    this.#count += 1;
    this.#text(name);
    for (const value of values) {
      if (typeof value === "number") {
        this.#number(value);
      } else if (value instanceof Uint8Array) {
        this.#number(value.length);
        this.#bytes(value);
      } else {
        this.#text(typeof value === "string" ? value : String(value));
      }
    }
    this.#number(values.length);
    if (this.#lines !== null && this.#lines.length < KEPT_LINES) {
      this.#lines.push([name, ...values.map(readable)].join(" "));
    }
  }

  /** The hash of all facts so far, in hex. The trace may go on. */
  digest(): string {
    this.#flush();
    return this.#hash.copy().digest("hex");
  }

  #text(text: string): void {
    const known = this.#textNumbers.get(text);
    if (known !== undefined) {
      this.#number(known);
      return;
    }
    this.#textNumbers.set(text, this.#textNumbers.size);
    this.#number(-1 - text.length);
    this.#bytes(Buffer.from(text));
  }

  #number(value: number): void {
    if (this.#usedBytes + 8 > BUFFER_BYTES) this.#flush();
    this.#view.setFloat64(this.#usedBytes, value, true);
    this.#usedBytes += 8;
  }

  #bytes(bytes: Uint8Array): void {
    if (this.#usedBytes + bytes.length > BUFFER_BYTES) this.#flush();
    if (bytes.length > BUFFER_BYTES) {
      this.#hash.update(bytes);
      return;
    }
    this.#buffer.set(bytes, this.#usedBytes);
    this.#usedBytes += bytes.length;
  }

  #flush(): void {
    this.#hash.update(this.#buffer.subarray(0, this.#usedBytes));
    this.#usedBytes = 0;
  }
}

function readable(value: TraceValue): string {
  if (!(value instanceof Uint8Array)) return String(value);
  const digest = createHash("sha256").update(value).digest("hex").slice(0, 8);
  return `<${value.length} bytes ${digest}>`;
}
