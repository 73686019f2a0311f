// The option `setup`: the steps between the start of the application and its first input.
import { SystemClock } from "../../../base/clock.ts";
import { sleep } from "../../../client/wait.ts";
import type { SetupFailedEvent } from "../../../timeline/run-events.ts";
import type { TimelineWriter } from "../../../timeline/writer.ts";
import { HttpError } from "../delivery/common/http-request.ts";
import {
  commandWithSaved,
  type SavedValues,
  savedFrom,
  sendStep,
  withSaved,
} from "../delivery/common/request-step.ts";
import type { Saved } from "../delivery/common/saved.ts";
import { reasonOf } from "../delivery/common/text.ts";
import { runShell } from "../execution/shell.ts";
import type { SetupStep } from "../options.ts";
import { withBrokers } from "../addresses/broker-placeholders.ts";
import { filledScript } from "../execution/shell-placeholders.ts";
import type { Environment, Routes } from "./spec.ts";

const RETRY_MS = 250;
/** The failures that a server causes while it is starting. */
const STILL_STARTING = {
  // Kafka Connect, for one, listens before it has installed its routes.
  httpStatuses: [404, 503],
  // curl could not connect, or lost its connection. With -s it prints nothing.
  exitCodes: [7, 52, 56],
  // The words of Node or of a command. Docker's port proxy accepts a connection and drops it.
  words: /\b(ECONNREFUSED|ECONNRESET|EPIPE)\b|connection refused|^socket hang up/i,
};

const clock = new SystemClock();

type Failure = Pick<SetupFailedEvent, "error" | "timeoutMs">;

export interface SetupContext {
  readonly timeline: Pick<TimelineWriter, "append" | "nowMs">;
  readonly saved: Saved;
  readonly brokers: string;
  /** The variables and the directory of a command. */
  readonly env: Environment;
  readonly cwd?: string | undefined;
  readonly routes: Routes;
  /** The time limit of each step, with its retries. */
  readonly timeoutMs: number;
}

export interface SetupRun {
  readonly signal: AbortSignal;
  /** Whether a fault is aimed at the start of the application. Any failure may then be its effect, and is retried. */
  readonly isUnderFaults: boolean;
  /** Called with the words that complete "waiting for". */
  readonly onWait: (subject: string) => void;
}

/** Runs the steps of one trial. */
export class Setup {
  readonly #steps: readonly SetupStep[];
  readonly #context: SetupContext;
  /** The times in which a command has run. */
  readonly #spans: { readonly startMs: number; endMs: number }[] = [];

  constructor(steps: readonly SetupStep[], context: SetupContext) {
    this.#steps = steps;
    this.#context = context;
  }

  /** Whether a request that a broker received at this time may be that of a command. */
  wasRunningAt(timeMs: number): boolean {
    return this.#spans.some(({ startMs, endMs }) => startMs <= timeMs && timeMs <= endMs);
  }

  /** Resolves with whether all steps have succeeded. It records a failure, unless the signal has caused it. */
  async run(run: SetupRun): Promise<boolean> {
    for (const [index, step] of this.#steps.entries()) {
      const failure = await this.#complete(step, `setup step ${index + 1}`, run);
      if (run.signal.aborted) return false;
      if (failure === null) continue;
      const action = "url" in step ? step.url : step.command;
      this.#context.timeline.append({ kind: "setup-failed", step: index + 1, action, ...failure });
      return false;
    }
    return true;
  }

  /** Tries a step until it succeeds or fails for good. Resolves with null, or with the failure. */
  async #complete(step: SetupStep, name: string, run: SetupRun): Promise<Failure | null> {
    const { saved, timeoutMs } = this.#context;
    const deadlineMs = clock.nowMs() + timeoutMs;
    run.onWait(name);
    for (;;) {
      try {
        saved.add(await this.#attempt(step, run.signal));
        return null;
      } catch (error) {
        const reason = reasonOf(error);
        const cause = signOfStartIn(error);
        if (clock.nowMs() >= deadlineMs) return { error: reason, timeoutMs };
        if (cause === undefined && !run.isUnderFaults) return { error: reason };
        if (cause !== undefined) run.onWait(`${name} (${cause})`);
        await sleep(RETRY_MS, run.signal);
        if (run.signal.aborted) return { error: reason };
      }
    }
  }

  async #attempt(step: SetupStep, signal: AbortSignal): Promise<SavedValues> {
    const { timeline, saved, env, timeoutMs } = this.#context;
    if ("url" in step) {
      const render = (text: string, fill = withSaved) =>
        fill(this.#routed(text, "direct"), saved.values);
      // A body configures the application, as that of a connector does, so its addresses are those that get faults.
      const body = step.body && this.#routed(step.body, "relayed");
      return savedFrom(await sendStep({ ...step, body }, render, { timeoutMs, signal }), step.save);
    }
    const span = { startMs: timeline.nowMs(), endMs: Infinity };
    this.#spans.push(span);
    const routed = filledScript(step.command, (text) => this.#routed(text, "direct"));
    const command = commandWithSaved(routed, saved.values);
    const isStdoutSecret = step.save !== undefined;
    const { stdout, failure, code } = await runShell(command, {
      env,
      cwd: this.#context.cwd,
      isStdoutSecret,
      timeoutMs,
      signal,
    });
    span.endMs = timeline.nowMs();
    if (failure !== null) throw new CommandError(failure, code);
    return savedFrom(stdout, step.save);
  }

  /** Replaces the placeholders of the brokers, the dependencies and the schema registry. */
  #routed(text: string, route: keyof Routes): string {
    const { routes, brokers } = this.#context;
    return routes[route]({ command: [withBrokers(text, brokers)], env: {} }).command.join("");
  }
}

/** A command that has failed. Its code is null unless it has exited by itself. */
class CommandError extends Error {
  readonly exitCode: number | null;

  constructor(failure: string, exitCode: number | null) {
    super(`it ${failure}`);
    this.exitCode = exitCode;
  }
}

/** Describes the sign that a step has failed because its server is still starting, if there is one. */
function signOfStartIn(error: unknown): string | undefined {
  const { httpStatuses, exitCodes, words } = STILL_STARTING;
  // Only the status counts, because the body of a response may tell of the server's own connections.
  if (error instanceof HttpError)
    return httpStatuses.includes(error.status) ? `HTTP ${error.status}` : undefined;
  if (error instanceof CommandError && exitCodes.some((code) => code === error.exitCode))
    return `it exited with code ${error.exitCode}`;
  return words.exec(reasonOf(error))?.[0];
}
