import { appendFile } from "node:fs/promises";
import type { InputVariant } from "../../../../timeline/run-events.ts";
import { type EndpointKind, FILE, parseFile } from "../common/endpoint.ts";
import type { Feed, FeedSpec, Receipt } from "./feed.ts";
import type { Inputs } from "./inputs.ts";
import { lineOf, lineVariantsOf } from "./variants.ts";

export const FILE_FEED: EndpointKind<FeedSpec> = {
  ...FILE,
  parse(argument, cwd) {
    const endpoint = parseFile(argument, cwd);
    const open: FeedSpec["open"] = (inputs) => new FileFeed(endpoint.path, inputs);
    return { ...endpoint, carries: "line", isPiped: false, open };
  },
};

/** Appends each input to a file as a line. It opens the file each time, because the application may move it away. */
class FileFeed implements Feed {
  readonly maxInFlight = 1;
  readonly #path: string;
  readonly #inputs: Inputs;

  constructor(path: string, inputs: Inputs) {
    this.#path = path;
    this.#inputs = inputs;
  }

  get variants(): InputVariant[] {
    return lineVariantsOf(this.#inputs);
  }

  async send(id: string, variant?: InputVariant): Promise<Receipt> {
    await appendFile(this.#path, `${lineOf(this.#inputs, id, variant)}\n`);
    return { partition: 0 };
  }
}
