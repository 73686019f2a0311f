// Finds the Kafka brokers of a Compose project, and what a stand-in must take over from them.
import { isIP } from "node:net";
import { ClusterError } from "../../../client/errors.ts";
import type { TopicOptions } from "../../../kit/control/api/types.ts";
import { parseVariable } from "../../../server/config/environment.ts";
import {
  commandLineOf,
  fixedPortsOf,
  hostNamesOf,
  type Project,
  repositoryOf,
  type Service,
} from "./model.ts";

const DEFAULT_PORT = 9092;
const KAFKA_IMAGE =
  /(^|\/)(kafka|kafka-native|cp-kafka|cp-enterprise-kafka|cp-server|confluent-local|redpanda)$/;
const KAFKA_NAME = /^(kafka|redpanda)([-_]?(broker|controller))?[-_]?\d*$/;
/** The commands that start a broker, in the images that have one. */
const BROKER_COMMAND =
  /kafka-server-start|start-kafka|\/docker\/run\b|kafka\/run\.sh|redpanda\s+start|^start\s/;
/** The other programs of those images. */
const OTHER_COMMAND =
  /kafka-(topics|configs|acls|console)|connect-(distributed|standalone|mirror)|zookeeper-server-start|\brpk\b|^topic\s/;

/**
 * The broker configs that an application relies on. Those for replication and durability are left out: a file sets
 * them to suit its single broker, and they would make a cluster of three lose data that production keeps.
 */
export const ADOPTED_CONFIGS = [
  "auto.create.topics.enable",
  "num.partitions",
  "message.max.bytes",
  "compression.type",
  "log.cleanup.policy",
  "log.message.timestamp.type",
  "group.initial.rebalance.delay.ms",
  "group.min.session.timeout.ms",
  "group.max.session.timeout.ms",
  "transaction.max.timeout.ms",
];

/** The broker configs that decide whether data is lost, and that a run does not adopt. */
const DURABILITY_CONFIGS = [
  "default.replication.factor",
  "min.insync.replicas",
  "unclean.leader.election.enable",
  "log.flush.interval.messages",
  "log.flush.interval.ms",
  "log.retention.ms",
  "log.retention.minutes",
  "log.retention.hours",
  "log.retention.bytes",
];

/** The Kafka cluster of a project. */
export interface KafkaServices {
  /** The services that are brokers or controllers. */
  readonly services: readonly string[];
  /** The host names under which containers reach them. */
  readonly hosts: readonly string[];
  /** The ports at which containers reach them. */
  readonly ports: readonly number[];
  /** The ports at which the programs of this machine reach them. */
  readonly publishedPorts: readonly number[];
  /** The other services whose variables or commands name one of those addresses. */
  readonly clients: readonly string[];
  readonly config: Readonly<Record<string, string>>;
  /** The configs for durability that the brokers set, and that the run's cluster does not get. */
  readonly ignoredConfig: Readonly<Record<string, string>>;
  readonly topics: Readonly<Record<string, TopicOptions>>;
}

interface Listener {
  readonly host: string;
  readonly port: number;
  readonly protocol: string;
}

/** Throws INVALID_ARGUMENT if the project has no Kafka cluster for which a run can stand in. */
export function findKafka(project: Project, file: string): KafkaServices {
  const all = Object.entries(project.services);
  const brokers = brokersOf(all);
  const services = brokers.map(([name]) => name);
  checkIsOneCluster(brokers, file);
  const ownNames = services.flatMap((name) => hostNamesOf(project, name));
  const listeners = brokers.flatMap(([, service]) => listenersOf(service));
  const uses = all
    .filter(([name]) => !services.includes(name))
    .flatMap(([client, service]) =>
      addressesIn(service)
        .filter(
          ({ host, port }) =>
            ownNames.includes(host) ||
            listeners.some((each) => each.host === host && each.port === port),
        )
        .map(({ port }) => ({ client, port })),
    );
  const ports = plaintextPortsOf(listeners, uses, file);
  return {
    services,
    hosts: unique([...ownNames, ...listeners.map(({ host }) => host)]).filter(
      (host) => host !== "" && isIP(host) === 0,
    ),
    ports,
    publishedPorts: unique(brokers.flatMap(([, service]) => publishedPortsOf(service))),
    clients: unique(uses.map(({ client }) => client)),
    config: configsOf(brokers, ADOPTED_CONFIGS),
    ignoredConfig: configsOf(brokers, DURABILITY_CONFIGS),
    topics: Object.fromEntries(brokers.flatMap(([, service]) => topicsOf(service))),
  };
}

export function hasKafkaImage(service: Service): boolean {
  return KAFKA_IMAGE.test(repositoryOf(service));
}

/** Variables alone identify a broker only if nothing else does: an `env_file` may give them to every service. */
function brokersOf(all: readonly [string, Service][]): [string, Service][] {
  const candidates = all.filter(([name, service]) => mayBeBroker(name, service));
  const known = candidates.filter(([name, each]) => KAFKA_NAME.test(name) || hasKafkaImage(each));
  if (known.length === 0) return candidates;
  const originOf = ({ image, build }: Service): string => JSON.stringify(image ?? build ?? null);
  const origins = known.map(([, service]) => originOf(service));
  return candidates.filter(([, service]) => origins.includes(originOf(service)));
}

function mayBeBroker(name: string, service: Service): boolean {
  const command = commandLineOf(service);
  if (BROKER_COMMAND.test(command) && hasKafkaImage(service)) return true;
  // A job may extend the broker's service, and so have its variables.
  if (OTHER_COMMAND.test(command) && !BROKER_COMMAND.test(command)) return false;
  const listeners = configOf(service, "advertised.listeners") ?? configOf(service, "listeners");
  if (listeners?.includes("://") === true || KAFKA_NAME.test(name)) return true;
  return hasKafkaImage(service) && command === "";
}

function checkIsOneCluster(brokers: readonly [string, Service][], file: string): void {
  if (brokers.length === 0) {
    throw invalid(
      `${file} has no recognizable Kafka service. Name the broker's service "kafka" or give it KAFKA_ADVERTISED_LISTENERS, and set COMPOSE_PROFILES if it has a profile.`,
    );
  }
  const quorums = brokers.flatMap(([, service]) => {
    const quorum =
      configOf(service, "controller.quorum.voters") ?? configOf(service, "zookeeper.connect");
    return quorum === undefined ? [] : listOf(quorum).sort().join();
  });
  if (unique(quorums).length <= 1) return;
  throw invalid(
    `${file} has several Kafka clusters (${brokers.map(([name]) => name).join(", ")}), and a run can stand in for only one. Pass a file with one cluster.`,
  );
}

function plaintextPortsOf(
  listeners: readonly Listener[],
  uses: readonly { readonly client: string; readonly port: number }[],
  file: string,
): number[] {
  const plain = listeners.filter(({ protocol }) => protocol === "PLAINTEXT");
  const secured = listeners.filter(({ port }) => !plain.some((each) => each.port === port));
  const needed = secured.find(
    ({ port }) => plain.length === 0 || uses.some((each) => each.port === port),
  );
  if (needed !== undefined) {
    throw invalid(
      `The Kafka listener on port ${needed.port} in ${file} uses ${needed.protocol}, but --compose supports only PLAINTEXT. Switch the listener and its clients to PLAINTEXT in a second --compose file.`,
    );
  }
  const ports = unique([...plain, ...uses].map(({ port }) => port));
  return ports.length === 0 ? [DEFAULT_PORT] : ports;
}

/** Returns the advertised listeners that are meant for containers, rather than for the host or for controllers. */
function listenersOf(service: Service): Listener[] {
  const protocols = listOf(configOf(service, "listener.security.protocol.map"));
  const controllers = listOf(configOf(service, "controller.listener.names") ?? "CONTROLLER");
  return advertisedListenersOf(service).flatMap((listener) => {
    const [, name = "PLAINTEXT", host = "", port] =
      /^(?:([\w-]+):\/\/)?([\w.-]*):(\d+)$/.exec(listener) ?? [];
    if (port === undefined || controllers.includes(name) || /^(localhost$|127\.)/.test(host))
      return [];
    const mapped = protocols.find((each) => each.startsWith(`${name}:`))?.slice(name.length + 1);
    const protocol = mapped ?? (/^(SSL|SASL_\w+)$/.test(name) ? name : "PLAINTEXT");
    return { host, port: Number(port), protocol: protocol.toUpperCase() };
  });
}

function advertisedListenersOf(service: Service): string[] {
  return listOf(
    configOf(service, "advertised.listeners") ??
      /--advertise-kafka-addr[=\s]+(\S+)/.exec(commandLineOf(service))?.[1] ??
      configOf(service, "listeners"),
  );
}

/** A broker may also publish ports that are not for Kafka's clients, such as that of JMX. */
function publishedPortsOf(service: Service): number[] {
  const advertised = advertisedListenersOf(service).map((each) => Number(each.split(":").at(-1)));
  return fixedPortsOf(service)
    .filter(
      ({ port, target }) =>
        advertised.includes(port) || [...advertised, DEFAULT_PORT].includes(target),
    )
    .map(({ port }) => port);
}

/** Returns everything of the form `host:port` in a service's variables and command. */
function addressesIn(service: Service): { host: string; port: number }[] {
  const text = [commandLineOf(service), ...Object.values(service.environment ?? {})].join(" ");
  // Redpanda serves its schema registry and its admin API under the broker's name.
  return Array.from(
    text.matchAll(/(?<![\w.-]|https?:\/\/)([\w.-]+):(\d{4,5})(?![\w.@])/g),
    ([, host = "", port]) => ({ host, port: Number(port) }),
  );
}

function configsOf(
  brokers: readonly [string, Service][],
  keys: readonly string[],
): Record<string, string> {
  return Object.fromEntries(
    brokers.flatMap(([, service]) =>
      keys.flatMap((key): [string, string][] => {
        const value = configOf(service, key);
        return value === undefined ? [] : [[key, value]];
      }),
    ),
  );
}

/** Parses the `NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]` entries of wurstmeister's image. */
function topicsOf(service: Service): [string, TopicOptions][] {
  return listOf(configOf(service, "create.topics")).map((entry) => {
    const [name = "", partitions, , policy] = entry.split(":");
    return [
      name,
      {
        ...(partitions !== undefined && { partitions: Number(partitions) }),
        ...(policy !== undefined && { config: { "cleanup.policy": policy } }),
      },
    ];
  });
}

/** Returns a broker config from its variable. Bitnami's images have the prefix `KAFKA_CFG_`. */
function configOf({ environment = {} }: Service, key: string): string | undefined {
  const name = key.toUpperCase().replaceAll(".", "_");
  const text = environment[`KAFKA_CFG_${name}`] ?? environment[`KAFKA_${name}`];
  // A problem is no error here, because the images of other vendors accept line breaks.
  const { value } = parseVariable(text ?? "");
  return value === "" ? undefined : value;
}

function listOf(text = ""): string[] {
  return text.split(/[\s,]+/).filter((each) => each !== "");
}

function unique<T>(values: readonly T[]): T[] {
  return [...new Set(values)];
}

function invalid(message: string): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", message);
}
