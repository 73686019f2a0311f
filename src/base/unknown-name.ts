/** Returns the message for a value that is not one of `names`. */
export function unknownName(what: string, value: unknown, names: readonly string[]): string {
  const problem =
    value === undefined ? `missing ${what}` : `unknown ${what} ${JSON.stringify(value)}`;
  return `${problem}; the choices are ${names.join(", ")}`;
}
