import type { Deliveries } from "../../../../audit/checks/inputs/deliveries.ts";
import type { IdFinder } from "../../../../audit/checks/evidence/id-matcher.ts";
import { OutputCounter } from "../../../../audit/checks/inputs/outputs.ts";
import type { SinkGap } from "../../../../timeline/run-events.ts";
import { beginningOf, digestOf } from "../common/text.ts";

/** The start of a JSON value. The rest is not checked, because a crash may have left half of a line before a whole one. */
const JSON_START = /^\s*(?:\{|\[\s*["[{])/;
const TIME =
  /\d+-\d\d-\d\dT|(?<=\d) ?[nµum]?s\b|\b(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec|[AP]M)\b/g;
const WORD = /[\p{L}\d][\p{L}\d_-]*/gu;
/** A hash, a UUID or a random key. Another line may by chance have no digit in its place. */
const RANDOM = /^(?=.*\d)(?=.*\p{L}).{6}/u;
const MIN_RANDOM_LENGTH = 6;

/**
 * Finds the inputs that a sink has only in a new kind of line, such as `ERROR gave up on order 17` in place of
 * `billed order 17`. The form of a line is the words before its first id, apart from numbers and times.
 */
export class LineForms {
  readonly #sink: string;
  readonly #deliveries: Deliveries;
  readonly #matcher: IdFinder;
  /** For each form from before the first fault, a line that had it. */
  readonly #known = new Map<string, { readonly line: string; readonly words: string[] }>();
  /** The different lines of each input from that time, and the max number of them. */
  readonly #early = new OutputCounter();
  #earlyCount = 0;
  /** By input, what the final read has: its different lines of a known form, their number, and one of a new form. */
  readonly #final = new OutputCounter();
  readonly #finalCounts = new Map<number, number>();
  readonly #newLines = new Map<number, string>();

  constructor(sink: string, deliveries: Deliveries, matcher: IdFinder) {
    this.#sink = sink;
    this.#deliveries = deliveries;
    this.#matcher = matcher;
  }

  /** Takes each line with an id. If the first fault precedes all output, as it may for a command, the first line sets the form. */
  add(line: string, inputs: readonly number[], isFinal: boolean): void {
    const [first = -1] = inputs;
    if (!this.#deliveries.hasStepBegun || this.#known.size === 0) {
      const words = this.#wordsOf(line, first);
      this.#known.set(formOf(words), { line, words });
      this.#earlyCount = Math.max(this.#earlyCount, this.#early.add(first, digestOf(line)));
    }
    if (!isFinal) return;
    const isKnown = JSON_START.test(line) || this.#isKnown(this.#wordsOf(line, first));
    for (const input of inputs) {
      if (!isKnown) this.#newLines.set(input, line);
      else if (this.#final.add(input, digestOf(line)) > 0)
        this.#finalCounts.set(input, (this.#finalCounts.get(input) ?? 0) + 1);
    }
  }

  /** The ordinary inputs that lack an output in the final read unless a line of a new form counts. */
  get gap(): SinkGap {
    const { requiredCount = 1 } =
      this.#deliveries.sinks.find(({ name }) => name === this.#sink) ?? {};
    // A slow second output may have had no time to show its form before the first fault.
    const minCount = Math.min(requiredCount, this.#earlyCount);
    const inputs = [...this.#newLines.keys()].filter(
      (input) =>
        this.#deliveries.kindOf(input) === "ordinary" &&
        (this.#finalCounts.get(input) ?? 0) < minCount,
    );
    const [known] = this.#known.values();
    const line = beginningOf(this.#newLines.get(inputs[0] ?? -1) ?? "");
    return { kind: "new-form", inputs, line, earlierLine: beginningOf(known?.line ?? "") };
  }

  #isKnown(words: readonly string[]): boolean {
    if (this.#known.has(formOf(words))) return true;
    return [...this.#known].some(([form, known]) => {
      const isFixed = (word: string, at: number): boolean =>
        word.length < MIN_RANDOM_LENGTH || !RANDOM.test(known.words[at] ?? "");
      return formOf(words.filter(isFixed)) === form;
    });
  }

  #wordsOf(line: string, input: number): string[] {
    if (JSON_START.test(line)) return ["{"];
    let end = line.indexOf(this.#deliveries.ids[input] ?? "");
    // A fed id has other spellings, such as its UUID.
    if (end < 0)
      end = line.indexOf(
        line.split(/[^\w.+-]/).find((each) => this.#matcher.find(each).length > 0) ?? "",
      );
    return line.slice(0, end).replaceAll(TIME, " ").match(WORD) ?? [];
  }
}

function formOf(words: readonly string[]): string {
  return words.filter((word) => !/\d/.test(word)).join(" ");
}
