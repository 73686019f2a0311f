/** A fed id as a whole number, or as Java and Go print a double. */
const FED_ID = /(?<!\d)(?:\d{14}|[3-9]\.\d{1,13}[eE]\+?13)(?!\d)/g;

/** The search for accepted ids in a text. A run uses it on the sinks and the audit on the ledger, so they agree. */
export class IdMatcher {
  readonly #areFed: boolean;
  readonly #indexes = new Map<string, number>();
  /** The distinct lengths of the ids, longest first, by the code of their first character. */
  readonly #lengths: (number[] | undefined)[] = Array.from({ length: 256 });

  constructor(origin: "fed" | "reported") {
    this.#areFed = origin === "fed";
  }

  /** Returns a matcher for distinct ids. Their form tells whether a feed has made them. */
  static of(ids: readonly string[]): IdMatcher {
    const matcher = new IdMatcher(ids.every((id) => /^[3-9]\d{13}$/.test(id)) ? "fed" : "reported");
    for (const id of ids) matcher.add(id);
    return matcher;
  }

  /** Gives an id the next index. Returns false if it is empty or known. */
  add(id: string): boolean {
    if (id === "" || this.#indexes.has(id)) return false;
    this.#indexes.set(id, this.#indexes.size);
    const lengths = (this.#lengths[id.charCodeAt(0) & 0xff] ??= []);
    if (!lengths.includes(id.length)) {
      lengths.push(id.length);
      lengths.sort((a, b) => b - a);
    }
    return true;
  }

  indexOf(id: string): number | undefined {
    return this.#indexes.get(id);
  }

  /** Returns the distinct indexes of the ids that are whole tokens of `text`, in the order of the text. */
  find(text: string): readonly number[] {
    const found = this.#areFed ? this.#findFed(text) : this.#findReported(text);
    return found.length > 1 ? [...new Set(found)] : found;
  }

  #findFed(text: string): number[] {
    const found: number[] = [];
    for (const token of text.match(FED_ID) ?? []) {
      const index = this.#indexes.get(token[1] === "." ? String(Number(token)) : token);
      if (index !== undefined) found.push(index);
    }
    return found;
  }

  /** Takes the longest id at each position, so that "7-1" is not also found in the id "7-1-2". */
  #findReported(text: string): number[] {
    const found: number[] = [];
    for (let start = 0; start < text.length; start += 1) {
      const lengths = this.#lengths[text.charCodeAt(start) & 0xff];
      if (lengths === undefined) continue;
      for (const length of lengths) {
        if (!isToken(text, start, length)) continue;
        const index = this.#indexes.get(text.slice(start, start + length));
        if (index === undefined) continue;
        found.push(index);
        start += length - 1;
        break;
      }
    }
    return found;
  }
}

function isToken(text: string, start: number, length: number): boolean {
  if (start + length > text.length) return false;
  if (isBoundary(text, start) && isBoundary(text, start + length)) return true;
  // Protobuf precedes a string with its length and Avro with twice that, and the bytes around the string may
  // be letters. Punctuation and white space are left out, because they precede tokens in plain text too.
  const prefix = start === 0 ? -1 : text.charCodeAt(start - 1);
  if (prefix !== length && prefix !== 2 * length) return false;
  return isAlphanumeric(prefix) || (prefix < 32 && !"\t\n\r".includes(text.charAt(start - 1)));
}

function isBoundary(text: string, position: number): boolean {
  if (position === 0 || position === text.length) return true;
  return (
    !isAlphanumeric(text.charCodeAt(position - 1)) || !isAlphanumeric(text.charCodeAt(position))
  );
}

function isAlphanumeric(code: number): boolean {
  return (code >= 48 && code <= 57) || (code >= 65 && code <= 90) || (code >= 97 && code <= 122);
}
