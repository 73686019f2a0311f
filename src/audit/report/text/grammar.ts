// The parts of a sentence: counts, plurals, lists, and the words for a code.

/** A table with the words for each code of a union. */
export type WordsByCode<Union extends { readonly code: string }, Words> = {
  readonly [Code in Union["code"]]: (item: Union & { readonly code: Code }) => Words;
};

const MAX_LISTED_ITEMS = 5;

/** For example "12,345". */
export function formatCount(count: number): string {
  return count.toLocaleString("en-US");
}

/** For example "1,200 sent, 7 stored". A null count is unknown. */
export function formatCounts(counts: Record<string, number | null>, separator = ", "): string {
  const textOf = (count: number | null) => (count === null ? "unknown" : formatCount(count));
  const texts = Object.entries(counts).map(([name, count]) => `${textOf(count)} ${name}`);
  return texts.join(separator);
}

export function withoutZeros(counts: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));
}

/** For example "1 record" or "1,200 records". */
export function countOf(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** Joins the first few items with commas, and counts the rest. */
export function formatList(items: readonly string[], maxItems = MAX_LISTED_ITEMS): string {
  const listed = items.slice(0, maxItems).join(", ");
  const rest = items.length - maxItems;
  return rest > 0 ? `${listed} and ${formatCount(rest)} more` : listed;
}

/** Looks up the words for an item's code. */
export function wordsOf<Union extends { readonly code: string }, Words>(
  table: WordsByCode<Union, Words>,
  item: Union,
): Words {
  const code: Union["code"] = item.code;
  return table[code](item);
}

/** Returns "1 record" or "1,200 records", with an optional adjective. */
export function records(count: number, adjective = ""): string {
  return countOf(count, `${adjective} record`.trimStart());
}

/** Returns the singular or the plural form, whichever agrees with `count`. */
export function agree(count: number, singular: string, plural: string): string {
  return count === 1 ? singular : plural;
}

/** Returns "a", "a and b" or "a, b and c". */
export function list(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}
