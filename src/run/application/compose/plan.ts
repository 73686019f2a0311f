// Derives the project that a run starts from the user's: without Kafka, and sharing no state with the user's stack.
import { join, posix } from "node:path";
import { ClusterError } from "../../../client/errors.ts";
import { CONFIG_FILE } from "./config-directory.ts";
import { findKafka, type KafkaServices } from "./kafka.ts";
import {
  commandLineOf,
  dependenciesOf,
  extraHostsOf,
  fixedPortsOf,
  type Project,
  replicasOf,
  type Service,
} from "./model.ts";
import {
  type GivenRoles,
  isDatabase,
  isInstance,
  PUBLIC_ROLES,
  type Role,
  rolesOf,
} from "./roles.ts";

/** The key of the network on which the containers reach the brokers. */
const KAFKA_NETWORK = "holdfast";
/** The directories that hold a database, whichever service mounts them. */
const DATABASE_DIRECTORY =
  /^\/(var\/lib\/(postgresql|mysql|mongodb|redis|clickhouse)|data\/db)(\/|$)/;
/** The directories in which other servers keep their data. */
const DATA_DIRECTORY = /^\/(var\/lib\/[^/]+|bitnami(\/[^/]+)?|prometheus|(.*\/)?(pg)?data)\/?$/;
/** The text before a replication factor of 1 in properties, and in the arguments of Kafka's and Redpanda's tools. */
const SINGLE_REPLICA =
  /(--replication-factor[=\s]+|replication\.factor=|topic\s+create\b[^;&\n]*\s(?:-r|--replicas)[=\s]+)1\b/g;
/** The variables whose replication factor is not Kafka's. */
const OTHER_SYSTEM = /cassandra|scylla|keyspace|dfs/i;

export interface PlanOptions {
  /** The name of the run's project, which is the prefix of everything that it creates. */
  readonly name: string;
  /** The user's files, for messages. */
  readonly file: string;
  readonly instances: number | undefined;
  /** The names of the application's processes on this machine, without the drivers. */
  readonly processes?: readonly string[];
  /** The replication factor of the run's cluster. */
  readonly replicationFactor: number;
  readonly services?: GivenRoles | undefined;
  /** Returns the entries of a directory of the host that holds only configuration. Default: none does. */
  readonly configEntriesOf?: (directory: string) => readonly string[];
}

export interface ComposePlan {
  readonly kafka: KafkaServices;
  readonly roles: ReadonlyMap<string, Role>;
  /** The project to start, once `withKafkaAt` has connected it. */
  readonly project: Project;
  /** Sentences about how the run differs from `docker compose up`. */
  readonly warnings: readonly string[];
}

/** Throws INVALID_ARGUMENT if the project cannot be run. */
export function planOf(original: Project, options: PlanOptions): ComposePlan {
  const kafka = findKafka(original, options.file);
  const { services: given = {} } = options;
  const roles = rolesOf(original, kafka, given);
  const named = (role: Role): string[] => [...roles.keys()].filter((n) => roles.get(n) === role);
  const omitted = named("omitted");
  const applications = named("application");
  const members = [...applications, ...(options.processes ?? [])];
  if (members.length === 0) {
    throw invalid(
      `No service in ${options.file} was recognized as the application. Name it with "services: { NAME: application }" in holdfast.yaml, or pass its command if it is not in a container.`,
    );
  }
  const hasFewBrokers = kafka.services.length < options.replicationFactor;
  const warnings = [
    `Holdfast stands in for ${kafka.services.join(", ")}. The application is ${members.join(", ")}.`,
  ];
  const guesses = [...roles]
    .filter(([name]) => !kafka.services.includes(name) && given[name] === undefined)
    .map(([name, role]) => `${name}: ${PUBLIC_ROLES[role]}`);
  if (guesses.length > 0)
    warnings.push(
      `These roles are guessed, and holdfast.yaml can correct them: "services: { ${guesses.join(", ")} }".`,
    );
  const ignored = Object.entries(kafka.ignoredConfig).map((entry) => entry.join("="));
  if (ignored.length > 0)
    warnings.push(
      `The brokers do not adopt ${ignored.join(", ")}. If production has one of these, pass it with --config.`,
    );
  const kept = Object.entries(original.services).filter(([name]) => !omitted.includes(name));
  const scaled = scaledServicesOf(kept, applications, kafka, options);
  const images = ownImagesOf(kept, options.name);
  const services = kept.map(([name, each]) => {
    const isManaged = isInstance(roles.get(name));
    checkService(name, each, isManaged || kafka.clients.includes(name), omitted);
    const notify = (predicate: string): void => void warnings.push(`${name} ${predicate}.`);
    const replicas = (scaled.includes(name) ? options.instances : undefined) ?? replicasOf(each);
    if (replicas > 1 && fixedPortsOf(each).length > 0)
      notify("publishes its ports only from its first instance");
    const service: Service = {
      ...isolated(each, kept, named("driver")),
      ...imageOf(name, each, images),
      ...(hasFewBrokers &&
        roles.get(name) !== "support" &&
        withReplicationFactor(each, options.replicationFactor, notify)),
      volumes: mountsOf(each, isManaged && !isDatabase(name, each), options, notify),
      scale: undefined,
      deploy: { ...each.deploy, replicas, ...(isManaged && { restart_policy: undefined }) },
      // The run restarts the application itself. Docker would end a fault early.
      ...(isManaged && { restart: "no" }),
    };
    return [name, service] as const;
  });
  const project = {
    ...original,
    ...ownResourcesOf(original, warnings),
    name: options.name,
    services: Object.fromEntries(services),
  };
  return { kafka, roles, project, warnings };
}

/** Whether a service is a part of the application or a driver, or can start only after one. */
export function needsApplication(
  plan: Pick<ComposePlan, "project" | "roles">,
  name: string,
): boolean {
  return (
    isInstance(plan.roles.get(name)) ||
    dependenciesOf(plan.project.services[name] ?? {}).some((each) => needsApplication(plan, each))
  );
}

/** Attaches the services to the network `networkName`, and resolves Kafka's host names to `address`. */
export function withKafkaAt(
  project: Project,
  hosts: readonly string[],
  { networkName, address }: { readonly networkName: string; readonly address: string },
): Project {
  const connected = (service: Service): Service => ({
    ...service,
    networks: { ...service.networks, [KAFKA_NETWORK]: null },
    extra_hosts: extraHostsOf(service, hosts, address),
  });
  const services = Object.entries(project.services).map(
    ([name, each]) => [name, each.network_mode === undefined ? connected(each) : each] as const,
  );
  return {
    ...project,
    services: Object.fromEntries(services),
    networks: { ...project.networks, [KAFKA_NETWORK]: { name: networkName, external: true } },
  };
}

function checkService(
  name: string,
  service: Service,
  usesKafka: boolean,
  omitted: readonly string[],
): void {
  const { network_mode: mode, volumes_from: sources = [] } = service;
  // On the host's network, even a job that deletes topics at localhost:9092 would reach the user's own Kafka.
  const peer = /^service:(.*)/.exec(mode ?? "")?.[1];
  const isContained = mode === "none" || (peer !== undefined && !omitted.includes(peer));
  if (mode !== undefined && (usesKafka || !isContained)) {
    throw invalid(
      `The service ${name} has "network_mode: ${mode}", so a run cannot control which servers it reaches. Put it on a network of the project.`,
    );
  }
  if (sources.some((source) => source.startsWith("container:"))) {
    throw invalid(
      `The service ${name} would write to the volumes of a container outside the project. Replace its volumes_from with a named volume.`,
    );
  }
}

/**
 * Returns the services to which `instances` applies. Each copy of a database would have a part of the rows. A published
 * port reaches only the first instance, so its service is scaled only if no other can be.
 */
function scaledServicesOf(
  services: readonly [string, Service][],
  applications: readonly string[],
  kafka: KafkaServices,
  { instances = 1 }: PlanOptions,
): string[] {
  const scalable = services.filter(
    ([name, each]) => applications.includes(name) && !isDatabase(name, each),
  );
  if (scalable.length === 0 && applications.length > 0 && instances > 1)
    throw invalid(
      `--instances cannot scale the database ${applications.join(", ")}. Remove --instances.`,
    );
  const clients = scalable.filter(([name]) => kafka.clients.includes(name));
  const wanted = clients.length > 0 ? clients : scalable;
  const portless = wanted.filter(([, each]) => fixedPortsOf(each).length === 0);
  return (portless.length > 0 ? portless : wanted).map(([name]) => name);
}

/**
 * Removes the references to all but the `kept` services: to omitted ones, optional ones of an inactive profile, and
 * containers outside the project. Drivers start last, so no service waits for one.
 */
function isolated(
  service: Service,
  kept: readonly [string, Service][],
  drivers: readonly string[],
): Service {
  const { container_name: alias, depends_on = {}, links, networks, volumes_from } = service;
  const isKept = (reference: string): boolean =>
    kept.some(([name]) => name === reference.replace(/:.*/, ""));
  const withAlias = Object.entries(networks ?? {}).map(([name, network]) => {
    const aliases = [network?.aliases ?? [], alias ?? []].flat();
    return [name, { ...network, aliases }] as const;
  });
  return {
    ...service,
    // The user's stack may have a container of this name. Other containers still reach this one by it.
    container_name: undefined,
    networks: networks && Object.fromEntries(withAlias),
    depends_on: Object.fromEntries(
      Object.entries(depends_on).filter(([name]) => isKept(name) && !drivers.includes(name)),
    ),
    links: links?.filter(isKept),
    volumes_from: volumes_from?.filter(isKept),
    external_links: undefined,
    // The project has only the services of the active profiles.
    profiles: undefined,
  };
}

/** Returns the run's own tag for each image that is built, by service and by the user's tag. */
function ownImagesOf(services: readonly [string, Service][], project: string) {
  const built = services
    .filter(([, { build }]) => build !== undefined)
    .map(([name, { image }]) => ({ name, image, tag: `${project}-${name.toLowerCase()}` }));
  return {
    byService: new Map(built.map(({ name, tag }) => [name, tag])),
    byImage: new Map(built.map(({ image, tag }) => [withoutLatest(image), tag])),
  };
}

function withoutLatest(image: string | undefined): string | undefined {
  return image?.replace(/:latest$/, "");
}

/** Neither a build nor a pull may move a tag of the user's, or overwrite an exported build cache. */
function imageOf(name: string, service: Service, own: ReturnType<typeof ownImagesOf>): Service {
  const { image, build, pull_policy: policy } = service;
  const tag = own.byService.get(name) ?? own.byImage.get(withoutLatest(image));
  if (build !== undefined)
    return {
      image: tag,
      build: { ...build, tags: undefined, cache_to: undefined },
      pull_policy: "build",
    };
  return {
    image: tag ?? image,
    pull_policy: tag !== undefined || policy === "never" ? "never" : undefined,
  };
}

/** A file with a single broker has to ask for topics with one replica, whose data no application could keep safe. */
function withReplicationFactor(
  { command, entrypoint, environment = {} }: Service,
  factor: number,
  notify: (predicate: string) => void,
): Service {
  const inText = (text: string): string => text.replace(SINGLE_REPLICA, `$1${factor}`);
  const inWords = (words: Service["command"]): Service["command"] =>
    typeof words === "string"
      ? inText(words)
      : words?.map((word, index) =>
          word === "1" && /^--(replication-factor|replicas)$/.test(words[index - 1] ?? "")
            ? String(factor)
            : inText(word),
        );
  const variables = Object.entries(environment).flatMap(([name, value]) => {
    if (value === null || OTHER_SYSTEM.test(name)) return [];
    const isFactor = value === "1" && /REPLICATION[_.-]?FACTOR$/i.test(name);
    const replaced = isFactor ? String(factor) : inText(value);
    return replaced === value ? [] : [[name, replaced] as const];
  });
  const program = { command: inWords(command), entrypoint: inWords(entrypoint) };
  const places = variables.map(([name]) => name);
  if (commandLineOf(program) !== commandLineOf({ command, entrypoint })) places.push("its command");
  if (places.length === 0) return {};
  notify(`gets a replication factor of ${factor} instead of 1 in ${places.join(", ")}`);
  return { ...program, environment: { ...environment, ...Object.fromEntries(variables) } };
}

/** The application and its drivers keep their bind mounts, through which it may be fed. No database or other service may write to the host. */
function mountsOf(
  { volumes }: Service,
  mayWrite: boolean,
  { configEntriesOf = () => [] }: PlanOptions,
  notify: (predicate: string) => void,
): Service["volumes"] {
  return volumes?.flatMap((mount) => {
    // A socket accepts requests even if it is mounted read-only.
    if (mount.source?.endsWith("/docker.sock") === true) {
      notify("can control all of your containers through Docker's socket, which it mounts");
      return mount;
    }
    if (mount.type !== "bind" || mount.read_only === true) return mount;
    const holdsDatabase = DATABASE_DIRECTORY.test(mount.target);
    if (mayWrite && !holdsDatabase) {
      notify(`can write to ${mount.source}, which it mounts`);
      return mount;
    }
    const isData = holdsDatabase || DATA_DIRECTORY.test(mount.target);
    if (!isData || CONFIG_FILE.test(mount.target)) return { ...mount, read_only: true };
    const { source = "", target } = mount;
    // The server may write its data beside its configuration, so the directory itself stays writable.
    const config = configEntriesOf(source.replaceAll("$$", "$"))
      .map((entry) => entry.replaceAll("$", "$$$$"))
      .map((entry) => ({
        ...mount,
        source: join(source, entry),
        target: posix.join(target, entry),
        read_only: true,
      }))
      .filter((each) => !volumes.some((other) => other.target === each.target));
    notify(
      config.length > 0
        ? `can read the configuration in ${source}, and writes to a volume instead`
        : `gets an empty volume instead of ${source}. If it needs those files, mount them with ":ro"`,
    );
    return [{ type: "volume", target }, ...config];
  });
}

/** Makes every volume and network a new one of the run's project. A driver's options may name a directory of the host. */
function ownResourcesOf(
  { volumes = {}, networks = {} }: Project,
  warnings: string[],
): Pick<Project, "volumes" | "networks"> {
  for (const [kind, resources] of Object.entries({ volume: volumes, network: networks })) {
    for (const [name, resource] of Object.entries(resources))
      if (resource?.["external"] === true)
        warnings.push(`The external ${kind} ${name} is replaced with an empty one.`);
  }
  for (const [name, volume] of Object.entries(volumes)) {
    if (volume?.["driver_opts"] !== undefined)
      warnings.push(`The volume ${name} is replaced with an empty one, without its driver_opts.`);
  }
  return {
    volumes: Object.fromEntries(Object.keys(volumes).map((name) => [name, {}])),
    networks: Object.fromEntries(
      Object.entries(networks).map(([name, network]) => {
        const { internal, ipam, enable_ipv6 } = network ?? {};
        return [name, { internal, ipam, enable_ipv6 }];
      }),
    ),
  };
}

function invalid(message: string): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", message);
}
