import { type ChildProcess, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { must } from "../../../base/assert.ts";
import { ignore } from "../../../base/ignore.ts";
import { inheritedNodeOptions, QUICK_START_ARGUMENTS } from "../../control/client/node-options.ts";
import { OVERRIDES_VARIABLE } from "../../../server/config/environment.ts";
import { isSensitiveKey } from "../../../server/config/key-support.ts";
import {
  type BrokerMessage,
  type NodeCallInput,
  type NodeCallName,
  type NodeCallOutput,
  SUPERVISED_VARIABLE,
} from "../../../server/process/parent.ts";
import type { Config } from "../../control/api/types.ts";

export interface NodeProcessOptions {
  /** The path of a properties file. `overrides` take precedence over it. */
  readonly file?: string | undefined;
  readonly overrides: Config;
  /** Whether the node accepts calls. If so, it does not start until it receives `begin`. */
  readonly isSupervised?: boolean;
  /** Receives each line of the node's standard output and standard error. */
  readonly onLine?: (line: string) => void;
  /** Receives each message from the node, except the results of calls. */
  readonly onMessage?: (message: BrokerMessage) => void;
}

/** The number of characters of a node's most recent output that are kept in memory. */
const MAX_OUTPUT_LENGTH = 4 * 1024 * 1024;

/** The variables that would configure a broker differently depending on who runs the test. */
const HIDDEN_VARIABLES = /^KAFKA_/;

/** One `bin/broker` child process. It shuts down when its IPC channel closes, unless it is paused. */
export class NodeProcess {
  readonly child: ChildProcess;
  /** Resolves with the exit code or the signal's name, after all output and messages have arrived, or at `freeze()`. */
  readonly exited: Promise<number | string>;
  /** Resolves when the operating system's process is gone, with its sockets and its locks. */
  readonly closed: Promise<void>;
  readonly #options: NodeProcessOptions;
  readonly #events = new EventEmitter().setMaxListeners(0);
  /** The callbacks of the calls that wait for their result, by call id. */
  readonly #calls = new Map<number, (output: unknown) => void>();
  #nextCallId = 1;
  #output = "";
  #listeners: readonly { readonly port: number }[] | null = null;
  #exit: number | string | null = null;
  #isPaused = false;
  #isStopping = false;

  /** Spawns the process. It may need other nodes before it listens; see `listening()`. */
  constructor(options: NodeProcessOptions) {
    this.#options = options;
    // In its own session, the node does not receive the terminal's Ctrl-C.
    this.child = spawn(process.execPath, argumentsOf(options), {
      stdio: ["ignore", "pipe", "pipe", "ipc"],
      detached: true,
      env: environmentOf(options),
    });
    for (const input of [this.child.stdout, this.child.stderr]) {
      if (input) createInterface({ input }).on("line", (line) => this.#onLine(line));
    }
    this.child.on("error", (error) => this.#onLine(error.message));
    // The node is our own program, so its messages need no validation.
    this.child.on("message", (message) => this.#onMessage(message as BrokerMessage));
    this.exited = new Promise((resolve) => this.#events.once("exit", resolve));
    this.closed = new Promise((resolve) => {
      this.child.once("close", (code, signal) => {
        this.#onExit(signal ?? code ?? "an unknown status");
        resolve();
      });
    });
  }

  /** Null if the process could not be spawned. */
  get pid(): number | null {
    return this.child.pid ?? null;
  }

  /** The port of the node's first listener. Available once `listening()` has resolved. */
  get port(): number {
    return must(this.#listeners?.[0], "the node must be listening").port;
  }

  /** The node's most recent standard output and standard error. */
  get output(): string {
    return this.#output;
  }

  get isListening(): boolean {
    return this.#listeners !== null;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Resolves when the node is listening. Rejects with NodeExitedError if it exits first. */
  listening(): Promise<void> {
    return this.#waitUntil(() => this.isListening, "it started listening");
  }

  /** Resolves when the node's output contains `text`. Rejects with NodeExitedError if it exits first. */
  waitForOutput(text: string): Promise<void> {
    return this.#waitUntil(() => this.#output.includes(text), `it logged "${text}"`);
  }

  /**
   * Calls a supervised node. Resolves with undefined if the node cannot respond, because it has exited
   * or is paused. A paused node runs the call as soon as it resumes.
   */
  call<Name extends NodeCallName>(
    name: Name,
    input: NodeCallInput<Name>,
  ): Promise<NodeCallOutput<Name> | undefined> {
    if (this.#exit !== null) return Promise.resolve(undefined);
    const id = this.#nextCallId++;
    // A send fails only if the process is exiting, which resolves the call.
    this.child.send({ id, name, input }, ignore);
    if (this.#isPaused) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      // The node responds with the output of the call that was named.
      this.#calls.set(id, (output) => resolve(output as NodeCallOutput<Name> | undefined));
    });
  }

  /** Sends SIGKILL, and resolves when the process has exited. */
  async kill(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.closed;
  }

  /** Sends SIGTERM, and resolves like `exited`. A paused process is resumed, so that it can shut down. */
  stop(): Promise<number | string> {
    // A second SIGTERM would make the broker exit without finishing its shutdown.
    if (!this.#isStopping) this.child.kill("SIGTERM");
    this.#isStopping = true;
    this.resume();
    return this.exited;
  }

  /** Freezes the process with SIGSTOP. It cannot notice its parent's exit until it resumes; see Watchdog. */
  pause(): void {
    this.#isPaused = true;
    this.child.kill("SIGSTOP");
    this.#abandonCalls();
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#exit === null) this.child.kill("SIGCONT");
  }

  /** Freezes the process for good. It counts as exited, but its connections stay open until `kill()`. */
  freeze(): void {
    this.child.kill("SIGSTOP");
    this.#onExit("SIGSTOP");
  }

  #onExit(status: number | string): void {
    this.#exit ??= status;
    this.#events.emit("exit", this.#exit);
    this.#abandonCalls();
    this.#events.emit("progress");
  }

  #onLine(line: string): void {
    this.#output += `${line}\n`;
    // Slicing copies the string, so do it rarely.
    if (this.#output.length > 2 * MAX_OUTPUT_LENGTH) {
      this.#output = this.#output.slice(-MAX_OUTPUT_LENGTH);
    }
    this.#options.onLine?.(line);
    this.#events.emit("progress");
  }

  #onMessage(message: BrokerMessage): void {
    if (message.kind === "result") {
      this.#calls.get(message.id)?.(message.output);
      this.#calls.delete(message.id);
      return;
    }
    if (message.kind === "listening") {
      this.#listeners = message.listeners;
      // Wake the waiters later, so that they see the log lines that the node wrote before.
      setImmediate(() => this.#events.emit("progress"));
    }
    this.#options.onMessage?.(message);
  }

  #abandonCalls(): void {
    for (const resolve of this.#calls.values()) resolve(undefined);
    this.#calls.clear();
  }

  async #waitUntil(condition: () => boolean, description: string): Promise<void> {
    while (!condition()) {
      if (this.#exit !== null) throw new NodeExitedError(this.#exit, description, this.#output);
      await once(this.#events, "progress");
    }
  }
}

/** A node exited before it reached the state that the caller was waiting for. */
export class NodeExitedError extends Error {
  override readonly name = "NodeExitedError";
  /** The exit code or the signal's name. */
  readonly code: number | string;
  readonly output: string;

  constructor(code: number | string, description: string, output: string) {
    super(`The broker exited with ${code} before ${description}:\n${output}`);
    this.code = code;
    this.output = output;
  }
}

function argumentsOf({ file, overrides, isSupervised }: NodeProcessOptions): string[] {
  return [
    ...(isSupervised ? QUICK_START_ARGUMENTS : []),
    brokerProgram(),
    ...(file === undefined ? [] : [file]),
    ...Object.entries(overrides)
      .filter(([key]) => !isSensitiveKey(key))
      .flatMap(([key, value]) => ["--override", `${key}=${value}`]),
  ];
}

function environmentOf({ isSupervised, overrides }: NodeProcessOptions): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !HIDDEN_VARIABLES.test(name));
  const secrets = Object.entries(overrides).filter(([key]) => isSensitiveKey(key));
  return {
    ...Object.fromEntries(inherited),
    NODE_OPTIONS: inheritedNodeOptions(process.env["NODE_OPTIONS"]),
    [OVERRIDES_VARIABLE]: JSON.stringify(Object.fromEntries(secrets)),
    [SUPERVISED_VARIABLE]: isSupervised ? "1" : undefined,
  };
}

function brokerProgram(): string {
  // Resolve by package name, because this module is at different depths in src and in the bundle.
  const manifest = createRequire(import.meta.url).resolve("holdfast-kafka/package.json");
  return join(dirname(manifest), "bin", "broker");
}
