// The CLI loads this file when it starts, so it imports no code.

/** A server besides Kafka that the application calls. */
export interface DependencyOptions {
  /** The variable that has its address or, with `address`, the name of its placeholder. */
  readonly name: string;
  /** A URL or `HOST:PORT`. */
  readonly address?: string | undefined;
  /** The port of its relay on 127.0.0.1, for an application whose config file has the address. Default: a free port. */
  readonly listen?: number | undefined;
}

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
