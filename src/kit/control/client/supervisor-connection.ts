import { type ChildProcess, spawn } from "node:child_process";
import { createRequire } from "node:module";
import { Socket } from "node:net";
import { dirname, join } from "node:path";
import { type BirpcReturn, createBirpc } from "birpc";
import type { EvidenceDestination } from "../../../timeline/files.ts";
import { must } from "../../../base/assert.ts";
import { ignore } from "../../../base/ignore.ts";
import { inheritedNodeOptions, QUICK_START_ARGUMENTS } from "./node-options.ts";
import { ClusterError, type ClusterErrorBody } from "../../../client/errors.ts";
import type { Target, TargetSession } from "../../../faults/model/fault-target.ts";
import type { Arguments, RemoteObject, SupervisorCalls, SupervisorEvents } from "../api/ipc.ts";
import type { OperationName, OutputOf } from "../api/operations.ts";
import type { ClusterInfo, ClusterSpec } from "../api/types.ts";
import { type CallInput, type Connection, toJson } from "./connection.ts";

type Listeners = { readonly [Name in keyof SupervisorEvents]?: SupervisorEvents[Name] | undefined };
type ResultOf<Name extends keyof SupervisorCalls> = Awaited<ReturnType<SupervisorCalls[Name]>>;
type Channel = Record<keyof SupervisorCalls, (args: Arguments) => unknown>;

/** Returns Node's arguments for the supervisor, whether this code runs from src or from a bundle. */
function supervisorArguments(): string[] {
  const manifest = createRequire(import.meta.url).resolve("holdfast-kafka/package.json");
  const root = dirname(manifest);
  return [
    ...QUICK_START_ARGUMENTS,
    "--require",
    join(root, "bin/compile-cache.js"),
    join(root, "dist/bin/supervisor.js"),
  ];
}

/**
 * The IPC connection to a supervisor process that this process spawns and owns. When this process
 * exits, for whatever reason, the channel closes and the supervisor ends the cluster.
 *
 * This class uses no timers, so a test's fake timers cannot affect it. It keeps this process alive
 * only during a call, so a test that forgets `close()` still exits.
 */
export class SupervisorConnection implements Connection {
  /** Resolves when the supervisor has exited. Unlike `waitForExit`, it does not keep this process alive. */
  readonly exited: Promise<void>;
  readonly closed = new AbortController();
  /** Set if the supervisor has died. Calls then reject with CLOSED, and the same message. */
  crash: ClusterError | null = null;
  readonly #child: ChildProcess;
  readonly #channel: BirpcReturn<Channel, SupervisorEvents>;
  readonly #wantsLogs: boolean;
  #info: ClusterInfo | null = null;
  #errorOutput = "";
  /** Why no further call is possible, once the process has exited. */
  #exitError: ClusterError | null = null;
  /** The number of waits for which this process stays alive. */
  #waitCount = 0;

  /** Spawns the process. Call `start` next. */
  constructor({ onInfo, onProgress = ignore, onLog }: Listeners = {}) {
    this.#wantsLogs = onLog !== undefined;
    this.#child = spawn(process.execPath, supervisorArguments(), {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
      // In its own session, the supervisor survives a signal to the test's process group and cleans up.
      detached: true,
      env: {
        ...process.env,
        NODE_OPTIONS: inheritedNodeOptions(process.env["NODE_OPTIONS"]),
        NODE_V8_COVERAGE: "",
      },
    });
    this.#child.stderr
      ?.setEncoding("utf8")
      .on("data", (text: string) => (this.#errorOutput += text));
    const events: SupervisorEvents = {
      onInfo: (info) => {
        this.#info = info;
        onInfo?.(info);
      },
      onProgress,
      onLog: onLog ?? ignore,
    };
    this.#channel = createBirpc<Channel, SupervisorEvents>(events, {
      // A send fails only if the process is exiting, and #onExit then rejects the call.
      post: (message) => this.#child.send(new Object(JSON.parse(toJson(message))), ignore),
      on: (listener) => void this.#child.on("message", listener),
      timeout: -1,
    });
    this.#child.on("error", (error) => (this.#errorOutput += error.message));
    this.exited = new Promise((resolve) => {
      this.#child.once("close", (code, signal) => {
        this.#onExit(signal ?? code);
        resolve();
      });
    });
  }

  get info(): ClusterInfo {
    return must(this.#info, "the cluster must have started");
  }

  /** Starts the cluster and resolves when it is healthy. On failure, rejects after the supervisor has cleaned up. */
  async start(spec: ClusterSpec, evidence?: EvidenceDestination): Promise<void> {
    try {
      await this.request("start", spec, { wantsLogs: this.#wantsLogs, evidence });
    } catch (error) {
      const failure = this.crash ?? error;
      await this.terminate();
      throw failure;
    }
  }

  async call<Name extends OperationName>(
    name: Name,
    input: CallInput<Name>,
  ): Promise<OutputOf<Name>> {
    const output = await this.request("callOperation", name, input);
    if (name === "close") await this.waitForExit();
    // The supervisor responds with the output of the operation that was named.
    return output as OutputOf<Name>;
  }

  /** Returns the cluster as a target for scenarios that run in this process. */
  async target(): Promise<Target> {
    return {
      ...(this.#methodsOf(await this.request("target")) as Target),
      open: async (options) =>
        this.#methodsOf(await this.request("openSession", options)) as TargetSession,
    };
  }

  /** Ends the cluster in any state, also during its start. Resolves when the supervisor has exited. */
  terminate(): Promise<void> {
    this.closed.abort(new ClusterError("CLOSED", "The cluster has been closed"));
    this.#child.kill("SIGTERM");
    return this.waitForExit();
  }

  /** Resolves when the supervisor has exited, and keeps this process alive until then. */
  waitForExit(): Promise<void> {
    return this.#keepAliveDuring(this.exited);
  }

  /** Calls a function of the supervisor, and keeps this process alive until it returns. */
  async request<Name extends keyof SupervisorCalls>(
    name: Name,
    ...args: Parameters<SupervisorCalls[Name]>
  ): Promise<ResultOf<Name>> {
    if (this.#exitError !== null) throw this.#exitError;
    try {
      const sent = Object.assign({ length: args.length }, args);
      const result = this.#channel.$call<keyof Channel>(name, sent);
      return (await this.#keepAliveDuring(result)) as ResultOf<Name>;
    } catch (error) {
      if (error instanceof Error) throw error;
      // Anything else comes from the supervisor, which is our own program.
      const { code, message, ...fields } = error as ClusterErrorBody;
      throw Object.assign(new ClusterError(code, message), fields);
    }
  }

  #methodsOf({ id, methods }: RemoteObject): object {
    return Object.fromEntries(
      methods.map((name) => [
        name,
        (...args: unknown[]) => this.request("callMethod", id, name, ...args),
      ]),
    );
  }

  #onExit(status: number | string | null): void {
    const output = this.#errorOutput.trim();
    if (status !== 0 && !(status === "SIGTERM" && this.#child.killed)) {
      const message = `The cluster's supervisor process exited with ${status ?? "an error"}`;
      this.crash = new ClusterError("INTERNAL", output === "" ? message : `${message}:\n${output}`);
    }
    const reason = this.crash?.message ?? "The cluster has been closed";
    this.#exitError = new ClusterError("CLOSED", reason);
    this.closed.abort(this.#exitError);
    void this.#channel.$rejectPendingCalls(({ reject }) => reject(this.#exitError));
  }

  async #keepAliveDuring<Result>(wait: Promise<Result>): Promise<Result> {
    this.#countWaits(1);
    return wait.finally(() => this.#countWaits(-1));
  }

  #countWaits(change: number): void {
    this.#waitCount += change;
    const { channel, stderr } = this.#child;
    const method = this.#waitCount > 0 ? "ref" : "unref";
    this.#child[method]();
    channel?.[method]();
    if (stderr instanceof Socket) stderr[method]();
  }
}
