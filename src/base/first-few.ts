const MAX_SHOWN = 5;

/** Returns the first few problems, and a count of the others. A message with all of them can be far larger than its input. */
export function firstFew(problems: readonly string[]): readonly string[] {
  const omitted = problems.length - MAX_SHOWN;
  return omitted > 0 ? [...problems.slice(0, MAX_SHOWN), `and ${omitted} more`] : problems;
}
