import type { Deliveries } from "../../../audit/checks/inputs/deliveries.ts";
import { statusOf } from "../../../audit/checks/inputs/status.ts";
import type { InputVariant } from "../../../timeline/run-events.ts";
import type { TimelineWriter } from "../../../timeline/writer.ts";
import { runShell } from "../execution/shell.ts";
import type { EndpointContext } from "./common/endpoint.ts";
import { commandWithSaved, type SavedValues } from "./common/request-step.ts";

/** The command may be a JVM that reads a topic from its beginning. */
const TIMEOUT_MS = 60_000;
const MAX_LINE_COUNT = 5;

export interface CheckCommandOptions extends Pick<EndpointContext, "env" | "cwd"> {
  readonly command: string;
  readonly saved?: SavedValues | undefined;
  readonly timeline: Pick<TimelineWriter, "append" | "nowMs">;
  readonly deliveries: Deliveries;
  /** Returns every input that the feed has sent, in order. */
  readonly sent: () => readonly SentInput[];
}

/** An input as the feed has sent it. */
export interface SentInput {
  /** Null if the application assigns it, and no response had it. */
  readonly id: string | null;
  readonly key: string | null;
  /** Null for a tombstone. */
  readonly value: string | null;
  readonly variant?: InputVariant | undefined;
  /** Its number on the timeline, if it has been accepted. */
  readonly input: number | undefined;
}

/** The user's command that says whether an output without ids is right: the option `check`. */
export class CheckCommand {
  readonly #options: CheckCommandOptions;
  /** The times in which it has run. */
  readonly #spans: { readonly startMs: number; endMs: number }[] = [];

  constructor(options: CheckCommandOptions) {
    this.#options = options;
  }

  /** Whether a request that a broker received at this time may be the command's. */
  wasRunningAt(timeMs: number): boolean {
    const span = this.#spans.findLast(({ startMs }) => startMs <= timeMs);
    return span !== undefined && timeMs <= span.endMs;
  }

  /** Runs it once, and records the result unless `signal` has cut it short. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { command, env, cwd, saved = {}, timeline, sent } = this.#options;
    const span = { startMs: timeline.nowMs(), endMs: Infinity };
    this.#spans.push(span);
    const stdin = sent().map((each) => JSON.stringify(this.#lineOf(each)));
    const options = { env, cwd, stdin, timeoutMs: TIMEOUT_MS, signal };
    const { code, status, tail } = await runShell(commandWithSaved(command, saved), options);
    span.endMs = timeline.nowMs();
    if (signal.aborted) return;
    const lines = tail.split(/\r?\n/).filter((line) => line.trim() !== "");
    timeline.append({
      kind: "check-result",
      startMs: span.startMs,
      code,
      status,
      lines: lines.slice(-MAX_LINE_COUNT),
    });
  }

  #lineOf({ id, key, value, variant, input }: SentInput): object {
    const { deliveries } = this.#options;
    if (input === undefined) return { id, status: "uncertain", key, value, variant };
    const offset = deliveries.offsets[input];
    const { status, reason } = statusOf(deliveries, input, "check");
    const word = status === "required" ? "accepted" : "uncertain";
    const position = offset !== undefined && { partition: deliveries.partitions[input], offset };
    return { id, status: reason === "aborted" ? reason : word, key, value, ...position, variant };
  }
}
