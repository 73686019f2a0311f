// Tells the data in a sentence, such as the name in "saved order 7 for alice", from the words that say what happened.
import { groupBy } from "../../../base/group-by.ts";
import { getOrCreate } from "./collections.ts";

/** The inputs whose ids have been at each position. A position ends with a dot and the words of its sentence. */
type Sample = ReadonlyMap<string, ReadonlySet<number>>;

/** Fewer different words in one place may be outcomes, such as `saved` and `declined`. */
const MIN_DIFFERENT_COUNT = 5;
/** With fewer fixed words, as in "order 7 declined", the varying one may be all that tells what happened. */
const MIN_FIXED_COUNT = 2;
/** A word that may stand in the place of a result. */
const FAILURE =
  /^(?:no|not|none|null|nil|undefined|unknown|false|missing|invalid|lost|denied|pending)$|error|exception|fail|timeout|abort|cancel|reject|refus|declin|drop|skip|discard|retry/i;
const ANY = "*";

/**
 * Returns a function that replaces the words of a position that are data in the sample. Other positions stay as they are,
 * so that an id in them remains ambiguous.
 */
export function generalizerOf(sample: Sample): (position: string) => string {
  const varyingByForm = new Map<string, boolean[]>();
  for (const [form, entries] of groupBy([...sample], ([position]) => formOf(position))) {
    const sentences = entries.flatMap(([position, inputs]) => {
      const { words } = partsOf(position);
      return Array.from(inputs, () => words);
    });
    const isVarying = (sentences[0] ?? []).map((_, at) =>
      isData(sentences.map((each) => each[at])),
    );
    // If an input has several such sentences, they are the stages of its processing.
    const inputCount = new Set(entries.flatMap(([, inputs]) => [...inputs])).size;
    const fixedCount = isVarying.filter((each) => !each).length;
    if (fixedCount >= MIN_FIXED_COUNT && sentences.length < 2 * inputCount)
      varyingByForm.set(form, isVarying);
  }
  return (position) => {
    const [{ prefix, words }, isVarying] = [partsOf(position), varyingByForm.get(formOf(position))];
    if (isVarying === undefined || words.some((word) => FAILURE.test(word))) return position;
    return prefix + words.map((word, at) => (isVarying[at] === true ? ANY : word)).join(" ");
  };
}

/** Joins the positions that become equal. */
export function merged(
  sample: Sample,
  generalize: (position: string) => string,
): Map<string, Set<number>> {
  const result = new Map<string, Set<number>>();
  for (const [position, inputs] of sample) {
    const all = getOrCreate(result, generalize(position), () => new Set<number>());
    for (const input of inputs) all.add(input);
  }
  return result;
}

/** Whether the words in one place are many, and none is the usual one, as the word for success would be. */
function isData(words: readonly (string | undefined)[]): boolean {
  const groups = [...groupBy(words, (word) => word).values()];
  return (
    groups.length >= MIN_DIFFERENT_COUNT && groups.every(({ length }) => length < words.length / 2)
  );
}

function partsOf(position: string): { prefix: string; words: string[] } {
  const start = position.lastIndexOf(".") + 1;
  return { prefix: position.slice(0, start), words: position.slice(start).split(" ") };
}

/** Returns what the positions have in common that differ only in some words. */
function formOf(position: string): string {
  const { prefix, words } = partsOf(position);
  return prefix + String(words.length);
}
