import type { Clock } from "../../../../base/clock.ts";
import type { SinkGap } from "../../../../harness/timeline/run-events.ts";
import { type EndpointKind, HTTP, parseUrl } from "../common/endpoint.ts";
import { httpRequest } from "../common/http-request.ts";
import { urlWithSaved } from "../common/request-step.ts";
import { QUERY_TIMEOUT_MS, type Sink, type SinkSpec, type Visit, visitLines } from "./sink.ts";

export const HTTP_SINK: EndpointKind<SinkSpec> = {
  ...HTTP,
  parse: (url) => ({
    ...parseUrl(url),
    open: ({ clock, saved = {} }) => new HttpSink(() => urlWithSaved(url, saved), clock),
  }),
};

/** The lines of the response to a GET request. */
class HttpSink implements Sink {
  readonly isQuery = true;
  readonly #url: () => string;
  readonly #clock: Clock;
  readonly #closed = new AbortController();
  /** The last body, with the wall-clock times of the first and the last request that returned it. */
  #last: { readonly body: string; readonly firstMs: number; readonly lastMs: number } | null = null;

  constructor(url: () => string, clock: Clock) {
    this.#url = url;
    this.#clock = clock;
  }

  async read(visit: Visit, signal: AbortSignal): Promise<void> {
    const lastMs = this.#clock.wallMs();
    const body = await this.#get(signal);
    this.#last = { body, firstMs: this.#last?.body === body ? this.#last.firstMs : lastMs, lastMs };
    visitLines(body, visit);
  }

  /** If the server has stopped with the application, its last response counts. */
  async readFinal(visit: Visit): Promise<readonly SinkGap[]> {
    try {
      await this.read(visit, this.#closed.signal);
      return [];
    } catch (error) {
      const hasStopped = error instanceof Error && "code" in error && error.code === "ECONNREFUSED";
      if (!hasStopped || this.#last === null) throw error;
      const { body, firstMs, lastMs } = this.#last;
      visitLines(body, visit);
      return [{ kind: "server-stopped", firstMs, lastMs }];
    }
  }

  close(): void {
    this.#closed.abort();
  }

  #get(signal: AbortSignal): Promise<string> {
    // A connection that is kept alive could belong to a process that has exited since.
    return httpRequest(this.#url(), { agent: false, timeoutMs: QUERY_TIMEOUT_MS, signal });
  }
}
