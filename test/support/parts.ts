/**
 * Returns part `I/N` of a list, counted from 1: every Nth item. The N parts together contain
 * every item once. The nightly tier runs one part of a long list, and the weekly tier all.
 */
export function partOf<Item>(items: readonly Item[], part: string): Item[] {
  const [, index = NaN, count = NaN] = (/^(\d+)\/(\d+)$/.exec(part) ?? []).map(Number);
  if (!(index >= 1 && index <= count)) {
    throw new Error(`Invalid part "${part}": expected I/N with I from 1 to N, such as 2/4`);
  }
  return items.filter((_, at) => at % count === index - 1);
}
