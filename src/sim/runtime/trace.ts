import { createHash } from "node:crypto";

const BUFFER_BYTES = 64 * 1024;
/** Max number of readable lines that a trace keeps. */
const KEPT_LINES = 200_000;

export type TraceValue = string | number | bigint | boolean | null | undefined | Uint8Array;

/**
 * A running hash of everything that passes through the ports of a simulated process: calls,
 * arguments, results, events and bytes sent. Equal hashes mean identical runs. With `keepsLines`,
 * it also keeps a readable line per entry, to find where two runs diverge.
 */
export class Trace {
  readonly #hash = createHash("sha256");
  readonly #buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  readonly #view = new DataView(this.#buffer.buffer, this.#buffer.byteOffset, BUFFER_BYTES);
  readonly #lines: string[] | null;
  /** Interned strings. Each is hashed in full once and by its number afterwards. */
  readonly #textNumbers = new Map<string, number>();
  #usedBytes = 0;
  #count = 0;

  constructor({ keepsLines = false }: { readonly keepsLines?: boolean } = {}) {
    this.#lines = keepsLines ? [] : null;
  }

  /** Number of entries added so far. */
  get count(): number {
    return this.#count;
  }

  get lines(): readonly string[] {
    return this.#lines ?? [];
  }

  /** Adds one entry: a name and its values. */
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

  /** Returns the hash of all entries so far, in hex. More entries may be added afterwards. */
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
