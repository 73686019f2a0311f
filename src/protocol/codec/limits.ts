import type { Field, Fields, Message } from "./schema.ts";
import { ProtocolError } from "../errors/kafka-error.ts";
import type { StructValue } from "./values.ts";

// A request's size on the wire says little about its cost. A partition takes four bytes there, but
// its handler builds several objects for it, and repeats its group id and topic name in a key, a
// record or an error message. These limits therefore count entries, and the strings that qualify them.

/** Max entries in a request: the elements of all its arrays, at any depth. */
export const MAX_ENTRIES = 100_000;

/** Max partitions that one request creates. The controller, like Kafka's, rejects more without naming the number. */
export const MAX_NEW_PARTITIONS = 10_000;

/** Max bytes of a request's strings on the wire. The reader enforces it, because decoding them is slow. */
export const MAX_TEXT_BYTES = 16 * 1024 * 1024;

/** Max total length of a request's strings. Each counts once more for every entry below its struct. */
export const MAX_TEXT_LENGTH = 16 * 1024 * 1024;

/**
 * Max entries whose strings, with those of the enclosing structs, reach LONG_ENTRY_LENGTH. V8 hashes
 * a string of 16,384 characters or more by its length alone, so a Map with such keys takes quadratic
 * time. The difference leaves space for what a handler adds to a key.
 */
export const MAX_LONG_ENTRIES = 200;
export const LONG_ENTRY_LENGTH = 16_000;

/** Max bytes of a string, as in Kafka. No stored record or non-flexible response can hold more. */
export const MAX_STRING_BYTES = 32_767;

/** Max bytes of a response, without the large byte fields that it only references. */
export const MAX_RESPONSE_BYTES = 100 * 1024 * 1024;

/**
 * Throws ProtocolError "too-large" if a decoded message from a client exceeds a limit. It does not
 * visit entries that have neither strings nor arrays, such as the partitions of Produce and Fetch.
 */
export function checkLimits({ fields }: Message, value: StructValue): void {
  new Tally().addStruct(shapeOf(fields), value, 0);
}

/** The fields of a struct that count against the limits. */
interface Shape {
  readonly strings: readonly string[];
  readonly structs: readonly { readonly name: string; readonly shape: Shape }[];
  readonly arrays: readonly { readonly name: string; readonly element: Element }[];
}

type Element = Shape | "string" | "plain";

/** The totals of one message. Its casts are safe because a shape comes from the message's schema. */
class Tally {
  #entryCount = 0;
  #longEntryCount = 0;
  #textLength = 0;

  /** `outerLength` is the length of the strings in the enclosing structs. */
  addStruct({ strings, structs, arrays }: Shape, value: StructValue, outerLength: number): void {
    let length = outerLength;
    for (const name of strings) length += checkedLength(value[name] as string | null);
    this.#addText(1, length);
    for (const { name, shape } of structs) {
      if (value[name] !== null) this.addStruct(shape, value[name] as StructValue, length);
    }
    for (const { name, element } of arrays) {
      if (value[name] !== null) this.#addArray(element, value[name] as unknown[], length);
    }
  }

  #addArray(element: Element, entries: readonly unknown[], outerLength: number): void {
    this.#entryCount += entries.length;
    if (this.#entryCount > MAX_ENTRIES) throw tooLarge(`${MAX_ENTRIES} entries`);
    if (element === "plain") {
      this.#addText(entries.length, outerLength);
      return;
    }
    for (const entry of entries) {
      if (element === "string") this.#addText(1, outerLength + checkedLength(entry as string));
      else this.addStruct(element, entry as StructValue, outerLength);
    }
  }

  #addText(entryCount: number, length: number): void {
    this.#textLength += entryCount * length;
    if (this.#textLength > MAX_TEXT_LENGTH) {
      throw tooLarge(`${MAX_TEXT_LENGTH} characters, counting a name for each entry below it`);
    }
    if (length >= LONG_ENTRY_LENGTH) this.#longEntryCount += entryCount;
    if (this.#longEntryCount > MAX_LONG_ENTRIES) {
      throw tooLarge(`${MAX_LONG_ENTRIES} entries of at least ${LONG_ENTRY_LENGTH} characters`);
    }
  }
}

function checkedLength(text: string | null): number {
  if (text === null) return 0;
  // A string can outgrow its size on the wire: each invalid byte decodes to a three-byte character.
  if (3 * text.length > MAX_STRING_BYTES && Buffer.byteLength(text) > MAX_STRING_BYTES) {
    const message = `The request has a string of more than ${MAX_STRING_BYTES} bytes`;
    throw new ProtocolError("too-large", message);
  }
  return text.length;
}

function tooLarge(limit: string): ProtocolError {
  const message = `The request has more than ${limit}. Split it into several requests.`;
  return new ProtocolError("too-large", message);
}

const shapes = new WeakMap<Fields, Shape>();

function shapeOf(fields: Fields): Shape {
  let shape = shapes.get(fields);
  if (shape === undefined) {
    const all = Object.entries(fields);
    shape = {
      strings: all.flatMap(([name, { kind }]) => (kind === "string" ? name : [])),
      structs: all.flatMap(([name, field]) =>
        field.fields === null ? [] : { name, shape: shapeOf(field.fields) },
      ),
      arrays: all.flatMap(([name, { element }]) =>
        element === null ? [] : { name, element: elementOf(element) },
      ),
    };
    shapes.set(fields, shape);
  }
  return shape;
}

function elementOf({ kind, fields }: Field): Element {
  if (fields === null) return kind === "string" ? "string" : "plain";
  const shape = shapeOf(fields);
  return shape.strings.length + shape.structs.length + shape.arrays.length === 0 ? "plain" : shape;
}
