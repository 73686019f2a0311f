// `{NAME}`, `{NAME.host}` and `{NAME.port}`, which stand for the address of a dependency.
import { type DependencyOptions, longFormOf } from "./dependency-option.ts";
import { parseLocation } from "./location.ts";

/** Replaces the placeholders of each dependency with its real address. */
export function withAddresses(
  text: string,
  options: readonly (string | DependencyOptions)[] = [],
): string {
  return options
    .map(longFormOf)
    .reduce(
      (result, { name, address }) =>
        address === undefined ? result : filled(result, name, address),
      text,
    );
}

/** Spring's `${db.host}` and Camel's `{{db.host}}` are left to the application. */
function filled(text: string, name: string, address: string): string {
  return text.replaceAll(/(?<![${])\{([\w.-]+)\}/g, (placeholder, inner) => {
    if (inner === `${name}.host`) return parseLocation(address).address.host;
    if (inner === `${name}.port`) return String(parseLocation(address).address.port);
    return inner === name ? address : placeholder;
  });
}
