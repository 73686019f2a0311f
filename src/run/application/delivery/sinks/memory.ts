import type { Content } from "../../../../audit/checks/evidence/id-matcher.ts";
import type { SinkGap } from "../../../../timeline/run-events.ts";
import type { Sink, Visit } from "./sink.ts";

/** A growing list of outputs in the run's own memory. An error stands for one that cannot be read. */
export class MemorySink implements Sink {
  readonly #outputs: readonly (Content | Error)[];
  readonly #partitions: readonly number[];
  #error: Error | null = null;
  #position = 0;

  /** `partitions` has the partition of each output. Default: 0. */
  constructor(outputs: readonly (Content | Error)[], partitions: readonly number[] = []) {
    this.#outputs = outputs;
    this.#partitions = partitions;
  }

  read(visit: Visit): Promise<void> {
    for (; this.#position < this.#outputs.length; this.#position += 1) {
      const output = this.#outputs[this.#position] ?? "";
      if (output instanceof Error) this.#error ??= output;
      else visit(output, this.#partitions[this.#position] ?? 0);
    }
    return this.#error === null ? Promise.resolve() : Promise.reject(this.#error);
  }

  rewind(): void {
    this.#position = 0;
  }

  async readFinal(visit: Visit): Promise<readonly SinkGap[]> {
    this.rewind();
    await this.read(visit);
    return [];
  }
}
