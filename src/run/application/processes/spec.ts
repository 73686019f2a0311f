// The application's programs: as the options describe them, and as instances that can be started.
import { must } from "../../../base/assert.ts";
import { brokerNumbersIn, withBrokers } from "../addresses/broker-placeholders.ts";
import { filledArguments } from "../execution/shell-placeholders.ts";
import type { ApplicationOptions, ProcessOptions, SetupStep } from "../options.ts";
import type { Execution, ExecutionOptions } from "../execution/execution.ts";
import { ProcessExecution } from "../execution/process-execution.ts";
import { parseReadiness, type Readiness } from "./readiness.ts";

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

/** How to start the application. Its commands and variables still have `{brokers}` and the names of dependencies. */
export interface ApplicationSpec {
  /** The processes on this machine. A Compose project alone has none. */
  readonly processes: readonly ProcessSpec[];
  readonly compose: ComposeSpec | null;
  /** The variables of all processes, and of the commands of `reset`, `setup`, `check` and the sinks. */
  readonly env: Environment;
  /** The directory of all those. Default: the working directory. */
  readonly cwd?: string | undefined;
  /** Whether the application runs until it is stopped, and may be restarted. */
  readonly isService: boolean;
  /** Whether a command that has ended is run again. */
  readonly repeats: boolean;
  readonly reset: string | null;
  readonly setup: readonly SetupStep[];
  readonly stdio: NonNullable<ApplicationOptions["stdio"]>;
}

/** One of the application's processes. Its command and variables are those of its first instance. */
export interface ProcessSpec extends Program {
  readonly name: string;
  readonly isDriver: boolean;
  /** The programs of its instances, which differ in the value of `{port}`. */
  readonly instances: readonly (Program & { readonly ready: Readiness | null })[];
}

export interface ComposeSpec {
  readonly files: readonly string[];
  /** The roles that the user has given to services. Those of the others are guessed. */
  readonly roles: NonNullable<ApplicationOptions["services"]>;
  /** The number of containers of each of the application's services. Default: as in the files. */
  readonly instances: number | undefined;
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
  /** The variables and the directory of its readiness command. */
  readonly env: Environment;
  readonly cwd?: string | undefined;
  readonly ready: Readiness | null;
  readonly isDriver: boolean;
  /** Whether it may turn out to be a job: it is not restarted if it succeeds before the first fault. */
  readonly mayBeJob?: boolean;
}

/** Instances that are not processes of this machine, such as the containers of a Compose project. */
export interface Deployment {
  /** Returns all instances of the application: its own, and these processes of this machine. */
  instancesWith(processes: readonly InstanceSpec[]): readonly InstanceSpec[];
  /** Returns the name of the client behind a connection, or null if it is unknown. It need not be an instance. */
  clientAt(clientPort: number): string | null;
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

/** Returns the options of the processes on this machine, by name. The option `command` is the process "application". */
export function processesOf({
  command,
  instances,
  processes = {},
}: ApplicationOptions): [string, ProcessOptions][] {
  return command === undefined
    ? Object.entries(processes)
    : [["application", { command, instances }]];
}

/**
 * Parses the options that say how to start the application. `optionsAt` returns them for the instances with an index.
 * Throws INVALID_ARGUMENT if a readiness check is invalid.
 */
export function applicationSpecOf(
  optionsAt: (index: number) => ApplicationOptions,
): ApplicationSpec {
  const options = optionsAt(0);
  const {
    compose: files,
    services: roles = {},
    env = {},
    reset = null,
    setup = [],
    stdio = "pipe",
  } = options;
  const processes = processesOf(options).map(
    ([name, { instances: length = 1, driver }]): ProcessSpec => {
      const isDriver = driver === true;
      // A driver calls the first instance.
      const instances = Array.from({ length }, (_, index) =>
        programOf(name, optionsAt(isDriver ? 0 : index)),
      );
      return { ...must(instances[0], "a process has an instance"), name, isDriver, instances };
    },
  );
  const instances = processes.length === 0 ? options.instances : undefined;
  return {
    processes,
    compose: files === undefined ? null : { files, roles, instances },
    env,
    cwd: options.cwd,
    isService: isService(options),
    repeats: options.repeat === true,
    reset,
    setup,
    stdio,
  };
}

/** Returns the command that stands for the application in a report. */
export function mainCommandOf(options: ApplicationOptions): readonly string[] {
  const files = (options.compose ?? []).flatMap((file) => ["-f", file]);
  return processesOf(options)[0]?.[1].command ?? ["docker", "compose", ...files, "up"];
}

/** Returns the processes that get faults. */
export function targetsOf({ processes }: ApplicationSpec): ProcessSpec[] {
  return processes.filter(({ isDriver }) => !isDriver);
}

/** Returns the numbers of the brokers that a program's placeholders name, counted from 1. */
export function brokersNamedBy({ command, env }: Program, brokerCount: number): number[] {
  return brokerNumbersIn(JSON.stringify([command, env]), brokerCount);
}

/** Returns the variables that all processes get. `own` are those of the run. */
export function sharedEnvironmentOf(
  { env }: ApplicationSpec,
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

/** Returns the instances on this machine. `own` are the variables of the run. */
export function instancesOf(
  application: ApplicationSpec,
  brokers: string,
  own: Environment,
  routes?: Routes,
): InstanceSpec[] {
  const { processes, cwd } = application;
  return processes.flatMap(({ name, isDriver, instances }) =>
    instances.map(({ command, env, ready }, index): InstanceSpec => {
      const program = {
        command: filledArguments(command, (text) => withBrokers(text, brokers)),
        env: {
          ...sharedEnvironmentOf(application, brokers, own),
          ...valuesWithBrokers(env, brokers),
          HOLDFAST_INSTANCE: String(index + 1),
        },
      };
      const direct = (): Program => routes?.direct(program) ?? program;
      const routed = (): Program => (isDriver ? direct() : (routes?.relayed(program) ?? program));
      return {
        name: instanceNameOf(name, index, instances.length),
        launch: (streams) =>
          new ProcessExecution({ ...routed(), ...streams, cwd, ownsDaemons: true }),
        env: direct().env,
        cwd,
        ready,
        isDriver,
      };
    }),
  );
}

export function instanceNameOf(processName: string, index: number, count: number): string {
  return count === 1 ? processName : `${processName}#${index + 1}`;
}

function programOf(name: string, options: ApplicationOptions): ProcessSpec["instances"][number] {
  const { command, env, ready } = must(
    new Map(processesOf(options)).get(name),
    "all instances have the same processes",
  );
  return {
    command,
    env: { ...options.env, ...env },
    ready: ready === undefined ? null : parseReadiness(`processes.${name}.ready`, ready),
  };
}

function valuesWithBrokers(env: Environment, brokers: string): Environment {
  return Object.fromEntries(
    Object.entries(env).map(([name, value]) => [name, value && withBrokers(value, brokers)]),
  );
}

/** Returns the variables in which an application may find a server: its own, and the inherited ones that do not lead to a tool. */
export function serverVariablesOf(
  options: ApplicationOptions,
  inherited: Environment,
): Environment {
  const others = Object.entries(inherited).filter(
    ([name]) => !/proxy|registry|mirror|^(pip|uv|npm|docker)_/i.test(name),
  );
  const own = [options.env, ...processesOf(options).map(([, { env }]) => env)];
  return Object.fromEntries([...others, ...own.flatMap((env) => Object.entries(env ?? {}))]);
}
