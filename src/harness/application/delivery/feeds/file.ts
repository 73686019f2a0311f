import { appendFile } from "node:fs/promises";
import { type EndpointKind, FILE, parseFile } from "../common/endpoint.ts";
import { render } from "../common/templates.ts";
import type { Feed, FeedSpec, Receipt } from "./feed.ts";

export const FILE_FEED: EndpointKind<FeedSpec> = {
  ...FILE,
  parse(argument) {
    const endpoint = parseFile(argument);
    const open: FeedSpec["open"] = ({ value }) => new FileFeed(endpoint.path, value);
    return { ...endpoint, carries: "line", isPiped: false, open };
  },
};

/** Appends each input to a file as a line. It opens the file each time, because the application may move it away. */
class FileFeed implements Feed {
  readonly maxInFlight = 1;
  readonly #path: string;
  readonly #template: string;

  constructor(path: string, template: string) {
    this.#path = path;
    this.#template = template;
  }

  async send(id: string): Promise<Receipt> {
    await appendFile(this.#path, `${render(this.#template, id)}\n`);
    return { partition: 0 };
  }
}
