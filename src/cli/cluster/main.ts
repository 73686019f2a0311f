import { existsSync, mkdirSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { createInterface } from "node:readline";
import { clusterCommandLine, type ClusterRun } from "./command-line.ts";
import { CommandError, runCommand } from "./commands.ts";
import { sendCommand, ControlSocket, wordsOf } from "./control-socket.ts";
import { LocalNodes } from "../../cluster/local-nodes.ts";
import {
  warningsIn,
  exitReason,
  lastLogMessage,
  NodeExitedError,
} from "../../cluster/node-process.ts";
import { nodeOptionsOf, portsFrom } from "../../cluster/node-config.ts";
import { firstPortInUse, freePorts } from "../../cluster/ports.ts";

const EXIT_CODES = { clean: 0, failed: 1 } as const;

/** Startup time after which the nodes that are not up yet are listed. */
const SLOW_START_MS = 15_000;
/**
 * Signals within this interval count as one. A single Ctrl-C can arrive twice: from the terminal
 * and forwarded by npm.
 */
const SAME_SIGNAL_MS = 500;

/**
 * Entry point of `bin/cluster`: starts a local cluster, or sends a command to one that is running.
 */
export async function main(args: readonly string[]): Promise<void> {
  const commandLine = clusterCommandLine(args);
  try {
    switch (commandLine.kind) {
      case "exit":
        (commandLine.code === 0 ? process.stdout : process.stderr).write(`${commandLine.text}\n`);
        process.exitCode = commandLine.code;
        return;
      case "command":
        print(await sendCommand(resolve(commandLine.data), commandLine.words));
        return;
      case "run":
        await new ClusterRunner(commandLine).start();
    }
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    process.stderr.write(`cluster: ${error.message}\n`);
    // Exit explicitly, because an open control socket would keep the process alive.
    process.exit(EXIT_CODES.failed);
  }
}

/**
 * Starts a cluster, serves commands from stdin and the control socket, and exits the process when
 * the cluster stops.
 */
class ClusterRunner {
  readonly #options: ClusterRun;
  readonly #data: string;
  #nodes = new LocalNodes([]);
  #control: ControlSocket | null = null;
  #stopping: Promise<void> | null = null;
  #stoppingSinceMs = 0;

  constructor(options: ClusterRun) {
    this.#options = options;
    this.#data = resolve(options.data);
  }

  async start(): Promise<void> {
    const { nodeCount, basePort, overrides } = this.#options;
    await withDataDirectory(() => createDirectory(this.#data));
    this.#control = await withDataDirectory(() =>
      ControlSocket.open(this.#data, (words) => this.#run(words)),
    );
    const ports = basePort === 0 ? await anyPorts(nodeCount) : portsFrom(basePort, nodeCount);
    await checkPortsFree(ports.flat());
    const options = { nodeCount, ports, overrides, dataDirectory: this.#data };
    this.#nodes = new LocalNodes(nodeOptionsOf(options));
    await withDataDirectory(() => this.#nodes.setBlockedLinks([]));
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      process.on(signal, () => void this.#stop());
    }
    for (const [index, [port, , adminPort]] of ports.entries()) {
      const short = relative(process.cwd(), this.#data) || ".";
      const directory = short.startsWith("..") ? this.#data : short;
      print(
        `node ${index + 1}  127.0.0.1:${port}  ${directory}/node-${index + 1}  ` +
          `http://127.0.0.1:${adminPort}/metrics`,
      );
    }
    await this.#startNodes();
  }

  async #startNodes(): Promise<void> {
    const startMs = performance.now();
    const slowStartTimer = setTimeout(() => this.#reportSlowNodes(), SLOW_START_MS);
    try {
      await this.#nodes.start();
    } catch (error) {
      if (!(error instanceof NodeExitedError)) throw error;
      if (this.#stopping !== null) return;
      process.stderr.write(`cluster: a node failed to start: ${exitReason(error.output)}\n`);
      await this.#stop(typeof error.code === "number" ? error.code : EXIT_CODES.failed);
      return;
    } finally {
      clearTimeout(slowStartTimer);
    }
    if (this.#stopping !== null) return;
    this.#nodes.onCrash = (nodeId, code, output) => {
      if (this.#stopping !== null) return;
      const isKilled = typeof code === "string";
      const reason = isKilled
        ? `was killed by ${code}`
        : `exited unexpectedly: ${exitReason(output)}`;
      print(`node ${nodeId} ${reason}`);
    };
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    // Show startup warnings: a misspelled or ignored config key means that the user is not testing
    // the intended configuration.
    const warnings = this.#nodes.runningIds.flatMap((nodeId) =>
      warningsIn(this.#nodes.node(nodeId).output),
    );
    for (const warning of new Set(warnings)) print(`warning: ${warning}`);
    const { bootstrap } = this.#nodes;
    print(`Cluster started in ${seconds} s. Bootstrap servers: ${bootstrap}`);
    print(`Try this in another terminal: node examples/acks.mjs --bootstrap ${bootstrap}`);
    print("Type a command here: status, kill 2, power all, start all, help, quit.");
    const lines = createInterface({ input: process.stdin, terminal: false });
    lines.on("line", (line) => void this.#onLine(wordsOf(line)));
  }

  async #onLine(words: readonly string[]): Promise<void> {
    if (words.length === 0) return;
    try {
      print(await this.#run(words));
    } catch (error) {
      print(errorMessage(error));
    }
  }

  async #run(words: readonly string[]): Promise<string> {
    if (words[0] !== "quit") return runCommand(this.#nodes, words);
    await this.#stop();
    return "all nodes stopped";
  }

  #reportSlowNodes(): void {
    for (const nodeId of this.#nodes.runningIds) {
      if (this.#nodes.stateOf(nodeId) === "up") continue;
      print(`node ${nodeId} is not up yet: ${lastLogMessage(this.#nodes.outputOf(nodeId))}`);
    }
  }

  /**
   * Shuts all nodes down cleanly and resolves when they have exited. A second request forces them
   * to exit immediately.
   */
  #stop(code: number = EXIT_CODES.clean): Promise<void> {
    if (this.#stopping === null) {
      this.#stoppingSinceMs = performance.now();
      this.#stopping = this.#shutDown(code);
    } else if (performance.now() - this.#stoppingSinceMs > SAME_SIGNAL_MS) {
      this.#nodes.forceStop();
    }
    return this.#stopping;
  }

  async #shutDown(code: number): Promise<void> {
    if (code === EXIT_CODES.clean) print("Stopping all nodes");
    await this.#nodes.close();
    this.#control?.close();
    // Let the response to a `quit` command go out first.
    setImmediate(() => process.exit(code));
  }
}

/** Runs an operation on the data directory, converting any failure to a CommandError. */
async function withDataDirectory<T>(run: () => T | Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (error instanceof CommandError) throw error;
    throw new CommandError(
      `cannot use the data directory: ${errorMessage(error)}; choose another with --data`,
    );
  }
}

/** Creates a directory and its parents. Node's own recursive mkdir loops forever under /proc. */
function createDirectory(path: string): void {
  if (!existsSync(dirname(path))) createDirectory(dirname(path));
  try {
    mkdirSync(path);
  } catch (error) {
    if (!existsSync(path)) throw error;
  }
}

async function checkPortsFree(ports: readonly number[]): Promise<void> {
  const problem = await firstPortInUse(ports).then(
    (port) => port && `port ${port} is in use; stop the process that is using it, or`,
    (error: unknown) => `${errorMessage(error)};`,
  );
  if (problem !== null) throw new CommandError(`${problem} choose other ports with --base-port`);
}

async function anyPorts(nodeCount: number): Promise<[number, number, number][]> {
  const ports = await freePorts(3 * nodeCount);
  return Array.from({ length: nodeCount }, () => ports.splice(0, 3) as [number, number, number]);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
