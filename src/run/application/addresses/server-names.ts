// Finds the names under which a server that the application calls can become a dependency.
import { lookup } from "node:dns/promises";
import { type Address, addressText } from "../../../base/address.ts";
import { parseLocation, schemeAt } from "./location.ts";

type Variables = Readonly<Record<string, string | undefined>>;

/**
 * Resolves with the value of `--dependency` for a server, which is a variable with its address or else `NAME=ADDRESS`, and with
 * the variables and the subjects in `allow` that lead to it.
 */
export async function namesOf(server: Address, env: Variables, allow: readonly string[]) {
  const hosts = allow.flatMap((entry) => {
    const [, subject, port] = /^server-without-fault:(.+?(:\d+)?)$/.exec(entry) ?? [];
    return subject === undefined ? [] : [[subject, port ? subject : `${subject}:${server.port}`]];
  });
  const aliases = await variablesNaming(server, {
    ...Object.fromEntries(hosts),
    ...env,
  } as Variables);
  const variable = aliases.find((name) => name in env);
  return { dependency: variable ?? `${nameOf(server)}=${addressText(server)}`, aliases };
}

/** Returns the name of a server as a dependency, such as "postgres" or "server9200". */
export function nameOf({ port }: Address): string {
  return schemeAt(port) ?? `server${port}`;
}

/** Resolves with the names of the variables whose URL or `HOST:PORT` leads to a server. */
export async function variablesNaming(server: Address, env: Variables): Promise<string[]> {
  const names = Object.entries(env).map(async ([name, value = ""]) => {
    const named = addressIn(value, env);
    if (named?.port !== server.port) return [];
    const found = await lookup(named.host, { all: true }).catch(() => []);
    return found.some((each) => each.address === server.host) ? [name] : [];
  });
  return (await Promise.all(names)).flat();
}

export function addressIn(text: string, env: Variables): Address | null {
  try {
    return parseLocation(text, env).address;
  } catch {
    return null;
  }
}
