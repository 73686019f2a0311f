import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createWriteStream, type WriteStream } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { must } from "../base/assert.ts";
import type { BrokerMessage } from "../server/process/parent.ts";

export interface NodeProcessOptions {
  /** A properties file; the overrides go over it. */
  readonly file?: string;
  readonly overrides: Readonly<Record<string, string | number>>;
  /** What the node prints is appended here as well. */
  readonly logFile?: string;
  /** The `bin/broker` of another build; by default this one's. */
  readonly program?: string | undefined;
}

/** Kept of what a node has printed. */
const MAX_OUTPUT_LENGTH = 4 * 1024 * 1024;

const BROKER = fileURLToPath(new URL("../../bin/broker", import.meta.url));

/**
 * `bin/broker` as its users run it: a process of its own. It stops by itself when this one is gone, however
 * that came about, as it notices the end of the channel between the two.
 */
export class NodeProcess {
  readonly child: ChildProcess;
  /** Resolves with the exit code, or the signal's name. */
  readonly exited: Promise<number | string>;
  readonly #logFile: string | null;
  #log: WriteStream | null = null;
  #output = "";
  #port: number | null = null;
  #followsFaults = false;
  #waker: ChildProcess | null = null;

  /** A process that may wait for others before it listens. */
  constructor({ file, overrides, logFile, program = BROKER }: NodeProcessOptions) {
    const settings = Object.entries(overrides).flatMap(([key, value]) => [
      "--override",
      `${key}=${value}`,
    ]);
    // A session of its own: Ctrl-C is for whoever has started it.
    this.child = spawn(
      process.execPath,
      [program, ...(file === undefined ? [] : [file]), ...settings],
      { stdio: ["ignore", "pipe", "pipe", "ipc"], detached: true },
    );
    this.#logFile = logFile ?? null;
    this.#openLog();
    this.exited = once(this.child, "exit").then(([code, signal]) => {
      this.#waker?.kill("SIGKILL");
      return (signal as string | null) ?? (code as number);
    });
    const { stdout, stderr } = this.child;
    for (const stream of [must(stdout, "it is piped"), must(stderr, "it is piped")]) {
      createInterface({ input: stream }).on("line", (line) => this.#onLine(line));
    }
    this.child.once("close", () => this.#log?.end());
    // What it had printed before is read in the same turn, and so is there first.
    this.child.on("message", (message) => {
      setImmediate(() => this.#onMessage(message as BrokerMessage));
    });
  }

  get pid(): number {
    return must(this.child.pid, "it was started");
  }

  /** Of its first listener. */
  get port(): number {
    return must(this.#port, "it listens");
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** What it has printed so far; of very much, the end. */
  get output(): string {
    return this.#output;
  }

  get isPaused(): boolean {
    return this.#waker !== null;
  }

  /** Resolves when it listens; rejects with all it printed when it ends instead. */
  async listening(): Promise<void> {
    await this.#said(() => this.#port !== null, "it listened");
  }

  /** Resolves when it has printed the text; rejects when it ends without. */
  async printed(text: string): Promise<void> {
    await this.#said(() => this.output.includes(text), `"${text}"`);
  }

  /** SIGKILL; resolves when the process is gone. */
  async kill9(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.exited;
  }

  /** A kill that leaves the page cache (decision 0013). Resolves with false when it was a power cut after all. */
  async killLeavingPageCache(): Promise<boolean> {
    this.child.kill("SIGUSR2");
    this.resume();
    return (await this.exited) === "SIGKILL";
  }

  /** SIGTERM; resolves with the exit code (or the signal's name). Does nothing to one that has ended. */
  async stop(): Promise<number | string> {
    this.child.kill("SIGTERM");
    this.resume();
    return this.exited;
  }

  /** SIGHUP, as soon as that does not end it: it reads its files of faults again. Rejects when it ends before. */
  async reloadFaults(): Promise<void> {
    await this.#said(() => this.#followsFaults, "it followed files of faults");
    this.child.kill("SIGHUP");
  }

  /** SIGSTOP. Who is stopped cannot notice that this process is gone: somebody is left to wake it then. */
  pause(): void {
    if (this.isPaused) return;
    const script = `trap "" INT TERM HUP; read line; kill -CONT ${this.pid}`;
    this.#waker = spawn("/bin/sh", ["-c", script], {
      stdio: ["pipe", "ignore", "ignore"],
      detached: true,
    });
    this.child.kill("SIGSTOP");
  }

  /** SIGCONT. */
  resume(): void {
    this.#waker?.kill("SIGKILL");
    this.#waker = null;
    this.child.kill("SIGCONT");
  }

  #openLog(): void {
    if (this.#logFile === null) return;
    this.#log = createWriteStream(this.#logFile, { flags: "a" });
    // A full disk, for one: there may be room for the next line.
    this.#log.on("error", () => (this.#log = null));
  }

  #onLine(line: string): void {
    this.#output = `${this.#output}${line}\n`.slice(-MAX_OUTPUT_LENGTH);
    if (this.#log === null) this.#openLog();
    this.#log?.write(`${line}\n`);
    this.child.emit("said");
  }

  #onMessage(message: BrokerMessage): void {
    if (message.kind === "listening") this.#port = message.listeners[0]?.port ?? null;
    else this.#followsFaults = true;
    this.child.emit("said");
  }

  async #said(isSo: () => boolean, what: string): Promise<void> {
    const ended = this.exited.then((code) => {
      throw new NodeEndedError(code, what, this.output);
    });
    ended.catch(() => undefined);
    while (!isSo()) await Promise.race([ended, once(this.child, "said")]);
  }
}

/** A node that did not come so far. */
export class NodeEndedError extends Error {
  override readonly name = "NodeEndedError";
  readonly code: number | string;
  readonly output: string;

  constructor(code: number | string, what: string, output: string) {
    super(`the broker ended with ${code} before ${what}:\n${output}`);
    this.code = code;
    this.output = output;
  }
}
