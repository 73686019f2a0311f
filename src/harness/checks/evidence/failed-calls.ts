import { SCHEMA_REGISTRY } from "../../faults/dependency.ts";
import type { ProcessEvent, RunEvent } from "../../timeline/run-events.ts";
import { type Call, endOf, hasFailed } from "../calls.ts";
import { getOrCreate } from "./collections.ts";

/** The timeline has only the first few equal calls of each second. */
const SAMPLING_MS = 1_000;

/** The calls to dependencies that have failed, by the inputs whose ids they carry. */
export class FailedCalls {
  /** The exits of the application's processes, for any reason. An exit ends the calls in flight. */
  readonly exits: (ProcessEvent & { readonly timeMs: number })[] = [];
  /** For each input, the call of each operation that has ended last. */
  readonly #last = new Map<number, Map<string, Call>>();
  /** For each input, the first failed call that has taken effect, or may have. */
  readonly #effective = new Map<number, Call>();
  /** The failed calls to the schema registry, oldest first. They carry no id. */
  readonly #toRegistry: Call[] = [];

  constructor(events: Iterable<RunEvent>) {
    for (const event of events) {
      if (event.kind === "dependency-call") this.#add(event);
      else if (event.kind === "process-exit") this.exits.push(event);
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

  /** Returns the first call to the schema registry that has failed in a period, or else one that stands for such. */
  toSchemaRegistry(fromMs: number, toMs: number): Call | undefined {
    const since = (startMs: number) =>
      this.#toRegistry.find(({ timeMs }) => startMs <= timeMs && timeMs <= toMs);
    return since(fromMs) ?? since(fromMs - SAMPLING_MS);
  }

  #add(call: Call): void {
    const [key, isFailure] = [`${call.operation} ${call.endpoint}`, hasFailed(call)];
    if (isFailure && call.endpoint === SCHEMA_REGISTRY && !isCutOff(call))
      this.#toRegistry.push(call);
    for (const input of call.inputs) {
      const last = getOrCreate(this.#last, input, () => new Map<string, Call>());
      if (endOf(call) >= endOf(last.get(key) ?? call)) last.set(key, call);
      if (isFailure && (call.effect === "applied" || call.effect === "unknown"))
        getOrCreate(this.#effective, input, () => call);
    }
  }
}

/** Whether a call has only ended without a response, as at the exit of its process. */
function isCutOff({ status, fault }: Call): boolean {
  return status === null && fault === null;
}
