import { constants } from "node:os";
import { SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { messageOf } from "../../../client/errors.ts";
import { sleep, within } from "../../../client/wait.ts";
import type { Execution, ExecutionOptions } from "../execution/execution.ts";
import type { Outcome } from "../execution/exit.ts";
import { ProcessExecution } from "../execution/process-execution.ts";
import { type ContainerInfo, docker, inspect } from "./docker.ts";

const POLL_MS = 100;
/** Each check of a container's health starts a `docker` process. */
export const HEALTH_POLL_MS = 400;
/** How long the engine may take to end a container after SIGKILL. */
const KILL_TIMEOUT_MS = 15_000;
/** How long the exit of a container may take to be noticed. */
const EXIT_DELAY_MS = 2_000;

const clock = new SystemClock();

export interface ContainerDependencies {
  readonly id: string;
  /** Resolves when the container may start, or when the signal aborts. If it rejects, the container cannot start. */
  readonly beforeStart: (signal: AbortSignal) => Promise<void>;
  readonly openPorts: () => readonly number[];
  /** Called if the engine rejects a command, such as `pause`, for a container that is still running. */
  readonly onRejected: (command: string, reason: string) => void;
}

/** A container from one `docker start` to its exit. */
export class ContainerExecution implements Execution {
  readonly exited: Promise<Outcome>;
  hasExited = false;
  stopSignal: NodeJS.Signals | null = null;
  readonly seenPorts = new Set<number>();
  readonly #dependencies: ContainerDependencies;
  readonly #stopped = new AbortController();
  /** The `docker start --attach` that relays the output and the exit code. */
  #attachment: ProcessExecution | null = null;
  /** The container's description, once it runs. */
  #info: ContainerInfo | null = null;
  /** The end of the queue of commands. The engine rejects a signal for a container that is yet to start. */
  #commands: Promise<void>;
  #isFrozen = false;
  #killDeadlineMs = Infinity;
  #closed: Promise<boolean> | undefined;

  constructor(dependencies: ContainerDependencies, options: ExecutionOptions) {
    this.#dependencies = dependencies;
    const attaching = this.#attach(options);
    this.exited = attaching
      .then(async () => this.#outcomeOf(await this.#attachment?.exited))
      .catch((error: unknown) => new Error(messageOf(error)))
      .finally(() => (this.hasExited = true));
    this.#commands = attaching.then((before) => this.#waitUntilStarted(before)).catch(ignore);
  }

  /** Resolves with null if the container runs and passes its health check, or else with the reason. */
  async probe(): Promise<string | null> {
    if (this.#info === null) return "its container has not started";
    if ((this.#info.State.Health ?? null) === null) return null;
    const [info] = await inspect([this.#dependencies.id]).catch(() => []);
    const status = info?.State.Health?.Status ?? "unknown";
    if (status === "healthy") return null;
    await sleep(HEALTH_POLL_MS, this.#stopped.signal);
    return `the status of its healthcheck is "${status}"`;
  }

  localPorts(): Promise<readonly number[]> {
    const ports = this.#dependencies.openPorts();
    for (const port of ports) this.seenPorts.add(port);
    return Promise.resolve(ports);
  }

  /** A container's sockets are in a network of its own. */
  async sockets(): Promise<readonly []> {
    await this.localPorts();
    return [];
  }

  writeLine(): Promise<boolean> {
    return Promise.resolve(false);
  }

  /** Uses the cgroup freezer, because SIGSTOP would reach only the container's first process. */
  freeze(): Promise<void> {
    this.#isFrozen = true;
    return this.#enqueue(() => ["pause"]);
  }

  unfreeze(): void {
    if (this.#isFrozen) void this.#enqueue(() => ["unpause"]);
    this.#isFrozen = false;
  }

  /** Like `docker stop`, sends the container's own stop signal, and only to its first process. */
  requestStop(signal: NodeJS.Signals): void {
    if (this.hasExited || (this.stopSignal !== null && signal !== "SIGKILL")) return;
    this.stopSignal = signal;
    this.#stopped.abort();
    // The engine kills a paused container without letting it run again.
    if (signal !== "SIGKILL") this.unfreeze();
    this.#isFrozen = false;
    const name = (): string => (signal === "SIGKILL" ? signal : this.#ownStopSignal());
    void this.#enqueue(() => ["kill", "--signal", name()]);
  }

  close(graceMs: number): Promise<boolean> {
    this.#killDeadlineMs = Math.min(this.#killDeadlineMs, clock.nowMs() + graceMs);
    return (this.#closed ??= this.#close());
  }

  /** Resolves with the time of the container's previous start. */
  async #attach(options: ExecutionOptions): Promise<string | undefined> {
    const { id, beforeStart } = this.#dependencies;
    await beforeStart(this.#stopped.signal);
    const [before] = await inspect([id]);
    const command = ["docker", "start", "--attach", id];
    if (!this.#stopped.signal.aborted)
      this.#attachment = new ProcessExecution({ ...options, command, env: {}, stdin: "ignore" });
    return before?.State.StartedAt;
  }

  async #waitUntilStarted(previousStart: string | undefined): Promise<void> {
    while (this.#attachment !== null && !this.hasExited && this.#info === null) {
      await within(POLL_MS, this.exited);
      const [info] = await inspect([this.#dependencies.id]).catch(() => []);
      if (info !== undefined && info.State.StartedAt !== previousStart) this.#info = info;
    }
  }

  #enqueue(argumentsOf: () => readonly string[]): Promise<void> {
    return (this.#commands = this.#commands.then(async () => {
      if (this.hasExited) return;
      const { id, onRejected } = this.#dependencies;
      const command = argumentsOf();
      await docker([...command, id]).catch(async (error: unknown) => {
        // A command also fails if the container has exited in the meantime, which `exited` reports.
        await within(EXIT_DELAY_MS, this.exited);
        if (!this.hasExited) onRejected(command.join(" "), messageOf(error));
      });
    }));
  }

  #ownStopSignal(): string {
    return this.#info?.Config.StopSignal ?? "SIGTERM";
  }

  /** A container that its own stop signal has ended has exited on request, whichever signal was requested. */
  #outcomeOf(outcome: Outcome | undefined): Outcome {
    const numbers: Readonly<Record<string, number>> = constants.signals;
    const own = this.#ownStopSignal();
    const isStopped = outcome === 128 + (numbers[own] ?? numbers[`SIG${own}`] ?? Number(own));
    return outcome === undefined || isStopped ? (this.stopSignal ?? "SIGTERM") : outcome;
  }

  async #close(): Promise<boolean> {
    this.requestStop("SIGTERM");
    while (!this.hasExited && clock.nowMs() < this.#killDeadlineMs)
      await within(POLL_MS, this.exited);
    const needsKill = !this.hasExited;
    this.requestStop("SIGKILL");
    await within(KILL_TIMEOUT_MS, Promise.all([this.exited, this.#commands]));
    await this.#attachment?.close(0);
    return needsKill;
  }
}
