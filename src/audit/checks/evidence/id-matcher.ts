import type { Decoder } from "../../codecs/decoder.ts";
import type { IdAt } from "../../../timeline/run-events.ts";
import { BINARY } from "../inputs/output-forms.ts";
import { fedIdsIn } from "./fed-ids.ts";
import { jsonOf, locationsOf, parseIdLocation } from "./id-location.ts";

/** A line, or the fields of a record or request, such as its key, its value and the values of its headers. */
export type Content = string | readonly (string | Buffer | null)[];

/** The position of the value among the fields of a record. */
const VALUE_FIELD = 1;
const UUID_LENGTH = 36;
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;

export function fieldsOf(content: Content): (string | Buffer)[] {
  return typeof content === "string" ? [content] : content.map((field) => field ?? "");
}

export type IdFinder = Pick<IdMatcher, "find">;

/** Whether an id is a number that is short enough to occur by chance. */
export function isSerial(id = ""): boolean {
  return /^\d{1,9}$/.test(id);
}

/**
 * Finds the ids of inputs in a line or record. The run uses it on the sinks and the audit on the ledger, so that both
 * agree. An id is `fed` if Holdfast has generated it, and `reported` if the application has.
 */
export class IdMatcher {
  readonly #areFed: boolean;
  readonly #decoder: Decoder | undefined;
  readonly #indexes = new Map<string, number>();
  readonly #ids: string[] = [];
  /** The distinct lengths of the ids, longest first, by the code of their first character. */
  readonly #lengths: (number[] | undefined)[] = Array.from({ length: 256 });

  /** `decoder` is needed only for reported ids and the option `idAt`. Fed ids are long enough to be found in raw bytes. */
  constructor(origin: "fed" | "reported", decoder?: Decoder) {
    this.#decoder = decoder;
    this.#areFed = origin === "fed";
  }

  /** Returns a matcher for the ids of a run's inputs. Their form tells whether a feed has made them. */
  static of(ids: readonly string[], decoder?: Decoder): IdMatcher {
    const matcher = new IdMatcher(
      ids.every((id) => /^[3-9]\d{13}$/.test(id)) ? "fed" : "reported",
      decoder,
    );
    for (const id of ids) matcher.add(id);
    return matcher;
  }

  /** Registers the id of the next input, and returns that input's number. */
  add(id: string): number {
    // A store may return a UUID in the other case.
    for (const form of UUID.test(id) ? [id, id.toLowerCase(), id.toUpperCase()] : [id]) {
      this.#indexes.set(form, this.#ids.length);
      const lengths = (this.#lengths[form.charCodeAt(0) & 0xff] ??= []);
      if (lengths.includes(id.length)) continue;
      lengths.push(id.length);
      lengths.sort((a, b) => b - a);
    }
    return this.#ids.push(id) - 1;
  }

  indexOf(id: string): number | undefined {
    return this.#indexes.get(id);
  }

  /**
   * Returns the inputs whose ids are in `content`, each once. If binary data does not show where an id ends, as with
   * order-3 and order-36, it adds the candidates to `ambiguous`.
   */
  find(content: Content, ambiguous?: Set<number>): readonly number[] {
    const found = fieldsOf(content).flatMap((field) =>
      this.#areFed
        ? fedIdsIn(field).flatMap((id) => this.#indexes.get(id) ?? [])
        : this.#decode(field).flatMap((value) => this.#findReported(value.toString(), ambiguous)),
    );
    return found.length > 1 ? [...new Set(found)] : found;
  }

  /**
   * The search in a record's key, value and headers. If the value has one input's id, another id in the key or a header
   * does not count as arrived (rule `required-arrives`). A short numeric id in the value overrides nothing, because it may
   * be a quantity.
   */
  readonly inRecords: IdFinder = {
    find: (record, ambiguous) => {
      const found = this.find(record, ambiguous);
      if (found.length < 2) return found;
      const inValue = this.find(record.slice(VALUE_FIELD, VALUE_FIELD + 1));
      return inValue.every((index) => isSerial(this.#ids[index])) ? found : inValue;
    },
  };

  /**
   * Replaces each key or header that is just an id with a placeholder. Two outputs that differ only in such a field then
   * compare as duplicates.
   */
  withoutIdFields(content: Content): Content {
    if (typeof content === "string") return content;
    const isId = (text = ""): boolean => this.#indexes.has(text) && !isSerial(text);
    return content.map((field, at) =>
      at !== VALUE_FIELD && isId(field?.toString()) ? "{id}" : field,
    );
  }

  /** Returns the fields of an output as text, with a decoded record as JSON. */
  textsOf(content: Content): string[] {
    return fieldsOf(content).map((field) => {
      const value = typeof field === "string" ? field : (this.#decoder?.decode(field) ?? field);
      return typeof value === "string" || Buffer.isBuffer(value) ? value.toString() : jsonOf(value);
    });
  }

  /** Returns the search for the outputs in a sink. */
  inSink({
    topic = null,
    idAt,
  }: {
    readonly topic?: string | null | undefined;
    readonly idAt?: IdAt | undefined;
  }): IdFinder {
    if (idAt !== undefined) return this.at(locationsOf(idAt), { isTopic: topic !== null });
    return topic === null ? this : this.inRecords;
  }

  /**
   * Returns a search that looks only at these locations (see the option `idAt`). In a topic it ignores the key and headers,
   * where a customer's number could be mistaken for an id.
   */
  at(idAt: readonly string[], { isTopic }: { readonly isTopic: boolean }): IdFinder {
    const locations = idAt.map(parseIdLocation);
    const textsIn = (field: string | Buffer): string[] => {
      const value = typeof field === "string" ? field : (this.#decoder?.decode(field) ?? field);
      return locations.flatMap((read) => read(Buffer.isBuffer(value) ? value.toString() : value));
    };
    return {
      find: (content) => {
        const fields = isTopic
          ? fieldsOf(content).slice(VALUE_FIELD, VALUE_FIELD + 1)
          : fieldsOf(content);
        const texts = fields.flatMap(textsIn);
        const ids = this.#areFed ? texts.flatMap((text) => fedIdsIn(text)) : texts;
        return [...new Set(ids)].flatMap((id) => this.indexOf(id) ?? []);
      },
    };
  }

  #decode(field: string | Buffer): (string | Buffer)[] {
    return typeof field === "string" ? [field] : (this.#decoder?.valuesOf(field) ?? [field]);
  }

  #findReported(text: string, ambiguous: Set<number> | undefined): number[] {
    const found: number[] = [];
    const isBinary = BINARY.test(text);
    for (let start = 0; start < text.length; start += 1) {
      const lengths = this.#lengths[text.charCodeAt(start) & 0xff];
      if (lengths === undefined) continue;
      const indexOf = (length: number) => this.#indexes.get(text.slice(start, start + length));
      const candidates = lengths.filter(
        (length) =>
          start + length <= text.length &&
          (isBinary || isToken(text, start, length) || hasLengthPrefix(text, start, length)) &&
          indexOf(length) !== undefined,
      );
      if (candidates.length === 0) continue;
      const { length, isCertain } = choose(text, start, candidates, isBinary);
      if (!isCertain) for (const each of candidates) ambiguous?.add(indexOf(each) ?? -1);
      if (length === undefined) continue;
      found.push(indexOf(length) ?? -1);
      start += length - 1;
    }
    return found;
  }
}

/**
 * Chooses among the ids that begin at `start`, such as order-3 and order-36, given their lengths in descending order.
 * Unless the choice is certain, the text may hold any of them.
 */
function choose(
  text: string,
  start: number,
  lengths: readonly number[],
  isBinary: boolean,
): { readonly length: number | undefined; readonly isCertain: boolean } {
  const prefixed = lengths.find((length) => hasLengthPrefix(text, start, length));
  if (prefixed !== undefined && !mayBeDelimiter(text, start - 1))
    return { length: prefixed, isCertain: true };
  const token = lengths.find((length) => isToken(text, start, length));
  const isQuoted = token !== undefined && text[start - 1] === '"' && text[start + token] === '"';
  if (!isBinary || isQuoted) return { length: token, isCertain: true };
  const isContested = prefixed !== undefined && token !== undefined && prefixed !== token;
  return { length: isContested ? undefined : (prefixed ?? token), isCertain: false };
}

/** Protobuf precedes a string with its length, and Avro with twice that. */
function hasLengthPrefix(text: string, start: number, length: number): boolean {
  const prefix = text.charCodeAt(start - 1);
  return prefix === length || prefix === 2 * length;
}

/** Whether a byte precedes tokens in plain text too, as punctuation and white space do. */
function mayBeDelimiter(text: string, position: number): boolean {
  const code = text.charCodeAt(position);
  if (code >= 32) return !isAlphanumeric(code);
  // The tags of the Protobuf strings with the field numbers 1 to 3. The first is also a line break.
  const isAfterTag = [0x0a, 0x12, 0x1a].includes(text.charCodeAt(position - 1));
  return "\t\n\r".includes(text.charAt(position)) && !isAfterTag;
}

/** A UUID needs no boundaries, because it does not occur by chance. */
function isToken(text: string, start: number, length: number): boolean {
  if (isBoundary(text, start) && isBoundary(text, start + length)) return true;
  return length === UUID_LENGTH && UUID.test(text.slice(start, start + length));
}

function isBoundary(text: string, position: number): boolean {
  return (
    !isAlphanumeric(text.charCodeAt(position - 1)) || !isAlphanumeric(text.charCodeAt(position))
  );
}

function isAlphanumeric(code: number): boolean {
  return (code >= 48 && code <= 57) || (code >= 65 && code <= 90) || (code >= 97 && code <= 122);
}
