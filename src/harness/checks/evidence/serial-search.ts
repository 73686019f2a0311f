import type { Decoder } from "../../codecs/decoder.ts";
import type { Deliveries } from "../deliveries.ts";
import { getOrCreate } from "./collections.ts";
import { type Content, fieldsOf, type IdMatcher, isSerial } from "./id-matcher.ts";

/** A whole number that is no part of a word, a fraction, a date or a time. */
const NUMBER = /(?<![a-z\d]|\d[.:-])\d+(?![a-z\d]|[.:-]\d)/gi;
/** A part of a UUID may have only digits. */
const UUID = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/gi;
/** The position of a number that is a whole line. The key of a record is none: it may be the number of a customer. */
const WHOLE_LINE = "line/#0.1.0.1.";
/** The number of different ids at one position from which other positions can be ruled out. */
const SAMPLE_COUNT = 5;

type VisitNumber = (position: string, number: string) => void;

export interface SerialSearchOptions {
  readonly matcher: IdMatcher;
  readonly decoder: Decoder;
  readonly deliveries: Pick<Deliveries, "ids" | "isOwed">;
  /** The JSON Pointer of the id in the response. */
  readonly pointer: string;
  /** Whether only some inputs arrive there, as in a dead letter topic. Its offsets or attempts would fit as well as an id. */
  readonly isAlternative?: boolean;
}

/**
 * The search of one sink or topic for ids that the application assigns. An id such as 17 may also be a quantity or the key of
 * another table, so it counts only at the position where the first outputs had their ids: a JSON path, a column, a sentence.
 * Two serial numbers may both fit. An output in which they differ is ambiguous.
 */
export class SerialSearch {
  readonly #options: SerialSearchOptions;
  /** The inputs whose ids have been at each position that is not ruled out. */
  readonly #sample = new Map<string, Set<number>>();
  #positions: readonly string[] = [];

  constructor(options: SerialSearchOptions) {
    this.#options = options;
  }

  /** Learns the positions if enough ids have been seen, and rules out more as the sample grows. Call it before a read from the beginning. */
  learn({ isFinal }: { readonly isFinal: boolean }): void {
    const counts = [...this.#sample].map(([position, { size }]) => ({ position, size }));
    const max = counts.reduce((most, { size }) => Math.max(most, size), 0);
    if (max < (isFinal ? 1 : SAMPLE_COUNT)) return;
    // Unless the sample shows a position, only its name does, or a line that has nothing else.
    const isShown = max >= SAMPLE_COUNT && this.#options.isAlternative !== true;
    const fitting = counts.flatMap(({ position, size }) =>
      isShown && size < max / 2 ? [] : position,
    );
    // Any table may call its key `id`, but `orderId` in the response is `order_id` in the output.
    const name = nameOf(this.#options.pointer);
    const named = fitting.filter((each) => !["", "id"].includes(name) && nameOf(each) === name);
    this.#positions =
      named.length > 0 ? named : fitting.filter((each) => isShown || each === WHOLE_LINE);
    for (const { position } of counts)
      if (!this.#positions.includes(position)) this.#sample.delete(position);
  }

  /** Returns the inputs whose ids are in a content, and adds those that it may hold to `ambiguous`. */
  find(content: Content, ambiguous?: Set<number>): readonly number[] {
    const { matcher, deliveries } = this.#options;
    const isLong = (input: number): boolean => !isSerial(deliveries.ids[input]);
    const doubtful = new Set<number>();
    const found = matcher.find(content, doubtful).filter(isLong);
    const inputsAt = this.#inputsByPosition(content);
    const readings = this.#positions.flatMap((position) => {
      const inputs = inputsAt.get(position);
      for (const input of inputs ?? []) this.#sample.get(position)?.add(input);
      return inputs === undefined ? [] : [inputs];
    });
    for (const input of [...doubtful].filter(isLong)) ambiguous?.add(input);
    for (const input of new Set(readings.flat())) {
      if (readings.every((inputs) => inputs.includes(input))) found.push(input);
      else ambiguous?.add(input);
    }
    if (readings.length === 0) this.#noteUnknownForm(inputsAt, ambiguous);
    return found;
  }

  /** Any number in such an output may be an id. A probe is left out, because its arrival would make later ones owed. */
  #noteUnknownForm(inputsAt: ReadonlyMap<string, number[]>, ambiguous?: Set<number>): void {
    for (const [position, inputs] of inputsAt) {
      const isLearning = this.#positions.length === 0;
      const sample = isLearning ? getOrCreate(this.#sample, position, () => new Set()) : undefined;
      for (const input of inputs) {
        if (this.#options.deliveries.isOwed(input)) ambiguous?.add(input);
        sample?.add(input);
      }
    }
  }

  /** Has each position with a number, even if that is no id. */
  #inputsByPosition(content: Content): Map<string, number[]> {
    const { matcher, decoder } = this.#options;
    const inputsAt = new Map<string, number[]>();
    const visit: VisitNumber = (position, number) => {
      const inputs = getOrCreate(inputsAt, position, () => []);
      const input = isSerial(number) ? matcher.indexOf(number) : undefined;
      if (input !== undefined) inputs.push(input);
    };
    for (const [index, field] of fieldsOf(content).entries()) {
      const values = (typeof field === "string" ? [field] : decoder.valuesOf(field)).map(String);
      const root = typeof content === "string" ? "line" : String(index);
      // A decoded value follows its name.
      for (const [at, value] of values.entries())
        visitNumbers(value, childOf(root, values[at - 1] ?? ""), visit);
    }
    return inputsAt;
  }
}

/**
 * The position of a number is its JSON path without array indexes, and in a text its column. If that has words, those of the
 * whole text belong to the position, because "could not save order 9" is not "saved order 9".
 */
function visitNumbers(value: unknown, path: string, visit: VisitNumber): void {
  const parsed = typeof value === "string" ? (jsonIn(value) ?? value) : value;
  if (typeof parsed === "object" && parsed !== null) {
    for (const [name, member] of Object.entries(parsed)) {
      // The key of a map may be an id.
      if (!Array.isArray(parsed)) visitNumbers(name, `${path}/*`, visit);
      visitNumbers(member, childOf(path, name), visit);
    }
    return;
  }
  const text = String(parsed).replaceAll(UUID, "");
  const [columns, sentence] = [text.split(/[|,;\t]/), wordsOf(text)];
  for (const [column, cell] of columns.entries()) {
    const [numbers, words] = [cell.match(NUMBER) ?? [], wordsOf(cell) === "" ? "" : sentence];
    for (const [at, number] of numbers.entries())
      visit(`${path}#${column}.${columns.length}.${at}.${numbers.length}.${words}`, number);
  }
}

/** Leaves out the words that have a digit, such as a hash or the name of a thread. */
function wordsOf(text: string): string {
  return (text.match(/[\p{L}\d_-]+/gu) ?? []).filter((word) => !/\d/.test(word)).join(" ");
}

function childOf(path: string, name: string): string {
  return `${path}/${name.replaceAll(/\d+/g, "")}`;
}

function jsonIn(text: string): unknown {
  try {
    return /^\s*[[{]/.test(text) ? JSON.parse(text) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the last name of a pointer or a position, in one spelling. */
function nameOf(path: string): string {
  return path.replaceAll(/^.*\/|[^a-z]/gi, "").toLowerCase();
}
