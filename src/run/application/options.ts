import type { Pointers, RequestStep } from "./delivery/common/request-step.ts";
import type { DeliveryOptions } from "./delivery/spec.ts";
import type { DependencyOptions } from "./addresses/dependency-option.ts";

/** The options of {@link run} that say how to start and stop the application. */
export interface ApplicationOptions extends Pick<DeliveryOptions, "feed"> {
  /**
   * The application's program and its arguments. No shell interprets them, but `{brokers}` is replaced.
   * One of this, `processes` and `compose` is required.
   */
  readonly command?: readonly string[] | undefined;
  /**
   * The directory in which all commands run, and at which the relative paths of the other options start, such as
   * `import.meta.dirname`. Default: the working directory of this process.
   */
  readonly cwd?: string | undefined;
  /** The number of copies of `command`, each with `HOLDFAST_INSTANCE` from 1 on. Implies `service`. Default: 1. */
  readonly instances?: number | undefined;
  /** The processes of an application that has several, by name. Implies `service`. */
  readonly processes?: Readonly<Record<string, ProcessOptions>> | undefined;
  /**
   * The Compose files of an application that runs in containers, as for `docker compose -f`. The cluster stands in
   * for their Kafka service, and `instances` scales the services that use it. `command` or `processes` may run
   * beside them on this machine, and `instances` then applies to `command`. Implies `service`.
   */
  readonly compose?: readonly string[] | undefined;
  /**
   * The roles of services of `compose`, by name. Those of the others are guessed. An `application` is stopped, killed
   * and paused. A `dependency` keeps running, and the calls to it get faults. A `driver` only supplies input. A service
   * that is `off` is not started.
   */
  readonly services?:
    | Readonly<Record<string, "application" | "dependency" | "driver" | "off">>
    | undefined;
  /** Whether the command runs until it is stopped, and may be restarted. Otherwise it may run to its own end. */
  readonly service?: boolean | undefined;
  /** Whether to run a short command again until the plan is complete. */
  readonly repeat?: boolean | undefined;
  /** A shell command that clears outside state before the run. */
  readonly reset?: string | undefined;
  /**
   * The steps to run in order when the application is ready, before any input or driver. The values that they save are
   * secrets, and are `{name}` in later steps, the feed, the sinks and `check`. It is not saved. Implies `service`.
   */
  readonly setup?: readonly SetupStep[] | undefined;
  /**
   * The servers besides Kafka that the application calls, and that get faults too: `VARIABLE` for a variable with a URL
   * or `HOST:PORT`, or `NAME=ADDRESS` for `{NAME}`, `{NAME.host}` and `{NAME.port}` in arguments and `env`.
   * The application gets the address of a relay.
   */
  readonly dependencies?: readonly (string | DependencyOptions)[] | undefined;
  /**
   * The URL of your own schema registry, which may have a login. The application reaches it through a relay, at
   * `{schema-registry}` and in `SCHEMA_REGISTRY_URL`. Default: the cluster's registry.
   */
  readonly schemaRegistry?: string | undefined;
  /** Variables to add to the command's environment. They are not saved. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  /**
   * Where the command's output goes: with `"pipe"` only to the saved run, with `"inherit"` to this
   * process's stdout and stderr, and with `"stderr"` all to its stderr. The last two also pass on stdin to a
   * single instance, and so does `"stdin"`, which is otherwise like `"pipe"`. With several instances, each line starts with the name of its instance.
   * Default: `"pipe"`.
   */
  readonly stdio?: "pipe" | "stdin" | "inherit" | "stderr" | undefined;
  /** How long the application may take to become ready and to send its first request. Default: 60,000. */
  readonly startTimeoutMs?: number | undefined;
  /**
   * Ends the run early, which still audits and reports. The command gets the signal that the reason names,
   * such as `"SIGINT"`, or else SIGTERM. While the cluster is starting, `run` rejects with the reason.
   */
  readonly signal?: AbortSignal | undefined;
}

/** An HTTP request, or a shell command, whose `save` reads its stdout. */
export type SetupStep =
  | RequestStep
  | { readonly command: string; readonly save?: Pointers | undefined };

/** One of the processes of an application. */
export interface ProcessOptions {
  /** The program and its arguments. No shell interprets them, but `{brokers}` is replaced. */
  readonly command: readonly string[];
  /** Variables to add to its environment, in which `{brokers}` is replaced. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  /** Default: 1. */
  readonly instances?: number | undefined;
  /** How to tell that it is ready: an HTTP URL, `tcp:PORT`, `stdout:REGEX` or `exec:COMMAND`. Default: at once. */
  readonly ready?: string | undefined;
  /** Whether it only supplies input. A driver starts last and stops first, and no fault is aimed at it. */
  readonly driver?: boolean | undefined;
}
