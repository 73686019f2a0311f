import type { RunEvent } from "../../timeline/run-events.ts";
import { type Call, isDelayed } from "../calls.ts";
import { getOrCreate } from "./collections.ts";

/** The calls with one operation and one input that have taken effect. */
export interface CallSeries {
  /** The first that a fault has delayed, or else the first. */
  call: Call;
  count: number;
  /** When the last one began. */
  lastMs: number;
}

/**
 * The inputs for which an operation has taken effect more often than for most. A second call alone is no repetition:
 * an application may make several for each input, and over TCP they all look alike.
 */
export class RepeatedCalls {
  readonly #byInput = new Map<number, CallSeries>();

  constructor(events: Iterable<RunEvent>) {
    const byOperation = new Map<string, Map<number, CallSeries>>();
    for (const call of events) {
      if (call.kind !== "dependency-call" || call.effect !== "applied") continue;
      const key = `${call.operation} ${call.endpoint}`;
      const byInput = getOrCreate(byOperation, key, () => new Map<number, CallSeries>());
      for (const input of call.inputs) {
        const series = getOrCreate(byInput, input, () => ({ call, count: 0, lastMs: 0 }));
        if (isDelayed(call) && !isDelayed(series.call)) series.call = call;
        series.count += 1;
        series.lastMs = Math.max(series.lastMs, call.startMs);
      }
    }
    for (const byInput of byOperation.values()) this.#addRepeated(byInput);
  }

  of(input: number): CallSeries | undefined {
    return this.#byInput.get(input);
  }

  #addRepeated(byInput: ReadonlyMap<number, CallSeries>): void {
    const counts = Uint32Array.from(byInput.values(), ({ count }) => count).sort();
    const medianCount = counts[(counts.length - 1) >> 1] ?? 0;
    for (const [input, series] of byInput) {
      if (series.count > medianCount && (isDelayed(series.call) || !this.#byInput.has(input)))
        this.#byInput.set(input, series);
    }
  }
}
