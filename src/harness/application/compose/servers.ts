// Finds the services of a project that the application may call, and leads its calls to the run's relays.
import { parseAddress } from "../../../base/address.ts";
import {
  hasUrlWithTls,
  type Location,
  parseLocation,
  requiresTls,
} from "../dependencies/location.ts";
import {
  checkFeedIsReadable,
  type SchemaRegistrySpec,
  withSchemaRegistry,
} from "../dependencies/schema-registry.ts";
import type { Environment, Program } from "../processes/spec.ts";
import {
  commandLineOf,
  extraHostsOf,
  fixedPortsOf,
  hostNamesOf,
  type Project,
  replicasOf,
  type Service,
} from "./model.ts";
import { type ComposePlan, needsApplication } from "./plan.ts";
import { hasSchemaRegistry } from "./roles.ts";

/** A service whose host names can resolve to a relay. */
export interface Server {
  readonly service: string;
  readonly hosts: readonly string[];
  /** The TCP ports that it exposes, and those at which the application's variables and commands name it. */
  readonly ports: readonly number[];
  /** Those that the relay must not read, as when a client requires the TLS that PostgreSQL's relay would decline. */
  readonly opaquePorts: readonly number[];
  /** Whether the application's variables require TLS of every PostgreSQL. */
  readonly requiresTls?: boolean;
}

/** How the application's containers reach the relays. */
export interface Detour {
  readonly servers: readonly Server[];
  /** The address to which their host names resolve. */
  readonly address: string;
  /** The URL of each webhook, by its variable. */
  readonly variables: Readonly<Record<string, string>>;
}

/**
 * Returns the services for which a relay can stand in, first those that the application names, and then those with a published
 * port: a migration may have the image and the ports of its database. `exposedPortsOf` returns
 * the ports of a service's container as the engine lists them, such as `5432/tcp`. `processes` are the application's
 * programs on this machine.
 */
export function serversOf(
  { project, roles }: Pick<ComposePlan, "project" | "roles">,
  exposedPortsOf: (service: string) => readonly string[],
  processes: readonly Program[] = [],
): Server[] {
  const all = Object.entries(project.services);
  const applications = all.flatMap(([name, each]) =>
    roles.get(name) === "application" ? [each] : [],
  );
  const named = applications.flatMap(locationsIn);
  const tls = (applications.some(({ environment = {} }) => requiresTls(environment)) ||
    processes.some(processRequiresTls)) && { requiresTls: true };
  const servers = all.flatMap(([service, each]) => {
    if (roles.get(service) === "job" || needsApplication({ project, roles }, service)) return [];
    const exposed = exposedPortsOf(service);
    // A relay has one upstream, and cannot forward UDP.
    if (replicasOf(each) !== 1 || each.network_mode !== undefined) return [];
    if (exposed.some((port) => !port.endsWith("/tcp"))) return [];
    const hosts = hostNamesOf(project, service);
    const own = named.filter(({ address }) => hosts.includes(address.host));
    const namedPorts = own.map(({ address }) => address.port);
    const opaquePorts = own.flatMap(({ address, protocol }) =>
      protocol === "tcp" ? address.port : [],
    );
    const ports = [
      ...new Set([...namedPorts, ...exposed.map((port) => Number.parseInt(port, 10))]),
    ];
    return ports.length === 0
      ? []
      : {
          server: { service, hosts, ports, opaquePorts, ...tls },
          rank: [namedPorts, fixedPortsOf(each), ports].findIndex(({ length }) => length > 0),
        };
  });
  return servers.sort((a, b) => a.rank - b.rank).map(({ server }) => server);
}

/**
 * Returns the ports at which the services name this machine, if Kafka is advertised under the same name. That name then
 * resolves to the forwarder, which has to pass these ports on.
 */
export function hostPortsOf({ project, kafka }: ComposePlan): number[] {
  return Object.values(project.services)
    .flatMap(locationsIn)
    .filter(
      ({ address: { host } }) => host === "host.docker.internal" && kafka.hosts.includes(host),
    )
    .map(({ address }) => address.port);
}

/** Changes only the application's view of the servers. Jobs, health checks and `docker compose exec` stay direct. */
export function withDetour(
  project: Project,
  roles: ComposePlan["roles"],
  { servers, address, variables }: Detour,
): Project {
  const hosts = servers.flatMap((each) => each.hosts);
  const services = Object.entries(project.services).map(([name, service]): [string, Service] => [
    name,
    {
      ...service,
      ...(roles.get(name) === "application" &&
        service.network_mode === undefined && {
          extra_hosts: extraHostsOf(service, hosts, address),
          environment: { ...service.environment, ...variables },
        }),
    },
  ]);
  return { ...project, services: Object.fromEntries(services) };
}

/** Gives the application's containers the run's schema registry: as the placeholder, and in the variables unless the project has its own. */
export function withSchemaRegistryAt(
  project: Project,
  roles: ComposePlan["roles"],
  url: string,
): Project {
  const setsVariables = !hasSchemaRegistry(project);
  const routed = (command: readonly string[], env: Environment = {}): Program =>
    // Compose reads a dollar sign, as in a password, as the start of a variable.
    withSchemaRegistry({ command, env }, url.replaceAll("$", "$$$$"), setsVariables);
  const inWords = (words: Service["command"]): Service["command"] =>
    typeof words === "string" ? routed([words]).command[0] : words && [...routed(words).command];
  const services = Object.entries(project.services).map(([name, service]): [string, Service] => {
    if (roles.get(name) !== "application") return [name, service];
    const { command, entrypoint } = service;
    const { env } = routed([], environmentOf(service));
    return [
      name,
      {
        ...service,
        command: inWords(command),
        entrypoint: inWords(entrypoint),
        environment: Object.fromEntries(
          Object.entries(env).map(([key, value]) => [key, value ?? null]),
        ),
      },
    ];
  });
  return { ...project, services: Object.fromEntries(services) };
}

/** Throws INVALID_ARGUMENT if the application would look for the feed's schema in another registry. */
export function checkRegistryOf(
  { project, roles }: ComposePlan,
  registry: SchemaRegistrySpec,
  processes: readonly Program[],
): void {
  const programs = Object.entries(project.services)
    .filter(([name]) => roles.get(name) === "application")
    .map(([, each]) => ({ command: [commandLineOf(each)], env: environmentOf(each) }));
  const setsVariables = !hasSchemaRegistry(project);
  checkFeedIsReadable({ ...registry, setsVariables }, [...programs, ...processes]);
}

function processRequiresTls({ command, env }: Program): boolean {
  const all = { ...process.env, ...env };
  return requiresTls(all) || hasUrlWithTls([...command, ...Object.values(all)].join(" "));
}

function environmentOf({ environment = {} }: Service): Environment {
  return Object.fromEntries(
    Object.entries(environment).map(([key, value]) => [key, value ?? undefined]),
  );
}

/** Finds URLs, `HOST:PORT`, and pairs of variables such as `PGHOST` and `PGPORT`. */
function locationsIn(service: Service): Pick<Location, "address" | "protocol">[] {
  const { environment = {} } = service;
  const pairs = Object.entries(environment).flatMap(
    ([name, host]) =>
      parseAddress(`${host}:${environment[name.replace(/HOST(NAME)?$/, "PORT")]}`) ?? [],
  );
  const text = [commandLineOf(service), ...Object.values(environment)].join(" ");
  const locations = Array.from(
    text.matchAll(/[\w+:]+:\/\/[^\s"',]+|[\w.-]+:\d+/g),
    ([each]) => each,
  );
  return [
    ...pairs.map((address) => ({ address, protocol: null })),
    ...locations.flatMap((location) => {
      try {
        return parseLocation(location);
      } catch {
        // Not every URL names a server.
        return [];
      }
    }),
  ];
}
