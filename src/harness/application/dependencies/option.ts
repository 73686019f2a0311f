// The CLI loads this file when it starts, so it imports no code.
import type { DependencyOptions } from "../options.ts";

/** Returns an element of the option `dependencies` in its long form. */
export function longFormOf(option: string | DependencyOptions): DependencyOptions {
  if (typeof option !== "string") return option;
  const [, name = option, address] = /^([^=]*)=(.*)$/s.exec(option) ?? [];
  return { name, address };
}
