/** Like `map`, but goes on after an error. Then throws the first, with a line for each error in its message. */
export function mapAll<T, R>(items: readonly T[], convert: (item: T, index: number) => R): R[] {
  const results: R[] = [];
  const errors: Error[] = [];
  for (const [index, item] of items.entries()) {
    try {
      results.push(convert(item, index));
    } catch (error) {
      errors.push(error as Error);
    }
  }
  const message = [...new Set(errors.map((error) => error.message))].join("\n");
  if (errors[0] !== undefined) throw Object.assign(errors[0], { message });
  return results;
}
