/** Returns "1 record" or "1,200 records", with an optional adjective. */
export function records(count: number, adjective = ""): string {
  const noun = count === 1 ? "record" : "records";
  return [count.toLocaleString("en-US"), adjective, noun].filter((word) => word !== "").join(" ");
}

/** Returns the singular or the plural form, whichever agrees with `count`. */
export function agree(count: number, singular: string, plural: string): string {
  return count === 1 ? singular : plural;
}

/** Returns "a", "a and b" or "a, b and c". */
export function list(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}

/** Quotes a name that a client chose, such as a group id, and escapes its control characters. */
export function quote(name: string): string {
  return JSON.stringify(name);
}
