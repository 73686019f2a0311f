import { setMaxListeners } from "node:events";
import { type EndpointKind, HTTP, parseUrl } from "../common/endpoint.ts";
import { httpRequest } from "../common/http-request.ts";
import { render, type Templates } from "../common/templates.ts";
import type { Feed, FeedSpec, Receipt } from "./feed.ts";

const TIMEOUT_MS = 10_000;

export const HTTP_FEED: EndpointKind<FeedSpec> = {
  ...HTTP,
  parse: (url) => ({
    ...parseUrl(url),
    carries: "request",
    isPiped: false,
    open: (templates) => new HttpFeed(url, templates),
  }),
};

/** Sends each input as a POST request. A 2xx response accepts it. */
class HttpFeed implements Feed {
  readonly maxInFlight = 8;
  readonly #url: string;
  readonly #templates: Templates;
  readonly #closed = new AbortController();
  #startedCount = 0;
  #inFlightCount = 0;

  constructor(url: string, templates: Templates) {
    this.#url = url;
    this.#templates = templates;
    // Each request listens to the signal.
    setMaxListeners(0, this.#closed.signal);
  }

  async send(id: string): Promise<Receipt> {
    const body = render(this.#templates.value, id);
    const headers = { "content-type": /^\s*[[{]/.test(body) ? "application/json" : "text/plain" };
    for (const [name, template] of Object.entries(this.#templates.headers)) {
      Object.assign(headers, { [name.toLowerCase()]: render(template, id) });
    }
    const wasIdle = this.#inFlightCount === 0;
    const number = ++this.#startedCount;
    this.#inFlightCount += 1;
    try {
      const { signal } = this.#closed;
      await httpRequest(render(this.#url, id), {
        method: "POST",
        headers,
        body,
        timeoutMs: TIMEOUT_MS,
        signal,
      });
      return { partition: wasIdle && number === this.#startedCount ? 0 : -1 };
    } finally {
      this.#inFlightCount -= 1;
    }
  }

  close(): void {
    this.#closed.abort();
  }
}
