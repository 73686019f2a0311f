import type { Receipt } from "../common/accepted-ids.ts";
import { render } from "../common/templates.ts";
import type { Feed } from "./feed.ts";

/** Writes each input as a line to the stdin of whichever instance is running. */
export class StdinFeed implements Feed {
  readonly maxInFlight = 1;
  readonly #writeLine: (line: string) => Promise<boolean>;
  readonly #template: string;
  readonly #lane: number;

  /** The lines that go to different instances have no defined order. */
  constructor(
    writeLine: (line: string) => Promise<boolean>,
    template: string,
    instanceCount: number,
  ) {
    this.#writeLine = writeLine;
    this.#template = template;
    this.#lane = instanceCount === 1 ? 0 : -1;
  }

  async send(id: string): Promise<Receipt> {
    if (await this.#writeLine(render(this.#template, id))) return { lane: this.#lane };
    throw new Error("no running process has its stdin open");
  }
}
