// Reads the fields of a submitted form. An empty optional field is undefined, so its default applies.

export function textOf(form: FormData, name: string): string {
  const value = form.get(name);
  return typeof value === "string" ? value : "";
}

export function optionalTextOf(form: FormData, name: string): string | undefined {
  const text = textOf(form, name);
  return text === "" ? undefined : text;
}

export function numberOf(form: FormData, name: string): number {
  return Number(textOf(form, name));
}

export function optionalNumberOf(form: FormData, name: string): number | undefined {
  return textOf(form, name) === "" ? undefined : numberOf(form, name);
}

/** The value of a `<select>` that offers `choices`, or undefined for its empty option. */
export function choiceOf<const Choice extends string | number>(
  form: FormData,
  name: string,
  choices: readonly Choice[],
): Choice | undefined {
  return choices.find((choice) => String(choice) === textOf(form, name));
}

/** Like `exactPairsOf`, without the white space around each name and value. */
export function pairsOf(form: FormData, name: string): [name: string, value: string][] {
  return exactPairsOf(form, name).map(([key, value]) => [key.trim(), value.trim()]);
}

/** Parses lines of the form `name=value`. If a line has no name, throws in the form of a server's error, so that `ErrorNotice` names the field. */
export function exactPairsOf(form: FormData, name: string): [name: string, value: string][] {
  const lines = textOf(form, name).split(/\r?\n/);
  return lines
    .filter((line) => line.trim() !== "")
    .map((line) => {
      const position = line.indexOf("=");
      if (position < 1)
        throw new Error(`form: ${name}: the line "${line}" must have the form name=value.`);
      return [line.slice(0, position), line.slice(position + 1)];
    });
}
