// Replaces the secrets in a run's saved options with `[hidden:VARIABLE]`, and puts them back for a replay.
import { ClusterError } from "../../../client/errors.ts";
import { printable } from "../../../audit/report/text/printable.ts";
import type { Environment } from "../../application/processes/spec.ts";
import { HIDDEN, isSecretName, type Redact } from "./secrets.ts";

const MARKER = /\[hidden(?::(\w+))?\]/g;
/** The variable for a secret that no variable of the run had. A number follows it. */
const OWN_VARIABLE = "HOLDFAST_SECRET";
/** Splits off the quotes and the scheme that the reports hide together with a secret. */
const WRAPPED = /^((?:\\?["'])?(?:Bearer |Basic )?)(.*?)((?:\\?["'])?)$/s;
/** `$VARIABLE` and `{placeholder}` stand where a secret may, but are none. */
const REFERENCE = /^(\$\{?[A-Z_][A-Z\d_]*|\{[\w.-]+\})[})\]]*$/;

/** Returns a function that hides what `redact` does. Its markers name the variable of `env` that has the secret, if any. */
export function hiderOf(redact: Redact, env: Environment): Redact {
  const variables = new Map(
    Object.entries(env)
      .filter(([name]) => isSecretName(name))
      .sort(),
  );
  const variableOf = (secret: string): string => {
    let name = [...variables].find(([, value]) => value === secret)?.[0];
    for (let number = 1; name === undefined; number++)
      if (!variables.has(`${OWN_VARIABLE}_${number}`)) name = `${OWN_VARIABLE}_${number}`;
    variables.set(name, secret);
    return name;
  };
  return (text) => {
    const shown = redact(text);
    const secrets = secretsIn(text, shown) ?? [];
    return shown.replace(MARKER, () => {
      const [all = HIDDEN, before, secret, after] = WRAPPED.exec(secrets.shift() ?? HIDDEN) ?? [];
      // No shell expands an argument that is `$NAME` as a whole.
      const isReference = REFERENCE.test(String(secret)) && !(all === text && text.startsWith("$"));
      return isReference ? all : `${before}[hidden:${variableOf(String(secret))}]${after}`;
    });
  };
}

/**
 * Returns the saved options with their secrets: from the same place in `given`, if the rest of its text is the same, or
 * else from `env`. Throws INVALID_ARGUMENT, which names each variable that is missing.
 */
export function withSecrets<T>(saved: T, given: object, env: Environment): T {
  const missing = new Map<string, string>();
  function restored(value: unknown, peer: unknown, option: string): unknown {
    if (typeof value === "string") {
      if (typeof peer === "string" && secretsIn(peer, value) !== null) return peer;
      return value.replace(MARKER, (marker, name: string = OWN_VARIABLE) => {
        if (!env[name]) missing.set(name, `${name} for ${option} "${printable(value)}"`);
        return env[name] ?? marker;
      });
    }
    if (typeof value !== "object" || value === null) return value;
    const peers = new Map<string, unknown>(Object.entries(peer ?? {}));
    if (!Array.isArray(value)) {
      const entries = Object.entries(value);
      return Object.fromEntries(
        entries.map(([key, each]) => [key, restored(each, peers.get(key), option || key)]),
      );
    }
    // Any argument matches one that is hidden as a whole, so it must follow the same flag.
    return value.map((each: unknown, index) => {
      const isMoved =
        /^\[hidden\S*\]$/.test(String(each)) && peers.get(String(index - 1)) !== value[index - 1];
      return restored(each, isMoved ? undefined : peers.get(String(index)), option);
    });
  }
  // Only strings are replaced, by strings.
  const options = restored(saved, given, "") as T;
  if (missing.size === 0) return options;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `The saved run hides secrets that the replay needs. Replay it beside a holdfast.yaml with the same options, or set these variables: ${[...missing.values()].join(", ")}.`,
  );
}

/** Returns what the markers of `shown` stand for in a text, or null if the two differ elsewhere. */
function secretsIn(text: string, shown: string): string[] | null {
  const [first = "", ...parts] = shown.replace(MARKER, HIDDEN).split(HIDDEN);
  const secrets: string[] = [];
  let start = first.length;
  for (const [index, part] of parts.entries()) {
    const end = index === parts.length - 1 ? text.lastIndexOf(part) : text.indexOf(part, start + 1);
    if (end <= start) return null;
    secrets.push(text.slice(start, end));
    start = end + part.length;
  }
  return text.startsWith(first) && start === text.length ? secrets : null;
}
