/** Finds ids in text as whole tokens: neither neighbor of a match is an ASCII letter or digit. */
export class IdMatcher<Value> {
  readonly #values: ReadonlyMap<string, Value>;
  readonly #lengths: readonly number[];

  constructor(values: ReadonlyMap<string, Value>) {
    this.#values = values;
    const lengths = new Set<number>();
    for (const id of values.keys()) lengths.add(id.length);
    this.#lengths = [...lengths];
  }

  /** Returns the value of each id that occurs in one of the texts, once. */
  find(texts: readonly (string | null)[]): Value[] {
    const found: Value[] = [];
    for (const text of texts) {
      if (text !== null) this.#search(text, found);
    }
    return found.length < 2 ? found : [...new Set(found)];
  }

  #search(text: string, found: Value[]): void {
    for (let start = 0; start < text.length; start += 1) {
      if (isAlphanumericAt(text, start - 1)) continue;
      for (const length of this.#lengths) {
        const end = start + length;
        if (end > text.length || isAlphanumericAt(text, end)) continue;
        const value = this.#values.get(text.slice(start, end));
        if (value !== undefined) found.push(value);
      }
    }
  }
}

function isAlphanumericAt(text: string, index: number): boolean {
  if (index < 0 || index >= text.length) return false;
  const code = text.charCodeAt(index);
  const lowerCase = code | 0x20;
  return (code >= 0x30 && code <= 0x39) || (lowerCase >= 0x61 && lowerCase <= 0x7a);
}
