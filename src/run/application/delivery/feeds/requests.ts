import { type EndpointContext, parseUrl } from "../common/endpoint.ts";
import {
  type RequestStep,
  type SavedValues,
  savedFrom,
  savedNamesOf,
  sendStep,
  withSaved,
} from "../common/request-step.ts";
import { reasonOf } from "../common/text.ts";
import type { Feed, FeedSpec, Receipt } from "./feed.ts";
import { Exchanges, TIMEOUT_MS } from "./http.ts";
import type { Inputs } from "./inputs.ts";

/** Parses a `feed` that is a list of requests. Throws an Error that says what is wrong with it. */
export function requestFeedOf(requests: readonly RequestStep[]): FeedSpec {
  if (requests.length === 0) throw new Error("The list has no request");
  // A saved value may be the port, or the whole URL.
  for (const { url } of requests) if (!url.includes("{")) parseUrl(url);
  const idPointers = requests.flatMap(({ save }) => save?.["id"] ?? []);
  if (idPointers.length > 1) throw new Error("Several requests save id. Rename all but one");
  return {
    name: requests.map(({ url }) => url).join(" then "),
    requests,
    idPointer: idPointers[0],
    carries: "request",
    isPiped: false,
    open: (inputs, { secrets }, acceptedBody) =>
      new RequestFeed(requests, inputs, secrets, new Exchanges(acceptedBody)),
  };
}

/** Sends each input as several requests in a row. It is accepted when each has got a 2xx response with the values to save. */
class RequestFeed implements Feed {
  readonly maxInFlight = 8;
  readonly #requests: readonly RequestStep[];
  readonly #inputs: Inputs;
  /** Unset unless a request saves a secret. */
  readonly #secrets: EndpointContext["secrets"];
  /** Ends the wait for the first input's values. The application may print a token while it starts. */
  readonly #endStart: (() => void) | undefined;
  readonly #exchanges: Exchanges;
  /** The values that the responses of each input have had so far, by its fed id. */
  readonly #saved = new Map<string, SavedValues>();

  constructor(
    requests: readonly RequestStep[],
    inputs: Inputs,
    secrets: EndpointContext["secrets"],
    exchanges: Exchanges,
  ) {
    this.#exchanges = exchanges;
    this.#requests = requests;
    this.#inputs = inputs;
    this.#secrets = savedNamesOf(requests).some((name) => name !== "id") ? secrets : undefined;
    this.#endStart = this.#secrets?.expect();
  }

  send(id: string): Promise<Receipt> {
    const endWait = this.#secrets?.expect();
    const sending = this.#exchanges.run(async (signal) => {
      let body = "";
      for (const [index, request] of this.#requests.entries()) {
        try {
          body = await this.#sendOne(id, request, signal);
          const values = savedFrom(body, request.save);
          const { id: _, ...others } = values;
          this.#secrets?.addSecrets(others);
          this.#saved.set(id, { ...this.#saved.get(id), ...values });
        } catch (cause) {
          throw new Error(`request ${index + 1}: ${reasonOf(cause)}`, { cause });
        }
      }
      this.#endStart?.();
      return body;
    });
    return sending.finally(endWait);
  }

  idOf(id: string): string | null {
    return savedNamesOf(this.#requests).includes("id") ? (this.#saved.get(id)?.["id"] ?? null) : id;
  }

  bodyOf(id: string): string {
    return this.#render(this.#requests.findLast(({ body }) => body !== undefined)?.body ?? "", id);
  }

  close(): void {
    this.#exchanges.close();
    this.#endStart?.();
  }

  #sendOne(id: string, request: RequestStep, signal: AbortSignal): Promise<string> {
    return sendStep(
      { ...request, header: { ...this.#inputs.headerTemplates, ...request.header } },
      (template, fill) => this.#render(template, id, fill),
      { timeoutMs: TIMEOUT_MS, signal },
    );
  }

  #render(template: string, id: string, fill = withSaved): string {
    return this.#inputs.render(fill(template, this.#saved.get(id) ?? {}), id, fill);
  }
}
