import { type ChildProcess, spawn } from "node:child_process";
import { createRequire } from "node:module";
import { Socket } from "node:net";
import { dirname, join } from "node:path";
import type { Observations } from "../../timeline/observations.ts";
import type { AuditOptions, AuditReport, EvidenceDestination } from "../../checks/types.ts";
import type { BrokerAddress, StartOffset } from "../../timeline/job.ts";
import { must } from "../../../base/assert.ts";
import { ignore } from "../../../base/ignore.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { Target } from "../../faults/target.ts";
import type { NodeLogEntry, OwnerMessage, SupervisorMessage } from "../api/messages.ts";
import type { InputOf, OperationName, OutputOf } from "../api/operations.ts";
import type { ClusterInfo, ClusterSpec } from "../api/types.ts";
import { type Connection, toJson } from "./connection.ts";
import { remoteTarget } from "./remote-target.ts";

/** Callbacks for the events of a cluster. */
export interface SupervisorListeners {
  /** Receives every line that a node logs. */
  readonly onLog?: ((entry: NodeLogEntry) => void) | undefined;
  /** Receives sentences about slow work before the start, such as a download. */
  readonly onProgress?: ((sentence: string) => void) | undefined;
  /** Called whenever a node changes its state or address. */
  readonly onInfo?: ((info: ClusterInfo) => void) | undefined;
}

interface PendingCall {
  resolve(output: unknown): void;
  reject(error: ClusterError): void;
}

/** Returns the path of the supervisor's bundle, whether this code runs from src or from a bundle. */
function supervisorScript(): string {
  const manifest = createRequire(import.meta.url).resolve("holdfast/package.json");
  return join(dirname(manifest), "dist", "bin", "supervisor.js");
}

/**
 * A supervisor process that this process owns. When this process exits, for whatever reason, the IPC
 * channel closes and the supervisor ends the cluster.
 *
 * This class uses no timers, so a test's fake timers cannot affect it. It keeps this process alive
 * only during a call, so a test that forgets `close()` still exits.
 */
export class Supervisor implements Connection {
  /** Resolves when the supervisor has exited. Unlike `waitForExit`, it does not keep this process alive. */
  readonly exited: Promise<void>;
  readonly #child: ChildProcess;
  readonly #listeners: SupervisorListeners;
  readonly #pending = new Map<number, PendingCall>();
  #nextId = 1;
  #info: ClusterInfo | null = null;
  #errorOutput = "";
  /** Why no further call is possible, once the process has exited. */
  #exitError: ClusterError | null = null;
  #isAwaitingExit = false;

  /** Spawns the process. Call `start` next. */
  constructor(listeners: SupervisorListeners = {}) {
    this.#listeners = listeners;
    this.#child = spawn(process.execPath, [supervisorScript()], {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
      // In its own session, the supervisor survives a signal to the test's process group and cleans up.
      detached: true,
      // Loaders, coverage and debugger flags are meant for the test, not for the cluster.
      env: { ...process.env, NODE_OPTIONS: "", NODE_V8_COVERAGE: "" },
    });
    this.#child.stderr
      ?.setEncoding("utf8")
      .on("data", (text: string) => (this.#errorOutput += text));
    // The supervisor is our own program, so its messages need no validation.
    this.#child.on("message", (message) => this.#onMessage(message as SupervisorMessage));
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
  async start(spec: ClusterSpec): Promise<void> {
    try {
      const wantsLogs = this.#listeners.onLog !== undefined;
      await this.#request((id) => ({ kind: "start", id, spec, wantsLogs }));
    } catch (error) {
      await this.terminate();
      throw error;
    }
  }

  async call<Name extends OperationName>(
    name: Name,
    input: InputOf<Name>,
  ): Promise<OutputOf<Name>> {
    const output = await this.#request((id) => ({ kind: "call", id, name, input }));
    if (name === "close") await this.waitForExit();
    // The supervisor responds with the output of the operation that was named.
    return output as OutputOf<Name>;
  }

  /** The cluster as a target for scenarios that run in this process. */
  get target(): Target {
    return remoteTarget((call) => this.#request((id) => ({ kind: "target", id, call })));
  }

  /** Audits with a run's observations, and saves the evidence. If that fails, a caveat of the report says why. */
  async auditAndSave(
    options: AuditOptions,
    evidence: EvidenceDestination | undefined,
    observations?: Observations,
  ): Promise<AuditReport> {
    // The supervisor responds with the report.
    return (await this.#request((id) => ({
      kind: "audit-and-save",
      id,
      options,
      evidence,
      observations,
    }))) as AuditReport;
  }

  async brokers(): Promise<readonly BrokerAddress[]> {
    // The supervisor responds with the addresses.
    return (await this.#request((id) => ({ kind: "brokers", id }))) as readonly BrokerAddress[];
  }

  /** Returns the offsets at which the run began on an external cluster. With `relists`, it begins now. */
  async startOffsets({ relists }: { readonly relists: boolean }): Promise<readonly StartOffset[]> {
    // The supervisor responds with the offsets.
    return (await this.#request((id) => ({ kind: "start-offsets", id, relists }))) as StartOffset[];
  }

  /** Lets the cluster outlive this process. It then runs until its control API receives `close`. */
  async detach(): Promise<void> {
    await this.#request((id) => ({ kind: "detach", id }));
  }

  /** Ends the cluster in any state, also during its start. Resolves when the supervisor has exited. */
  terminate(): Promise<void> {
    this.#child.kill("SIGTERM");
    return this.waitForExit();
  }

  /** Resolves when the supervisor has exited, and keeps this process alive until then. */
  waitForExit(): Promise<void> {
    this.#isAwaitingExit = true;
    this.#updateReferences();
    return this.exited;
  }

  #request(messageFor: (id: number) => OwnerMessage): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.#exitError !== null) throw this.#exitError;
      const id = this.#nextId++;
      const message: unknown = JSON.parse(toJson(messageFor(id)));
      this.#pending.set(id, { resolve, reject });
      this.#updateReferences();
      // A send fails only if the process is exiting, and #onExit then rejects the call.
      this.#child.send(new Object(message), ignore);
    });
  }

  #onMessage(message: SupervisorMessage): void {
    switch (message.kind) {
      case "info":
        this.#info = message.info;
        this.#listeners.onInfo?.(message.info);
        return;
      case "progress":
        this.#listeners.onProgress?.(message.sentence);
        return;
      case "log":
        this.#listeners.onLog?.(message.entry);
        return;
      case "result":
        this.#takePending(message.id)?.resolve(message.output);
        return;
      case "error":
        this.#takePending(message.id)?.reject(
          new ClusterError(message.error.code, message.error.message),
        );
    }
  }

  #takePending(id: number): PendingCall | undefined {
    const call = this.#pending.get(id);
    this.#pending.delete(id);
    this.#updateReferences();
    return call;
  }

  #onExit(status: number | string | null): void {
    const output = this.#errorOutput.trim();
    this.#exitError =
      status === 0 || (status === "SIGTERM" && this.#child.killed)
        ? new ClusterError("CLOSED", "The cluster has been closed")
        : new ClusterError(
            "INTERNAL",
            `The cluster's supervisor process exited with ${status ?? "an error"}${output === "" ? "" : `:\n${output}`}`,
          );
    for (const call of this.#pending.values()) call.reject(this.#exitError);
    this.#pending.clear();
  }

  #updateReferences(): void {
    const { channel, stderr } = this.#child;
    const method = this.#pending.size > 0 || this.#isAwaitingExit ? "ref" : "unref";
    this.#child[method]();
    channel?.[method]();
    if (stderr instanceof Socket) stderr[method]();
  }
}
