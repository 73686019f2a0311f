// Turns the options of a run into the list of instances to start.
import { must } from "../../../base/assert.ts";
import type { ApplicationOptions, ProcessOptions } from "../options.ts";
import type { Execution, ExecutionOptions } from "../execution/execution.ts";
import { ProcessExecution } from "../execution/process-execution.ts";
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
  // For Camel on Spring Boot. Plain Camel Main has ignored it.
  "CAMEL_COMPONENT_KAFKA_BROKERS",
  "CONNECT_BOOTSTRAP_SERVERS",
];

export type Environment = Readonly<Record<string, string | undefined>>;

/** A command and the variables that it gets besides the inherited ones. */
export interface Program {
  readonly command: readonly string[];
  readonly env: Environment;
}

/** Gives a program the addresses of the application's dependencies. */
export interface Routes {
  /** With the real addresses, for a program that must get no faults. */
  direct(program: Program): Program;
  /** With the addresses of the relays, once those are open. */
  relayed(program: Program): Program;
}

/** One copy of one of the application's processes. */
export interface InstanceSpec {
  /** Such as "application" or, if its process has several instances, "worker#2". */
  readonly name: string;
  readonly launch: (options: ExecutionOptions) => Execution;
  /** The variables of its readiness command. */
  readonly env: Environment;
  readonly ready: Readiness | null;
  readonly isDriver: boolean;
  /** Whether it may turn out to be a job: it is not restarted if it succeeds before the first fault. */
  readonly mayBeJob?: boolean;
}

/** Instances that are not processes of this machine, such as the containers of a Compose project. */
export interface Deployment {
  /** Returns all instances of the application: its own, and these processes of this machine. */
  instancesWith(processes: readonly InstanceSpec[]): readonly InstanceSpec[];
  /** Resolves with the name of the client behind a connection, or null if it is unknown. It need not be an instance. */
  clientAt(clientPort: number): Promise<string | null>;
  /** Whether the client of this name has ever connected to a broker. */
  hasConnected(name: string): boolean;
}

/** Whether the application runs until it is stopped, and may be restarted. */
export function isService({
  service,
  feed,
  instances,
  processes,
  compose,
  setup,
}: ApplicationOptions): boolean {
  return service === true || (feed ?? instances ?? processes ?? compose ?? setup) !== undefined;
}

/** Whether the options name a program to run on this machine. */
export function hasProcesses({ command, processes }: ApplicationOptions): boolean {
  return (command ?? processes) !== undefined;
}

/** Returns the application's processes by name. The option `command` is the process "application", and so is a Compose project alone. */
export function processesOf(options: ApplicationOptions): [string, ProcessOptions][] {
  const { compose = [], instances } = options;
  const {
    command = ["docker", "compose", ...compose.flatMap((file) => ["-f", file]), "up"],
    processes = { application: { command, instances } },
  } = options;
  return Object.entries(processes);
}

/** Returns the names of the processes on this machine that get faults. */
export function targetNamesOf(options: ApplicationOptions): string[] {
  if (!hasProcesses(options)) return [];
  return processesOf(options).flatMap(([name, { driver }]) => (driver === true ? [] : name));
}

/** Returns the variables that all processes get. `own` are those of the run. */
export function sharedEnvironmentOf(
  { env }: ApplicationOptions,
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

/**
 * `optionsOf` returns the options for the instances with an index, and `own` are the variables of the run. Throws
 * INVALID_ARGUMENT if a readiness check is invalid.
 */
export function instancesOf(
  optionsOf: (index: number) => ApplicationOptions,
  brokers: string,
  own: Environment,
  routes?: Routes,
): InstanceSpec[] {
  if (!hasProcesses(optionsOf(0))) return [];
  return processesOf(optionsOf(0)).flatMap(([name, { instances = 1, driver }]) =>
    Array.from({ length: instances }, (_, index): InstanceSpec => {
      // A driver calls the first instance.
      const options = optionsOf(driver === true ? 0 : index);
      const { command, env, ready } = must(
        new Map(processesOf(options)).get(name),
        "all instances have the same processes",
      );
      const program = {
        command: command.map((argument) => withBrokers(argument, brokers)),
        env: {
          ...sharedEnvironmentOf(options, brokers, own),
          ...valuesWithBrokers(env, brokers),
          HOLDFAST_INSTANCE: String(index + 1),
        },
      };
      const direct = (): Program => routes?.direct(program) ?? program;
      const routed = (): Program =>
        driver === true ? direct() : (routes?.relayed(program) ?? program);
      return {
        name: instanceNameOf(name, index, instances),
        launch: (streams) => new ProcessExecution({ ...routed(), ...streams, ownsDaemons: true }),
        env: direct().env,
        ready: ready === undefined ? null : parseReadiness(`processes.${name}.ready`, ready),
        isDriver: driver === true,
      };
    }),
  );
}

export function instanceNameOf(processName: string, index: number, count: number): string {
  return count === 1 ? processName : `${processName}#${index + 1}`;
}

export function withBrokers(text: string, brokers: string): string {
  return text.replaceAll("{brokers}", () => brokers);
}

function valuesWithBrokers(env: ApplicationOptions["env"] = {}, brokers: string): Environment {
  return Object.fromEntries(
    Object.entries(env).map(([name, value]) => [name, withBrokers(value, brokers)]),
  );
}
