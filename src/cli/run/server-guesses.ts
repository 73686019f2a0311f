// Guesses from where an application takes the address of a server, so that `holdfast init` can put a relay there.
import { type Address, addressText, parseAddress } from "../../base/address.ts";
import {
  addressIn,
  nameOf,
  variablesNaming,
} from "../../run/application/addresses/server-names.ts";
import { longFormOf } from "../../run/application/addresses/dependency-option.ts";
import {
  type Environment,
  processesOf,
  serverVariablesOf,
} from "../../run/application/processes/spec.ts";
import type { Observation } from "../../run/engine/init/observation.ts";
import type { RunOptions } from "../../run/engine/options/options.ts";
import { LOOPBACK } from "../../kit/targets/nodes/ports.ts";

/** An addition to the description of an application. */
export interface Guess {
  /** Such as "feed topic:orders". No name is tried twice. */
  readonly name: string;
  apply(options: RunOptions): RunOptions;
  /** Whether a trial with this guess confirms it. */
  holds(seen: Observation): boolean;
}

/** The surroundings of the application. */
export interface Machine {
  /** The variables that it inherits. */
  readonly env: Environment;
  isListening(port: number): Promise<boolean>;
}

/** Resolves with a guess for each place that has the address of one of the servers, which are given as `IP:PORT`. */
export async function dependencyGuessesOf(
  servers: readonly string[],
  options: RunOptions,
  machine: Machine,
): Promise<Guess[]> {
  const guesses = new Map<string, Guess["apply"]>();
  for (const server of servers.flatMap((each) => parseAddress(each) ?? [])) {
    for (const name of await variablesNaming(server, serverVariablesOf(options, machine.env)))
      guesses.set(name, (earlier) => withDependency(earlier, name));
    const name = nameOf(server);
    const route = (earlier: RunOptions) => withPlaceholders(earlier, server, machine.env);
    if (JSON.stringify(route(options)) !== JSON.stringify(options))
      guesses.set(name, (earlier) =>
        withDependency(route(earlier), `${name}=${addressText(server)}`),
      );
  }
  for (const each of options.dependencies ?? []) guesses.delete(longFormOf(each).name);
  return Array.from(guesses, ([name, apply]) => ({
    name: `dependency ${name}`,
    apply,
    holds: ({ called }) => called.includes(name),
  }));
}

/** Resolves with the running servers on this machine that a variable of the application names. */
export async function localServersOf(options: RunOptions, machine: Machine): Promise<string[]> {
  if (processesOf(options).length === 0) return [];
  const env = serverVariablesOf(options, machine.env);
  const servers = Object.entries(env).map(async ([name, value = ""]) => {
    const address = addressIn(/.port$/i.test(name) ? `${LOOPBACK}:${value}` : value, env);
    if (address === null || !["localhost", LOOPBACK].includes(address.host)) return [];
    return (await machine.isListening(address.port)) ? `${LOOPBACK}:${address.port}` : [];
  });
  return (await Promise.all(servers)).flat();
}

function withDependency(options: RunOptions, dependency: string): RunOptions {
  return { ...options, dependencies: [...(options.dependencies ?? []), dependency] };
}

/** Puts the placeholders of a server in the place of its address: in the command, and in variables such as DB_PORT. */
function withPlaceholders(
  options: RunOptions,
  server: Address,
  inherited: Environment,
): RunOptions {
  const name = nameOf(server);
  const port = String(server.port);
  const inText = (text: string): string =>
    text
      .replaceAll(new RegExp(String.raw`(?:localhost|${server.host}):${port}\b`, "g"), `{${name}}`)
      .replaceAll(new RegExp(String.raw`(?<=^|\s|port=)${port}(?![\w.])`, "gi"), `{${name}.port}`);
  const variables = { ...inherited, ...options.env };
  const env = { ...options.env };
  for (const [variable, value] of Object.entries(options.env ?? {}))
    // A variable with a URL is a dependency by itself. Others have text such as "host=localhost port=5432".
    if (addressIn(value, variables) === null && value !== port) env[variable] = inText(value);
  for (const [variable, value] of Object.entries(variables)) {
    const prefix = /^(.*)port$/i.exec(variable)?.[1];
    if (prefix === undefined || value !== port) continue;
    const host = Object.keys(variables).find(
      (each) =>
        each.startsWith(prefix) && /^(host(name)?|server)$/i.test(each.slice(prefix.length)),
    );
    if (host !== undefined) env[host] = `{${name}.host}`;
    env[variable] = `{${name}.port}`;
  }
  return {
    ...options,
    ...(options.command && { command: options.command.map(inText) }),
    ...(Object.keys(env).length > 0 && { env }),
  };
}
