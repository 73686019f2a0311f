import type { InputVariant } from "../../../../timeline/run-events.ts";
import type { EndpointKind } from "../common/endpoint.ts";
import type { Feed, FeedSpec, Receipt } from "./feed.ts";
import type { Inputs } from "./inputs.ts";
import { lineOf, lineVariantsOf } from "./variants.ts";

export const STDIN_FEED: EndpointKind<FeedSpec> = {
  form: "stdin",
  prefix: /^(?=stdin$)/,
  parse: () => ({
    carries: "line",
    isPiped: true,
    usesStdin: true,
    open: (inputs, { writeStdin, instanceCount }) =>
      new StdinFeed(writeStdin, inputs, instanceCount),
  }),
};

/** Writes each input as a line to the stdin of whichever instance is running. */
class StdinFeed implements Feed {
  readonly maxInFlight = 1;
  readonly #writeLine: (line: string) => Promise<boolean>;
  readonly #inputs: Inputs;
  readonly #partition: number;

  /** The lines that go to different instances have no defined order. */
  constructor(
    writeLine: (line: string) => Promise<boolean>,
    inputs: Inputs,
    instanceCount: number,
  ) {
    this.#writeLine = writeLine;
    this.#inputs = inputs;
    this.#partition = instanceCount === 1 ? 0 : -1;
  }

  get variants(): InputVariant[] {
    return lineVariantsOf(this.#inputs);
  }

  async send(id: string, variant?: InputVariant): Promise<Receipt> {
    if (await this.#writeLine(lineOf(this.#inputs, id, variant)))
      return { partition: this.#partition };
    throw new Error("no running process has its stdin open");
  }
}
