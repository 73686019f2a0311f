// Turns the options of a run into the list of instances to start.
import type { ProcessOptions, RunOptions } from "../options.ts";
import { parseReadiness, type Readiness } from "./readiness.ts";

export const DEFAULT_START_TIMEOUT_MS = 60_000;

/** The variables from which frameworks read the brokers' addresses. */
const BROKER_VARIABLES = [
  // Quarkus and Micronaut read this one.
  "KAFKA_BOOTSTRAP_SERVERS",
  "KAFKA_BROKERS",
  "BOOTSTRAP_SERVERS",
  "SPRING_KAFKA_BOOTSTRAP_SERVERS",
  "SPRING_CLOUD_STREAM_KAFKA_BINDER_BROKERS",
  "QUARKUS_KAFKA_STREAMS_BOOTSTRAP_SERVERS",
  "CAMEL_COMPONENT_KAFKA_BROKERS",
  "CONNECT_BOOTSTRAP_SERVERS",
];

export type Environment = Readonly<Record<string, string | undefined>>;

/** One copy of one of the application's processes. */
export interface InstanceSpec {
  /** Such as "application" or, if its process has several instances, "worker#2". */
  readonly name: string;
  readonly command: readonly string[];
  readonly env: Environment;
  readonly ready: Readiness | null;
  readonly isDriver: boolean;
}

/** Whether the application runs until it is stopped, and may be restarted. */
export function isService({
  service,
  feed,
  instances,
  processes,
}: Pick<RunOptions, "service" | "feed" | "instances" | "processes">): boolean {
  return service === true || (feed ?? instances ?? processes) !== undefined;
}

/** Returns the application's processes by name. The option `command` is the process "application". */
export function processesOf(options: RunOptions): [string, ProcessOptions][] {
  const { command = [], instances, processes = { application: { command, instances } } } = options;
  return Object.entries(processes);
}

/** Returns the variables that all processes get. `own` are those of the run. */
export function sharedEnvironmentOf(
  { env }: RunOptions,
  brokers: string,
  own: Environment,
): Environment {
  return {
    // Python buffers its output to a pipe, which would delay the lines, and lose them in a crash.
    PYTHONUNBUFFERED: "1",
    ...Object.fromEntries(BROKER_VARIABLES.map((name) => [name, brokers])),
    ...own,
    ...valuesWithBrokers(env, brokers),
  };
}

/** Throws INVALID_ARGUMENT if a readiness check is invalid. */
export function instancesOf(
  options: RunOptions,
  brokers: string,
  shared: Environment,
): InstanceSpec[] {
  return processesOf(options).flatMap(([name, { command, env, instances = 1, ready, driver }]) =>
    Array.from({ length: instances }, (_, index) => ({
      name: instances === 1 ? name : `${name}#${index + 1}`,
      command: command.map((argument) => withBrokers(argument, brokers)),
      env: { ...shared, ...valuesWithBrokers(env, brokers), HOLDFAST_INSTANCE: String(index + 1) },
      ready: ready === undefined ? null : parseReadiness(`processes.${name}.ready`, ready),
      isDriver: driver === true,
    })),
  );
}

export function withBrokers(text: string, brokers: string): string {
  return text.replaceAll("{brokers}", () => brokers);
}

function valuesWithBrokers(env: RunOptions["env"] = {}, brokers: string): Environment {
  return Object.fromEntries(
    Object.entries(env).map(([name, value]) => [name, withBrokers(value, brokers)]),
  );
}
