import { setMaxListeners } from "node:events";
import type { InputVariant } from "../../../../timeline/run-events.ts";
import { isInvalid } from "../../../../timeline/variants.ts";
import { type EndpointKind, HTTP, parseUrl } from "../common/endpoint.ts";
import { HttpError, httpRequest } from "../common/http-request.ts";
import { contentTypeOf, urlWithSaved } from "../common/request-step.ts";
import { beginningOf, excerptOf } from "../common/text.ts";
import type { Feed, FeedSpec, Receipt } from "./feed.ts";
import type { Inputs } from "./inputs.ts";
import { valueOf, valueVariantsOf } from "./variants.ts";

export const TIMEOUT_MS = 10_000;
const CONTENT_TYPES = {
  avro: "avro/binary",
  protobuf: "application/x-protobuf",
  "json-schema": "application/json",
};

export const HTTP_FEED: EndpointKind<FeedSpec> = {
  ...HTTP,
  parse: (url) => ({
    ...parseUrl(url),
    carries: "request",
    isPiped: false,
    open: (inputs, _, acceptedBody) => new HttpFeed(url, inputs, new Exchanges(acceptedBody)),
  }),
};

/** The inputs that an HTTP feed has in flight. */
export class Exchanges {
  readonly #closed = new AbortController();
  readonly #acceptedBody: RegExp | undefined;
  #startedCount = 0;
  #inFlightCount = 0;

  constructor(acceptedBody: RegExp | undefined) {
    this.#acceptedBody = acceptedBody;
    // Each request listens to the signal.
    setMaxListeners(0, this.#closed.signal);
  }

  /** Sends one input, which has an order only if it overlaps no other. `send` resolves with the body of its last response. */
  async run(send: (signal: AbortSignal) => Promise<string>): Promise<Receipt> {
    const wasIdle = this.#inFlightCount === 0;
    const number = ++this.#startedCount;
    this.#inFlightCount += 1;
    try {
      const body = await send(this.#closed.signal);
      if (this.#acceptedBody?.test(body) === false)
        throw new Error(`the response does not match --accepted-body${excerptOf(body)}`);
      const partition = wasIdle && number === this.#startedCount ? 0 : -1;
      return { partition, response: beginningOf(body) || undefined };
    } finally {
      this.#inFlightCount -= 1;
    }
  }

  close(): void {
    this.#closed.abort();
  }
}

/** Sends each input as a POST request. A 2xx response accepts it, if its body matches the option `acceptedBody`. */
class HttpFeed implements Feed {
  readonly maxInFlight = 8;
  readonly #url: string;
  readonly #inputs: Inputs;
  readonly #exchanges: Exchanges;

  constructor(url: string, inputs: Inputs, exchanges: Exchanges) {
    this.#exchanges = exchanges;
    this.#url = url;
    this.#inputs = inputs;
  }

  get variants(): InputVariant[] {
    return valueVariantsOf(this.#inputs);
  }

  async send(id: string, variant?: InputVariant): Promise<Receipt> {
    const { value: body, headers: given } = this.#inputs.bytesOf(id);
    const headers: Record<string, string> = { "content-type": this.#contentTypeOf(id) };
    for (const { key, value } of given) headers[key.toLowerCase()] = value.toString();
    try {
      return await this.#exchanges.run((signal) =>
        httpRequest(this.#inputs.render(this.#url, id, urlWithSaved), {
          method: "POST",
          headers,
          body: valueOf(this.#inputs, id, body, variant),
          timeoutMs: TIMEOUT_MS,
          signal,
        }),
      );
    } catch (error) {
      // Only a 4xx shows that an invalid input has gone no further. After any other failure, it may block a consumer.
      const isRejected = error instanceof HttpError && error.status >= 400 && error.status < 500;
      if (!isInvalid(variant) || isRejected) throw error;
      return { partition: -1 };
    }
  }

  close(): void {
    this.#exchanges.close();
  }

  #contentTypeOf(id: string): string {
    const { format } = this.#inputs.encoding;
    if (format !== "text") return CONTENT_TYPES[format];
    return contentTypeOf(this.#inputs.textOf(id).value);
  }
}
