// The rule by which a run and a traffic doubt an output that may report a failure, such as `"status":"failed"`.
import { parseJson } from "../../codecs/json.ts";

/** Matches a sign of binary data: a control character other than a tab or line break, or U+FFFD, which replaces invalid UTF-8. */
export const BINARY = /[^\P{Cc}\t\n\r]|\uFFFD/u;

/**
 * A UUID, a date or a time. All unharmed outputs of a short test may share it, such as the id of a connector's run, although it
 * says nothing about success. The nil UUID may, and does not match.
 */
const STAMP =
  /[\da-f]{8}-[\da-f]{4}-[1-8][\da-f]{3}-[\da-f]{4}-[\da-f]{12}|\d+-\d\d-\d\d(?:T|\b)|\d+:\d\d(?::\d\d(?:[.,]\d+)?)?|\b\d{10,}(?:\.\d+)?\b/gi;
const TOKEN = /-?[\p{L}\d][\p{L}\d_.-]*/gu;

/** Bounds of the number of references. One cannot show what varies, and more only leave fewer deviations to excuse. */
export const REFERENCES = { min: 2, max: 100 };

/** An output's line, or the fields of its record. */
export type OutputText = readonly string[];

/** The values and fields of some inputs' outputs, with which those of other inputs are compared. */
export class OutputForms {
  readonly #shared: readonly string[];
  readonly #fields = new Set<string>();

  /** Each of the `references` has the different outputs of one input. */
  constructor(references: Iterable<readonly OutputText[]>) {
    let shared: string[] | undefined;
    for (const outputs of references) {
      const forms = outputs.map(formOf);
      const features = featuresOf(forms);
      shared = shared?.filter((each) => features.has(each)) ?? [...features];
      for (const field of forms.flatMap(({ fields }) => fields)) this.#fields.add(field);
    }
    this.#shared = shared ?? [];
  }

  /**
   * Returns a name for each way in which the outputs of one input differ: they lack a value or a field that all references
   * share, or have a field that none has. Of more than `requiredCount` outputs, a retry may have replaced the one with that field.
   */
  deviationsOf(outputs: readonly OutputText[], requiredCount: number): string[] {
    const forms = outputs.map(formOf);
    const features = featuresOf(forms);
    const added = new Set(forms.flatMap(({ fields }) => fields)).difference(this.#fields);
    const countWithout = (field: string) => forms.filter((at) => !at.fields.includes(field)).length;
    return [
      ...this.#shared.filter((each) => !features.has(each)),
      ...added.values().filter((field) => countWithout(field) < requiredCount),
    ];
  }
}

/**
 * Whether a deviation is doubted, because no unharmed input has it. `all` are the inputs in their order. One that directly
 * follows a harmed one with the deviation shows nothing, because a failure can outlast its fault. That does not hold after a
 * restart (`atRestart`), which changes a value such as a pid for good.
 */
export function isDoubted(
  deviating: ReadonlySet<number>,
  all: readonly number[],
  harm: { readonly harmed: readonly number[]; readonly atRestart: readonly number[] },
): boolean {
  const [harmed, atRestart] = [new Set(harm.harmed), new Set(harm.atRestart)];
  let isFailing = false;
  for (const input of all) {
    if (!deviating.has(input)) isFailing = false;
    else if (harmed.has(input)) isFailing ||= !atRestart.has(input);
    else if (!isFailing) return false;
  }
  return all.some((input) => deviating.has(input));
}

/** The fields of JSON are its paths without those that are null, and the fields of other text are the positions of its words. */
function formOf(texts: OutputText) {
  const [fields, values]: [string[], string[]] = [[], []];
  const visit = (value: unknown, path: string): void => {
    if (value === null) return;
    if (typeof value === "object") {
      for (const [key, each] of Object.entries(value))
        visit(each, Array.isArray(value) ? path : `${path}/${key}`);
      return;
    }
    const text = (typeof value === "string" ? value : JSON.stringify(value)).replaceAll(STAMP, "0");
    const words = text.match(TOKEN) ?? [];
    const isField = path.includes("/");
    fields.push(...(isField ? [path] : words.map((_, at) => `${path}#${at}`)));
    if (isField) values.push(`${path}=${text}`);
    // A message may have the id among its words.
    if (!isField || words.length > 1) values.push(...words.map((word) => `${path}~${word}`));
  };
  // The bytes of binary data can look like words.
  for (const [index, text] of texts.entries())
    if (!BINARY.test(text)) visit(parseJson(text) ?? text, String(index));
  return { fields: [...new Set(fields)], values };
}

/** Numbers the repetitions of each field and value, so that one output cannot stand in for another. */
function featuresOf(forms: readonly ReturnType<typeof formOf>[]): Set<string> {
  const features = new Set<string>();
  const counts = new Map<string, number>();
  for (const each of forms.flatMap(({ fields, values }) => [...fields, ...values])) {
    const count = (counts.get(each) ?? 0) + 1;
    counts.set(each, count);
    features.add(`${count} ${each}`);
  }
  return features;
}
