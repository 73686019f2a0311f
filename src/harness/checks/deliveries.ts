import type { RunEvent } from "../timeline/run-events.ts";

/** Which inputs the application owes, and which of them have arrived. An input is known by its number. */
export class Deliveries {
  /** The time and the partition of each input. */
  readonly acceptedMs: number[] = [];
  readonly partitions: number[] = [];
  /** The inputs that the last event has completed. */
  justArrived: readonly number[] = [];
  readonly #arrived = new Set<number>();
  readonly #sinks = new Map<string, { arrivalCount: number; error: string | null }>();

  /** The number of records and lines with the id of an input in all sinks, including duplicates. */
  get arrivalCount(): number {
    return [...this.#sinks.values()].reduce((sum, { arrivalCount }) => sum + arrivalCount, 0);
  }

  /** Why a sink could not be read the last time, or null. */
  get sinkError(): string | null {
    return [...this.#sinks.values()].find(({ error }) => error !== null)?.error ?? null;
  }

  read(event: RunEvent): void {
    this.justArrived = [];
    if (event.kind === "input") {
      this.acceptedMs.push(event.timeMs);
      this.partitions.push(event.partition);
    } else if (event.kind === "sink-read") {
      this.#sinks.set(event.sink, { arrivalCount: event.arrivalCount, error: event.error });
      this.justArrived = event.arrived.filter((input) => !this.#arrived.has(input));
      for (const input of this.justArrived) this.#arrived.add(input);
    }
  }

  /** Whether the input is owed, and has not arrived wherever it is owed. */
  isPending(input: number): boolean {
    return !this.#arrived.has(input);
  }
}
