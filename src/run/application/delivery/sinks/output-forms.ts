import type { Deliveries } from "../../../../audit/checks/inputs/deliveries.ts";
import type { IdMatcher } from "../../../../audit/checks/evidence/id-matcher.ts";
import { OutputCounter } from "../../../../audit/checks/inputs/outputs.ts";
import { tokensOf } from "../../../../audit/checks/inputs/tokens.ts";
import type { SinkGap } from "../../../../timeline/run-events.ts";
import { beginningOf } from "../common/text.ts";
import type { Row } from "./rows.ts";

/** The start of a JSON value. The rest is not checked, because a crash may have left half of a line before a whole one. */
const JSON_START = /^\s*(?:\{|\[\s*["[{])/;
/** A hash, a UUID or a random key. Another line may by chance have no digit in its place. */
const RANDOM = /^(?=.*\d)(?=.*\p{L}).{6}/u;
const MIN_RANDOM_LENGTH = 6;
/** Bounds of the number of early inputs. The min holds only if the first fault leaves fewer than two, which cannot show what varies. */
const SAMPLE = { min: 10, max: 1_000 };

/**
 * Finds the inputs that a sink has only in a new form, such as `order 17 failed` in place of `order 17 billed`. The outputs of an
 * input must have the words that those of every early input had. A line of text counts only if it also starts as an early one did.
 */
export class OutputForms {
  readonly #sink: string;
  readonly #deliveries: Deliveries;
  readonly #matcher: IdMatcher;
  /** The tokens before the id in the early lines, by their words. */
  readonly #starts = new Map<string, readonly string[]>();
  /** The texts of the different outputs of each early input. */
  readonly #early = new Map<number, string[]>();
  readonly #counters = { early: new OutputCounter(), final: new OutputCounter() };
  #sampleCount = SAMPLE.min;
  #required: readonly string[] | undefined;
  /** By input, the final read's number of different outputs, the required words that they lack, and then the last of them. */
  readonly #final = new Map<number, { count: number; lacking: readonly string[]; text: string }>();

  constructor(sink: string, deliveries: Deliveries, matcher: IdMatcher) {
    this.#sink = sink;
    this.#deliveries = deliveries;
    this.#matcher = matcher;
  }

  /** Takes each output. If the first fault precedes all output, as it may for a command, the first outputs count as early. */
  add(row: Row, digest: number, isFinal: boolean): void {
    const { hasStepBegun } = this.#deliveries;
    if (row.isLine && (!hasStepBegun || this.#starts.size === 0)) {
      const start = this.#startOf(row);
      this.#starts.set(wordsOf(start).join(), start);
    }
    const inputs = row.inputs.filter((input) => this.#deliveries.kindOf(input) === "ordinary");
    let text: string | undefined;
    for (const input of inputs) {
      if (this.#early.size >= (hasStepBegun ? this.#sampleCount : SAMPLE.max)) break;
      if (this.#counters.early.add(input, digest) === 0) continue;
      this.#early.getOrInsert(input, []).push((text ??= this.#matcher.textOf(row.content)));
      this.#required = undefined;
    }
    if (!hasStepBegun) this.#sampleCount = this.#early.size < 2 ? SAMPLE.min : 0;
    else if (isFinal) this.#addFinal({ ...row, inputs }, digest, this.#isKnown(row));
  }

  #addFinal({ content, inputs }: Row, digest: number, isKnown: boolean): void {
    const text = this.#matcher.textOf(content);
    const words = isKnown ? wordsIn(text) : [];
    for (const input of inputs) {
      const count = this.#counters.final.add(input, digest);
      const lacking = without(this.#final.get(input)?.lacking ?? this.#requiredWords, words);
      if (count > 0)
        this.#final.set(input, { count, lacking, text: lacking.length > 0 ? text : "" });
    }
  }

  /** The ordinary inputs that have enough outputs in the final read only if one of a new form counts. */
  get gap(): SinkGap {
    // A row may change after its first read, as a pending one does. What no early input has kept is not required.
    const gone = commonTo(
      [...this.#early.keys()].map((input) => this.#final.get(input)?.lacking ?? []),
    );
    const others = [...this.#final].filter(
      ([, { count, lacking }]) =>
        count >= this.#requiredCount &&
        without(commonTo([lacking, this.#requiredWords]), gone).length > 0,
    );
    const line = beginningOf(others[0]?.[1].text ?? "");
    const earlierLine = beginningOf(this.#early.values().next().value?.at(-1) ?? "");
    return { kind: "new-form", inputs: others.map(([input]) => input), line, earlierLine };
  }

  get #requiredCount(): number {
    return this.#deliveries.sinks.find(({ name }) => name === this.#sink)?.requiredCount ?? 1;
  }

  /** Each word is listed once for each output that must have it. */
  get #requiredWords(): readonly string[] {
    if (this.#required !== undefined) return this.#required;
    const early = [...this.#early.values()].map((texts) => texts.slice(0, this.#requiredCount));
    // A slow second output may have had no time to show its form before the first fault.
    const count = Math.max(...early.map(({ length }) => length));
    const complete = early.filter(({ length }) => length === count);
    // The application's own ids may have words, such as a prefix that a restart changes.
    const [input = -1] = this.#early.keys();
    const ofId = tokensOf(this.#deliveries.ids[input] ?? "");
    const common = commonTo(complete.map((texts) => texts.flatMap(wordsIn)));
    return (this.#required = common.filter((word) => !ofId.includes(word)));
  }

  #isKnown(row: Row): boolean {
    if (!row.isLine || JSON_START.test(String(row.content))) return true;
    const start = this.#startOf(row);
    if (this.#starts.has(wordsOf(start).join())) return true;
    return [...this.#starts].some(([words, known]) => {
      const isFixed = (token: string, at: number): boolean =>
        token.length < MIN_RANDOM_LENGTH || !RANDOM.test(known[at] ?? "");
      return wordsOf(start.filter(isFixed)).join() === words;
    });
  }

  #startOf({ content, inputs: [input = -1] }: Row): string[] {
    const line = String(content);
    if (JSON_START.test(line)) return ["{"];
    let end = line.indexOf(this.#deliveries.ids[input] ?? "");
    // A fed id has other spellings, such as its UUID.
    if (end < 0)
      end = line.indexOf(
        line.split(/[^\w.+-]/).find((each) => this.#matcher.find(each).length > 0) ?? "",
      );
    return tokensOf(line.slice(0, end));
  }
}

function wordsOf(tokens: readonly string[]): string[] {
  return tokens.filter((token) => !/\d|^(?:true|false|null|none|nil)$/i.test(token));
}

/** Returns the different words of an output, and an empty one, so that an output without words is required too. */
function wordsIn(text: string): string[] {
  return ["", ...new Set(wordsOf(tokensOf(text)))];
}

/** Removes one occurrence for each of `others`. */
function without(words: readonly string[], others: readonly string[]): string[] {
  const counts = Map.groupBy(others, (word) => word);
  return words.filter((word) => counts.get(word)?.pop() === undefined);
}

function commonTo([first = [], ...rest]: readonly (readonly string[])[]): readonly string[] {
  return rest.reduce((common, words) => without(common, without(common, words)), first);
}
