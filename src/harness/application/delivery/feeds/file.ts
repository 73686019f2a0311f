import { appendFile } from "node:fs/promises";
import type { Receipt } from "../common/accepted-ids.ts";
import { emptyFile } from "../common/line-file.ts";
import { render } from "../common/templates.ts";
import type { Feed } from "./feed.ts";

/** Appends each input to a file as a line. It opens the file each time, because the application may move it away. */
export class FileFeed implements Feed {
  readonly maxInFlight = 1;
  readonly #path: string;
  readonly #template: string;

  constructor(path: string, template: string) {
    this.#path = path;
    this.#template = template;
  }

  prepare(): Promise<void> {
    return emptyFile(this.#path);
  }

  async send(id: string): Promise<Receipt> {
    await appendFile(this.#path, `${render(this.#template, id)}\n`);
    return { lane: 0 };
  }
}
