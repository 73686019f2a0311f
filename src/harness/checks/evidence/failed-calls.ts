import type { RunEvent } from "../../timeline/run-events.ts";
import { type Call, endOf, hasFailed } from "../calls.ts";
import { getOrCreate } from "./collections.ts";

/** The calls to dependencies that have failed, by the inputs whose ids they carry. */
export class FailedCalls {
  /** When processes of the application have exited, for any reason. An exit ends the calls in flight. */
  readonly exitsMs: number[] = [];
  /** For each input, the call of each operation that has ended last. */
  readonly #last = new Map<number, Map<string, Call>>();
  /** For each input, the first failed call that has taken effect, or may have. */
  readonly #effective = new Map<number, Call>();

  constructor(events: Iterable<RunEvent>) {
    for (const event of events) {
      if (event.kind === "dependency-call") this.#add(event);
      else if (event.kind === "process-exit") this.exitsMs.push(event.timeMs);
    }
  }

  /** Returns the last failed call with an input that the application did not repeat with success. */
  abandoned(input: number): Call | undefined {
    const failed = [...(this.#last.get(input)?.values() ?? [])].filter(hasFailed);
    return failed.sort((a, b) => endOf(a) - endOf(b)).at(-1);
  }

  /** Returns the first call with an input that has failed although it may have taken effect. */
  effective(input: number): Call | undefined {
    return this.#effective.get(input);
  }

  #add(call: Call): void {
    const [key, isFailure] = [`${call.operation} ${call.endpoint}`, hasFailed(call)];
    for (const input of call.inputs) {
      const last = getOrCreate(this.#last, input, () => new Map<string, Call>());
      if (endOf(call) >= endOf(last.get(key) ?? call)) last.set(key, call);
      if (isFailure && (call.effect === "applied" || call.effect === "unknown"))
        getOrCreate(this.#effective, input, () => call);
    }
  }
}
