import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { freePorts } from "./ports.ts";
import { registerProcess } from "./child-processes.ts";
import { PEERS_FOLDER } from "./python.ts";

const NODE = fileURLToPath(new URL("../bench/kafka/node.sh", import.meta.url));
const POLL = fileURLToPath(new URL("../bench/kafka/rawpoll.py", import.meta.url));
const START_ATTEMPTS = 3;

export interface KafkaOptions {
  /** The node's folder, which holds server.properties and the log directory. */
  readonly folder: string;
  readonly properties?: Readonly<Record<string, string | number>>;
  /** A client listener besides PLAINTEXT, as NAME://host:port. */
  readonly extraListener?: string;
}

/** A real Apache Kafka node in combined mode (broker and controller), listening on free ports. */
export class KafkaProcess {
  readonly logDirectory: string;
  readonly port: number;
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;

  private constructor(folder: string, port: number, child: ChildProcess, exited: Promise<unknown>) {
    this.logDirectory = join(folder, "logs");
    this.port = port;
    this.#child = child;
    this.#exited = exited;
  }

  /**
   * Formats the storage and starts the node. Resolves when a Metadata response lists it as a live
   * broker.
   */
  static async create(options: KafkaOptions): Promise<KafkaProcess> {
    for (let attempt = 1; ; attempt += 1) {
      const [port = 0, controllerPort = 0] = await freePorts(2);
      const extra = Object.entries(options.properties ?? {}).map(([k, v]) => `${k}=${v}`);
      if (options.extraListener !== undefined) {
        const clients = `PLAINTEXT://127.0.0.1:${port},${options.extraListener}`;
        const controller = `CONTROLLER://127.0.0.1:${controllerPort}`;
        extra.push(`listeners=${clients},${controller}`, `advertised.listeners=${clients}`);
      }
      await promisify(execFile)("bash", [NODE, "format", "1", "1", options.folder], {
        env: {
          ...process.env,
          BROKER_PORT: String(port),
          CONTROLLER_PORT: String(controllerPort),
          // The script splits at spaces, so those within a value are escaped.
          EXTRA: extra.map((line) => line.replaceAll(" ", String.raw`\u0020`)).join(" "),
        },
      });
      try {
        return await KafkaProcess.start(options.folder, port);
      } catch (error) {
        // Another process may have taken a port since it was found to be free.
        const isTaken = error instanceof Error && error.message.includes("BindException");
        if (!isTaken || attempt === START_ATTEMPTS) throw error;
        // The format script skips a folder that exists, so remove it to apply the new ports.
        await rm(options.folder, { recursive: true });
      }
    }
  }

  /** Formats and starts a three-node cluster. Node N uses the Nth folder. */
  static async createCluster(folders: readonly string[]): Promise<KafkaProcess[]> {
    const ports = await freePorts(2 * folders.length);
    const [clientPorts, controllerPorts] = [ports.splice(0, folders.length), ports];
    const voters = controllerPorts.map((port, index) => `${index + 1}@127.0.0.1:${port}`);
    const starts = folders.map(async (folder, index) => {
      const listener = `PLAINTEXT://127.0.0.1:${clientPorts[index]}`;
      const EXTRA = [
        `controller.quorum.voters=${voters.join(",")}`,
        `listeners=${listener},CONTROLLER://127.0.0.1:${controllerPorts[index]}`,
        `advertised.listeners=${listener}`,
      ].join(" ");
      const format = [NODE, "format", String(index + 1), String(folders.length), folder];
      await promisify(execFile)("bash", format, { env: { ...process.env, EXTRA } });
      return KafkaProcess.start(folder, clientPorts[index]!);
    });
    return Promise.all(starts);
  }

  /** Starts a node in an already formatted folder. `overrides` apply to this run only. */
  static async start(
    folder: string,
    port: number,
    overrides: readonly string[] = [],
  ): Promise<KafkaProcess> {
    const OVERRIDES = overrides.map((setting) => `--override ${setting}`).join(" ");
    const child = spawn("bash", [NODE, "exec", "1", "1", folder], {
      // The node is too short-lived to benefit from the optimizing compiler.
      env: { ...process.env, HEAP: "-Xmx512m -XX:TieredStopAtLevel=1", OVERRIDES },
      stdio: ["ignore", "pipe", "pipe"],
    });
    registerProcess(child, folder);
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => (output += text));
    }
    const exited = once(child, "exit");
    const poll = spawn(join(PEERS_FOLDER, "venv/bin/python"), [
      ...[POLL, `127.0.0.1:${port}`, "--brokers", "1", "--quiet", "--timeout", "300"],
    ]);
    registerProcess(poll, folder);
    const isReady = await Promise.race([
      once(poll, "exit").then(([code]) => code === 0),
      exited.then(() => false),
    ]);
    if (!isReady) {
      poll.kill();
      child.kill("SIGKILL");
      await exited;
      throw new Error(`Kafka did not start:\n${output}`);
    }
    return new KafkaProcess(folder, port, child, exited);
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** Stops Kafka with SIGTERM. It closes its logs and writes the clean shutdown file. */
  async stop(): Promise<void> {
    this.#child.kill("SIGTERM");
    await this.#exited;
  }

  pause(): void {
    this.#child.kill("SIGSTOP");
  }

  resume(): void {
    this.#child.kill("SIGCONT");
  }

  async kill9(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exited;
  }
}
