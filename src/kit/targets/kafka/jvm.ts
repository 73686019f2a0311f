import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { ignore } from "../../../base/ignore.ts";
import { ClusterError } from "../../../client/errors.ts";
import { propertiesText } from "../../control/api/client-config.ts";
import type { Config } from "../../control/api/types.ts";
import { Watchdog } from "../watchdog.ts";
import type { KafkaDistribution } from "./distribution.ts";
import { javaEnvironmentOf } from "./java.ts";
import { configureLogging, exitReasonIn, isStartedLine, type KafkaLogLevel } from "./logging.ts";

/** The flags for a JVM that starts fast and stays small, at the cost of peak throughput. */
const FLAGS = [
  "-Xms64m",
  "-Xmx512m",
  "-XX:+UseSerialGC",
  "-XX:TieredStopAtLevel=1",
  // A JVM that is killed would leave its file in /tmp/hsperfdata.
  "-XX:-UsePerfData",
  // A node without memory must not stay up with some of its threads dead.
  "-XX:+ExitOnOutOfMemoryError",
  "-Djava.awt.headless=true",
];

/** The number of lines of the most recent output that are kept in memory. */
const MAX_OUTPUT_LINES = 2_000;

export interface KafkaJvmOptions {
  /** The directory for server.properties and other files of the process. It must not be the log directory. */
  readonly directory: string;
  /** The contents of server.properties. See `serverConfigOf`. */
  readonly config: Config;
  /** Default: `"warn"`. */
  readonly logLevel?: KafkaLogLevel | undefined;
  /** Further flags for the JVM. They take precedence over the defaults. */
  readonly flags?: readonly string[] | undefined;
  /** Receives each line of standard output and standard error. */
  readonly onLine?: ((line: string) => void) | undefined;
}

/** One JVM that runs an Apache Kafka node. It is killed when this process exits, even by SIGKILL. */
export class KafkaJvm {
  readonly child: ChildProcess;
  /** Resolves with the exit code or the signal's name, after all output has arrived. */
  readonly exited: Promise<number | string>;
  /**
   * Resolves when the node has started, which needs a quorum of controllers. A broker is then unfenced and
   * serves clients. Rejects with START_FAILED if the JVM exits first; the rejection need not be handled.
   */
  readonly started: Promise<void>;
  readonly #lines: string[] = [];
  #isPaused = false;
  #hasExited = false;

  /** Writes the node's config files and spawns it. Its log directory must be formatted; see `formatStorage`. */
  static start(kafka: KafkaDistribution, options: KafkaJvmOptions): KafkaJvm {
    const { directory, config, logLevel = "warn", flags = [] } = options;
    const configFile = writeServerProperties(directory, config);
    const args = [
      ...javaArgumentsOf(kafka, directory, logLevel),
      ...flags,
      ...["kafka.Kafka", configFile],
    ];
    // Start the watchdog first, so that its failure cannot leave a JVM unwatched.
    const watchdog = new Watchdog(null);
    // In its own session, the node does not receive the terminal's Ctrl-C.
    const child = spawn(kafka.java, args, {
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
      env: javaEnvironmentOf(),
    });
    return new KafkaJvm(child, watchdog, options);
  }

  private constructor(
    child: ChildProcess,
    watchdog: Watchdog,
    { config, onLine }: KafkaJvmOptions,
  ) {
    this.child = child;
    if (child.pid !== undefined) watchdog.watch([-child.pid]);
    child.once("close", () => (this.#hasExited = true));
    this.exited = new Promise<number | string>((resolve) => {
      child.once("close", (code, signal) => resolve(signal ?? code ?? "an unknown status"));
    }).finally(() => watchdog.close());
    this.started = new Promise((resolve, reject) => {
      const receive = (line: string): void => {
        this.#lines.push(line);
        if (this.#lines.length > 2 * MAX_OUTPUT_LINES) this.#lines.splice(0, MAX_OUTPUT_LINES);
        onLine?.(line);
        if (isStartedLine(line)) resolve();
      };
      for (const input of [child.stdout, child.stderr]) {
        if (input) createInterface({ input }).on("line", receive);
      }
      child.on("error", (error) => receive(error.message));
      void this.exited.then((exit) => {
        const message = `Apache Kafka node ${config["node.id"]} exited with ${exit} before it started: ${this.exitReason}`;
        reject(new ClusterError("START_FAILED", message));
      });
    });
    this.started.catch(ignore);
  }

  /** The most recent standard output and standard error. */
  get output(): string {
    return this.#lines.map((line) => `${line}\n`).join("");
  }

  /** Why the node exited, according to its log. */
  get exitReason(): string {
    return exitReasonIn(this.#lines);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Sends SIGKILL, and resolves when the process has exited. */
  async kill(): Promise<void> {
    this.#signal("SIGKILL");
    await this.exited;
  }

  /**
   * Sends SIGTERM for a controlled shutdown, and resolves like `exited`, with 143 after a clean one. Without a
   * quorum of controllers, Kafka waits for up to 5 minutes. A paused process is resumed, so that it can shut down.
   */
  stop(): Promise<number | string> {
    this.#signal("SIGTERM");
    this.resume();
    return this.exited;
  }

  /** Freezes the process with SIGSTOP. */
  pause(): void {
    this.#isPaused = true;
    this.#signal("SIGSTOP");
  }

  resume(): void {
    this.#isPaused = false;
    this.#signal("SIGCONT");
  }

  /** Signals the process group, because `java` may be a script that runs the JVM as its child. */
  #signal(signal: NodeJS.Signals): void {
    if (this.child.pid === undefined || this.#hasExited) return;
    try {
      process.kill(-this.child.pid, signal);
    } catch {
      // The group's last process has exited, and the close event follows.
    }
  }
}

/** Writes server.properties, which may hold passwords, and returns its path. */
export function writeServerProperties(directory: string, config: Config): string {
  const path = join(directory, "server.properties");
  const entries = Object.entries(config).map(([key, value]) => [key, String(value)] as const);
  mkdirSync(directory, { recursive: true });
  writeFileSync(path, propertiesText(Object.fromEntries(entries)), { mode: 0o600 });
  return path;
}

/** Returns the arguments of `java` that precede the main class. Writes the logging config to `directory`. */
export function javaArgumentsOf(
  kafka: KafkaDistribution,
  directory: string,
  logLevel: KafkaLogLevel,
): string[] {
  return [
    ...FLAGS,
    // The compression libraries unpack native code there, which a JVM that is killed does not remove.
    `-Djava.io.tmpdir=${directory}`,
    `-XX:ErrorFile=${join(directory, "hs_err_%p.log")}`,
    ...configureLogging(directory, logLevel),
    ...["-cp", kafka.classPath.join(delimiter)],
  ];
}
