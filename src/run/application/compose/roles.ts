// Decides what a run does with each service of a Compose project.
import { unknownName } from "../../../base/unknown-name.ts";
import { ClusterError } from "../../../client/errors.ts";
import { hasKafkaImage, type KafkaServices } from "./kafka.ts";
import {
  commandLineOf,
  dependenciesOf,
  type Project,
  repositoryOf,
  type Service,
} from "./model.ts";
import type { ComposeSpec } from "../processes/spec.ts";

/**
 * - `omitted`: Kafka itself, its ZooKeeper and its monitors, and what the user has turned off. They are not started.
 * - `application`: started and restarted by the run, and the target of faults.
 * - `driver`: supplies input, as a load generator does. The run starts it last, and aims no fault at it.
 * - `job`: runs once, as a migration or the creation of topics does.
 * - `tool`: a client of Kafka that is not under test, such as a schema registry or a UI.
 * - `support`: anything else, such as a database. It is not expected to connect to Kafka.
 */
export type Role = "omitted" | "application" | "driver" | "job" | "tool" | "support";

/** The option `services`. */
export type GivenRoles = ComposeSpec["roles"];

/** The name that each role has in the option `services`. */
export const PUBLIC_ROLES: Readonly<Record<Role, GivenRoles[string]>> = {
  omitted: "off",
  application: "application",
  driver: "driver",
  job: "dependency",
  tool: "dependency",
  support: "dependency",
};

const ZOOKEEPER = /(^|\/)(cp-)?zookeeper$/;
const MONITOR =
  /(^|\/)(kafka-ui|kafdrop|akhq|kowl|kouncil|cmak|kafka-manager|kafka-(lag-)?exporter|kminion|burrow|(cp-enterprise-)?control-center(-next-gen)?|conduktor-(console|platform)|redpandadata\/console)$/;
const SCHEMA_REGISTRY = /schema-registry|apicurio|karapace/;
const TOOL = /kafka-rest$|(^|\/)(cp-)?(kcat|kafkacat)$/;
const USER_INTERFACE = /(^|[-_/])(web|g)?ui$/;
const KAFKA_USER_INTERFACE = /(^|\/)kafka[\w-]*-ui$/;
/** Confluent's images that end in `connect-datagen` are Kafka Connect workers, which also run the user's connectors. */
const LOAD_GENERATOR =
  /(^|(?<!connect)[-_/])((load|traffic|data)[-_]?gen(erator)?|load[-_]?test(er)?|locust|k6|jmeter|gatling|artillery|vegeta)$/;
/** The name of a variable or an argument that gives a consumer group or an input topic. */
const CONSUMER_SETTING =
  /(?<![a-z])((consumer|kafka|-)[-_.]?group|group[-_.]?id|(in|input|source|consumer?)[-_.]?topics?|topics?[-_.]?(in|input))(?![a-z])/i;
/** The databases without a Kafka client. An `env_file` or a `depends_on` may still give them its name. */
const PASSIVE_DATABASE =
  /(^|\/)(postgres(ql)?|postgis|pgvector|timescaledb|mysql|mariadb|mongo(db)?|redis|valkey|cassandra|elasticsearch|opensearch|minio)$/;
/** The databases that can consume a topic. They are the application if the file connects them to Kafka. */
const CONSUMING_DATABASE =
  /(^|\/)(clickhouse(-server)?|materialized?|risingwave|pinot|druid|starrocks|singlestore(db)?)$/;
const MIGRATION = /(^|[-_/])(migrate|migrations?|flyway|liquibase)$/;
/** The programs of a Kafka image that move the user's data. */
const PIPELINE_COMMAND = /connect-(distributed|standalone|mirror)/;
const TOPIC_COMMAND = /kafka-topics|\btopic\s+create\b/;
const ENDLESS_COMMAND = /sleep\s+(inf|\d{3})|tail\s+-[fF]/;

/** Returns the role of each service. Throws INVALID_ARGUMENT if `given` is invalid. */
export function rolesOf(
  project: Project,
  kafka: KafkaServices,
  given: GivenRoles,
): Map<string, Role> {
  checkGivenRoles(given, project, kafka);
  const omitted = omittedServicesOf(project, kafka, given);
  const kept = Object.entries(project.services).filter(([name]) => !omitted.includes(name));
  const conditionsOn = (name: string): string[] =>
    kept.flatMap(([, { depends_on }]) => depends_on?.[name]?.condition ?? []);
  const isJob = (name: string): boolean =>
    conditionsOn(name).includes("service_completed_successfully") ||
    createsTopics(project.services[name] ?? {});
  // A service may wait only for the job that creates its topics.
  const usesKafka = (name: string): boolean =>
    kafka.clients.includes(name) ||
    dependenciesOf(project.services[name] ?? {}).some(
      (each) => kafka.services.includes(each) || (isJob(each) && usesKafka(each)),
    );
  // A driver gets no faults, so a name alone must not make a consumer one.
  const isDriver = (name: string, service: Service): boolean =>
    given[name] === undefined
      ? isNamed(LOAD_GENERATOR, name, service) && !(usesKafka(name) && hasConsumerSetting(service))
      : given[name] === "driver";
  const isApplicationClient = (name: string): boolean => {
    const service = project.services[name] ?? {};
    const isInfrastructure = isJob(name) || isTool(service) || isDatabase(name, service);
    return kafka.clients.includes(name) && !isInfrastructure;
  };
  // The user's own program may have the brokers' address in a file of its image. That is unlikely if it serves no
  // port and only calls a service which gets the address from the Compose file.
  const isOwnProgram = (name: string, service: Service): boolean =>
    service.build !== undefined &&
    !kept.some(([other, each]) => dependenciesOf(each).includes(name) && !isDriver(other, each)) &&
    (service.ports !== undefined || !dependenciesOf(service).some(isApplicationClient));
  const guess = (name: string, service: Service): Role => {
    if (isJob(name)) return "job";
    if (isDriver(name, service)) return "driver";
    if (isNamed(PASSIVE_DATABASE, name, service)) return "support";
    // It often has the application's image and variables. The run points out if it connects to Kafka.
    if (isNamed(MIGRATION, name, service) && mayBeJob(service)) return "support";
    if (isTool(service)) return "tool";
    // The user's own UI may be a part of the application, which the run points out if it connects to Kafka.
    if (isNamed(USER_INTERFACE, name, service))
      return KAFKA_USER_INTERFACE.test(repositoryOf(service)) ? "tool" : "support";
    return usesKafka(name) || isOwnProgram(name, service) ? "application" : "support";
  };
  const roleOf = (name: string, service: Service): Role => {
    const role = given[name];
    const guessed = guess(name, service);
    if (role === "application" || role === "driver") return role;
    return role === "dependency" && guessed === "application" ? "tool" : guessed;
  };
  return new Map<string, Role>([
    ...omitted.map((name) => [name, "omitted"] as const),
    ...kept.map(([name, service]) => [name, roleOf(name, service)] as const),
  ]);
}

/** Whether the run starts and stops the containers of this role as instances. */
export function isInstance(role: Role | undefined): boolean {
  return role === "application" || role === "driver";
}

/** Whether the file allows that the service ends by itself, as a migration does. */
export function mayBeJob(service: Service): boolean {
  const isRestarted = ["always", "unless-stopped"].includes(service.restart ?? "no");
  return !isRestarted && !ENDLESS_COMMAND.test(commandLineOf(service));
}

export function isDatabase(name: string, service: Service): boolean {
  return [PASSIVE_DATABASE, CONSUMING_DATABASE].some((each) => isNamed(each, name, service));
}

function isNamed(pattern: RegExp, name: string, service: Service): boolean {
  return pattern.test(name) || pattern.test(repositoryOf(service));
}

function hasConsumerSetting(service: Service): boolean {
  const texts = [...Object.keys(service.environment ?? {}), commandLineOf(service)];
  return texts.some((text) => CONSUMER_SETTING.test(text));
}

function checkGivenRoles(given: GivenRoles, { services }: Project, kafka: KafkaServices): void {
  const names = Object.keys(services);
  for (const [name, role] of Object.entries(given)) {
    if (!names.includes(name)) {
      const message = `services: ${unknownName("service", name, names)}. Set COMPOSE_PROFILES if it has a profile.`;
      throw new ClusterError("INVALID_ARGUMENT", message);
    }
    if (kafka.services.includes(name) && role !== "off") {
      const message = `services: ${name} cannot have a role, because the run's brokers stand in for it. Remove it.`;
      throw new ClusterError("INVALID_ARGUMENT", message);
    }
  }
}

/** A ZooKeeper or a monitor stays if another service depends on it, unless that is one of Kafka's own jobs. */
function omittedServicesOf(
  { services }: Project,
  kafka: KafkaServices,
  given: GivenRoles,
): string[] {
  const others = Object.entries(services).filter(([name]) => !kafka.services.includes(name));
  const needed = others
    .filter(([name, each]) => (given[name] === undefined ? !isTool(each) : given[name] !== "off"))
    .flatMap(([, service]) => dependenciesOf(service));
  const unneeded = others.filter(([name, each]) =>
    given[name] === undefined ? isAccessory(each) && !needed.includes(name) : given[name] === "off",
  );
  return [...kafka.services, ...unneeded.map(([name]) => name)];
}

function isAccessory(service: Service): boolean {
  return (
    [ZOOKEEPER, MONITOR].some((pattern) => pattern.test(repositoryOf(service))) ||
    commandLineOf(service).includes("zookeeper-server-start")
  );
}

function isTool(service: Service): boolean {
  if (hasKafkaImage(service)) return !PIPELINE_COMMAND.test(commandLineOf(service));
  return (
    [SCHEMA_REGISTRY, TOOL].some((each) => each.test(repositoryOf(service))) || isAccessory(service)
  );
}

export function hasSchemaRegistry({ services }: Project): boolean {
  return Object.entries(services).some(([name, each]) =>
    SCHEMA_REGISTRY.test(`${name} ${repositoryOf(each)}`),
  );
}

function createsTopics(service: Service): boolean {
  const command = commandLineOf(service);
  return hasKafkaImage(service) && TOPIC_COMMAND.test(command) && !ENDLESS_COMMAND.test(command);
}
