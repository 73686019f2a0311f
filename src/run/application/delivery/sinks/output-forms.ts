import type { Deliveries } from "../../../../audit/checks/inputs/deliveries.ts";
import type { IdMatcher } from "../../../../audit/checks/evidence/id-matcher.ts";
import {
  OutputForms,
  type OutputText,
  REFERENCES,
} from "../../../../audit/checks/inputs/output-forms.ts";
import type { SinkGap } from "../../../../timeline/run-events.ts";
import { beginningOf } from "../common/text.ts";
import type { Row } from "./rows.ts";

/** The different outputs of one input, by their digests. */
type Outputs = Map<number, OutputText>;

/**
 * Records how the outputs in a sink differ from those before the first fault, such as `order 17 failed` from `order 17 billed`.
 * The timeline has no contents, and only the audit knows which inputs a fault has harmed.
 */
export class SinkForms {
  readonly #sink: string;
  readonly #deliveries: Deliveries;
  readonly #matcher: IdMatcher;
  readonly #references = new Map<number, Outputs>();
  /** The outputs in the final read, or null once an input has enough of them, and they do not deviate. */
  readonly #final = new Map<number, Outputs | null>();
  #forms: OutputForms | undefined;
  /** The last comparison. A batch is the output of each of its inputs, which follow each other. */
  #last: { readonly key: string; readonly deviations: string[] } | undefined;

  constructor(sink: string, deliveries: Deliveries, matcher: IdMatcher) {
    this.#sink = sink;
    this.#deliveries = deliveries;
    this.#matcher = matcher;
  }

  /** Takes each output. If the first fault precedes all output, as it may for a command, the first inputs are the references. */
  add({ content, inputs }: Row, digest: number, isFinal: boolean): void {
    const maxCount = this.#deliveries.hasStepBegun ? REFERENCES.min : REFERENCES.max;
    let texts: OutputText | undefined;
    const textsOf = (): OutputText => (texts ??= this.#matcher.textsOf(content));
    for (const input of inputs.filter((each) => this.#deliveries.kindOf(each) === "ordinary")) {
      if (this.#references.size < maxCount) this.#references.getOrInsert(input, new Map());
      this.#references.get(input)?.getOrInsertComputed(digest, textsOf);
      const outputs = isFinal ? this.#final.getOrInsert(input, new Map()) : null;
      outputs?.set(digest, textsOf());
      if (outputs && this.#deviationsOf(outputs)?.length === 0) this.#final.set(input, null);
    }
  }

  /** One gap for each deviation, with the inputs that have it. */
  get gaps(): SinkGap[] {
    const lineOf = (outputs?: Outputs | null): string =>
      beginningOf([...(outputs?.values() ?? [])].at(-1)?.join(" ") ?? "");
    const all = [...this.#final].flatMap(([input, outputs]) =>
      (this.#deviationsOf(outputs) ?? []).map((name) => ({ name, input })),
    );
    return Array.from(Map.groupBy(all, ({ name }) => name).values(), (same) => ({
      kind: "new-form",
      inputs: same.map(({ input }) => input),
      line: lineOf(this.#final.get(same[0].input)),
      earlierLine: lineOf(this.#references.values().next().value),
    }));
  }

  /** Returns null if an output or a reference is missing. */
  #deviationsOf(outputs: Outputs | null): string[] | null {
    const count =
      this.#deliveries.sinks.find(({ name }) => name === this.#sink)?.requiredCount ?? 1;
    if (outputs === null || outputs.size < count || this.#references.size < REFERENCES.min)
      return null;
    this.#forms ??= new OutputForms(this.#references.values().map((each) => [...each.values()]));
    const key = [count, ...outputs.keys()].join();
    if (this.#last?.key !== key) {
      this.#last = { key, deviations: this.#forms.deviationsOf([...outputs.values()], count) };
    }
    return this.#last.deviations;
  }
}
