// The CLI loads this file when it starts, so it imports no code.
import type { DependencyOptions } from "../options.ts";

/** Returns an element of the option `dependencies` in its long form. */
export function longFormOf(option: string | DependencyOptions): DependencyOptions {
  if (typeof option !== "string") return option;
  const [, name = option, address] = /^([^=]*)=(.*)$/s.exec(option) ?? [];
  return { name, address };
}

/** Replaces `{name}`, but not the `${name}` of a shell. */
export function withPlaceholder(text: string, name: string, value: string): string {
  return text.replaceAll(`{${name}}`, (match, index: number) =>
    text[index - 1] === "$" ? match : value,
  );
}

/** Replaces the placeholder of each dependency with its real address. */
export function withAddresses(
  text: string,
  options: readonly (string | DependencyOptions)[] = [],
): string {
  return options
    .map(longFormOf)
    .reduce(
      (result, { name, address }) =>
        address === undefined ? result : withPlaceholder(result, name, address),
      text,
    );
}
