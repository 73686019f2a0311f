// Finds the services of a project that the application may call, and leads its calls to the run's relays.
import { parseAddress } from "../../../base/address.ts";
import type { NoRelayReason } from "../../../timeline/run-events.ts";
import { hasUrlWithTls, type Location, parseLocation, requiresTls } from "../addresses/location.ts";
import {
  checkFeedIsReadable,
  type SchemaRegistrySpec,
  withSchemaRegistry,
} from "../dependencies/schema-registry.ts";
import type { Environment, Program } from "../processes/spec.ts";
import {
  commandLineOf,
  dependenciesOf,
  extraHostsOf,
  fixedPortsOf,
  hostNamesOf,
  type Project,
  replicasOf,
  type Service,
} from "./model.ts";
import { type ComposePlan, needsApplication } from "./plan.ts";
import { hasSchemaRegistry } from "./roles.ts";

/** A service that the application may call. */
export interface Server {
  readonly service: string;
  readonly hosts: readonly string[];
  /** The TCP ports that it exposes, and those at which the application's variables and commands name it. */
  readonly ports: readonly number[];
  /** Those that the relay must not read, as when a client requires the TLS that PostgreSQL's relay would decline. */
  readonly opaquePorts: readonly number[];
  /** Whether the application's variables require TLS of every PostgreSQL. */
  readonly requiresTls?: boolean;
  /** Whether the application names it, depends on it, or has processes that can reach a port that it publishes. */
  readonly isReferenced?: boolean;
  readonly noRelay?: NoRelayReason | undefined;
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
 * Returns the services that the application may call, first those that it names, and then those with a published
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
    if (replicasOf(each) === 0) return [];
    const exposed = exposedPortsOf(service);
    const hosts = hostNamesOf(project, service);
    const own = named.filter(({ address }) => hosts.includes(address.host));
    const namedPorts = own.map(({ address }) => address.port);
    const opaquePorts = own.flatMap(({ address, protocol }) =>
      protocol === "tcp" ? address.port : [],
    );
    const ports = [
      ...new Set([...namedPorts, ...exposed.map((port) => Number.parseInt(port, 10))]),
    ];
    const isNamed = applications.some(({ environment = {} }) =>
      hosts.some((host) => Object.values(environment).includes(host)),
    );
    if (ports.length === 0 && !isNamed) return [];
    const published = fixedPortsOf(each).map(({ target }) => target);
    const usedPorts = [...namedPorts, ...(processes.length > 0 ? published : [])];
    const isReferenced =
      isNamed || usedPorts.length > 0 || applications.flatMap(dependenciesOf).includes(service);
    const noRelay = ports.length === 0 ? "no-port" : whyNoRelay(each, exposed);
    return {
      server: {
        service,
        hosts,
        ports,
        opaquePorts,
        isReferenced,
        noRelay,
        ...tls,
      } satisfies Server,
      usedPorts,
      rank: [namedPorts.length > 0, published.length > 0, isReferenced, true].indexOf(true),
    };
  });
  const referenced = servers
    .map(({ server }) => server)
    .filter((each) => each.isReferenced && each.noRelay === undefined);
  return servers
    .sort((a, b) => a.rank - b.rank)
    .map(({ server, usedPorts }) => {
      const isOwn = (port: number): boolean =>
        referenced.every((other) => other === server || !other.ports.includes(port));
      // The image of a server that was moved to a port of its own still exposes the usual one.
      const isMoved = usedPorts.length > 0 && usedPorts.every(isOwn);
      return isMoved ? { ...server, ports: server.ports.filter(isOwn) } : server;
    });
}

/** A relay has one upstream on the run's network, and cannot forward UDP. */
function whyNoRelay(service: Service, exposed: readonly string[]): NoRelayReason | undefined {
  if (replicasOf(service) > 1) return "replicas";
  if (service.network_mode !== undefined) return "network-mode";
  return exposed.every((port) => port.endsWith("/tcp")) ? undefined : "udp";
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
        return parseLocation(location, environment);
      } catch {
        // Not every URL names a server.
        return [];
      }
    }),
  ];
}
