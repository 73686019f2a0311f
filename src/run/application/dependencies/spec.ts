// Turns the options of a run into the list of its dependencies.
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { LOOPBACK } from "../../../kit/targets/nodes/ports.ts";
import type { DependencyDescription } from "../../../timeline/run-events.ts";
import type { Dependency } from "../../relays/relays.ts";
import { withAddresses } from "../addresses/address-placeholders.ts";
import type { DeliverySpec } from "../delivery/spec.ts";
import { type DependencyOptions, longFormOf } from "../addresses/dependency-option.ts";
import { type ApplicationSpec, type Environment, targetsOf } from "../processes/spec.ts";
import { type Location, parseLocation, requiresTls } from "../addresses/location.ts";

const NAME = /^[A-Za-z_][\w.-]*$/;

/** A server besides Kafka that the application calls. Its `kind` says how the application learns its address. */
export type DependencySpec = Pick<Dependency, "name" | "listen" | "entrance" | "requiresTls"> &
  (
    | { readonly kind: "variable"; readonly location: Location }
    /** Its `text` is the given address with the host and the port written out, which means the same to every process. */
    | { readonly kind: "placeholder"; readonly location: Location; readonly text: string }
    /** The run itself is the server, and sets the variable. */
    | { readonly kind: "webhook" }
    /** Its host names resolve to the forwarder, which has an entrance for each of its ports. */
    | {
        readonly kind: "compose";
        readonly routes: readonly Pick<Dependency, "entrance" | "upstream" | "protocol">[];
      }
  );

/** Parses the option `dependencies`. `inherited` has the variables that every process inherits. Throws INVALID_ARGUMENT. */
export function dependencySpecsOf(
  option: readonly (string | DependencyOptions)[],
  application: ApplicationSpec,
  inherited: Environment,
): DependencySpec[] {
  const dependencies = option.map(longFormOf);
  const own = targetsOf(application).map(({ env }) => Object.entries(env));
  const specWith = (dependency: DependencyOptions, variables: typeof own): DependencySpec => {
    const environments = variables.map((each) => ({ ...inherited, ...Object.fromEntries(each) }));
    return specOf(dependency, environments.length > 0 ? environments : [inherited]);
  };
  // A variable such as `PGPORT: "{db.port}"` follows from a given address, so that address cannot follow from it.
  const literal = own.map((each) => each.filter(([, text]) => text?.includes("{") !== true));
  const given = dependencies.map((each) =>
    each.address === undefined ? null : specWith(each, literal),
  );
  const addresses = addressesOf(given.filter((each) => each !== null));
  const filled: typeof own = own.map((each) =>
    each.map(([name, text]) => [name, text && withAddresses(text, addresses)]),
  );
  return dependencies.map((each, index) => given[index] ?? specWith(each, filled));
}

/** Returns the real address for the placeholders of each dependency that has some. */
export function addressesOf(specs: readonly DependencySpec[]): DependencyOptions[] {
  return specs.flatMap((each) =>
    each.kind === "placeholder" ? { name: each.name, address: each.text } : [],
  );
}

/** Adds the sinks that the run itself serves. Throws INVALID_ARGUMENT if a name occurs twice. */
export function withWebhooks(
  servers: readonly DependencySpec[],
  { sinks }: DeliverySpec,
): DependencySpec[] {
  const specs = [
    ...servers,
    ...sinks.flatMap(({ webhook: name }) =>
      name === undefined ? [] : ({ kind: "webhook", name } as const),
    ),
  ];
  const names = specs.map(({ name }) => name);
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated !== undefined) fail(`The dependency ${repeated} is named twice. Remove one.`);
  return specs;
}

export function describeDependency(spec: DependencySpec): DependencyDescription {
  const { name, kind: origin } = spec;
  if (spec.kind === "compose") return { name, origin, protocol: null };
  const protocol = spec.kind === "webhook" ? "http" : spec.location.protocol;
  const isOpaque = protocol === "postgresql" && spec.requiresTls === true;
  return { name, origin, protocol: isOpaque ? "tcp" : protocol };
}

function specOf(
  { name, address, listen: listenPort }: DependencyOptions,
  environments: readonly Environment[],
): DependencySpec {
  // The text in the place of the name may be a URL with a password.
  if (!NAME.test(name))
    fail("A --dependency has no name. Use VARIABLE or NAME=ADDRESS, as in db=localhost:5432.");
  if (address === "")
    fail(`The address of ${name} is empty, or was not saved. Pass --dependency ${name}=ADDRESS.`);
  const listen = listenPort === undefined ? undefined : { host: LOOPBACK, port: listenPort };
  const common = { name, listen, requiresTls: environments.some(requiresTls) };
  if (address !== undefined) {
    const locations = environments.map((env) => locationOf(`--dependency ${name}`, address, env));
    const location = commonLocationOf(name, locations);
    return { kind: "placeholder", ...common, location, text: location.at(location.address) };
  }
  const locations = environments.flatMap((env) =>
    env[name] === undefined
      ? []
      : locationOf(`The variable ${name} of --dependency`, env[name], env),
  );
  return { kind: "variable", ...common, location: commonLocationOf(name, locations) };
}

function commonLocationOf(name: string, [location, ...others]: readonly Location[]): Location {
  if (location === undefined) {
    fail(
      `The variable ${name} of --dependency is not set. Export it, or pass --dependency ${name}=ADDRESS and use {${name}} in the command.`,
    );
  }
  const { host, port } = location.address;
  if (others.some((each) => each.address.host !== host || each.address.port !== port))
    fail(`The processes have different servers in ${name}. Give each server its own variable.`);
  return location;
}

function locationOf(subject: string, text: string, env: Environment): Location {
  try {
    return parseLocation(text, env);
  } catch (error) {
    return fail(`${subject} ${messageOf(error)}.`);
  }
}

function fail(message: string): never {
  throw new ClusterError("INVALID_ARGUMENT", message);
}
