import type { Clock } from "../../../../base/clock.ts";
import type { SinkGap } from "../../../../timeline/run-events.ts";
import { type EndpointKind, HTTP, parseUrl } from "../common/endpoint.ts";
import { httpRequest } from "../common/http-request.ts";
import { urlWithSaved } from "../common/request-step.ts";
import { QUERY_TIMEOUT_MS, type Sink, type SinkSpec, type Visit } from "./sink.ts";

const MAX_PAGES = 10_000;
const LINK = /<([^>]*)>((?:[^<"]|"[^"]*")*)/g;
const NEXT = /;\s*rel\s*=\s*(?:"(?:[^"]* )?)?next(?![^\s",;])/i;

export const HTTP_SINK: EndpointKind<SinkSpec> = {
  ...HTTP,
  parse: (url) => ({
    ...parseUrl(url),
    open: ({ clock, saved = {} }) => new HttpSink(() => urlWithSaved(url, saved), clock),
  }),
};

/** The rows of the response to a GET request, and of the pages to which it links. */
class HttpSink implements Sink {
  readonly isQuery = true;
  readonly #url: () => string;
  readonly #clock: Clock;
  readonly #closed = new AbortController();
  /** The last result, with the wall-clock times of the first and the last read that returned it. */
  #last: { readonly pages: string[]; readonly firstMs: number; readonly lastMs: number } | null =
    null;

  constructor(url: () => string, clock: Clock) {
    this.#url = url;
    this.#clock = clock;
  }

  async read(visit: Visit, signal: AbortSignal): Promise<void> {
    const lastMs = this.#clock.wallMs();
    const pages = await this.#get(signal);
    const firstMs = this.#last?.pages.join() === pages.join() ? this.#last.firstMs : lastMs;
    this.#last = { pages, firstMs, lastMs };
    visit(pages, -1);
  }

  /** If the server has stopped with the application, its last response counts. */
  async readFinal(visit: Visit): Promise<readonly SinkGap[]> {
    try {
      await this.read(visit, this.#closed.signal);
      return [];
    } catch (error) {
      const hasStopped = error instanceof Error && "code" in error && error.code === "ECONNREFUSED";
      if (!hasStopped || this.#last === null) throw error;
      const { pages, firstMs, lastMs } = this.#last;
      visit(pages, -1);
      return [{ kind: "server-stopped", firstMs, lastMs }];
    }
  }

  close(): void {
    this.#closed.abort();
  }

  async #get(signal: AbortSignal): Promise<string[]> {
    const first = new URL(this.#url());
    const pages: string[] = [];
    const visited = new Set<string>();
    let url: URL | undefined = first;
    while (url !== undefined && !visited.has(url.href)) {
      if (url.origin !== first.origin)
        throw new Error(
          `its next page is at ${url.origin}, and the run follows links only within ${first.origin}`,
        );
      if (pages.length === MAX_PAGES) throw new Error(`it has more than ${MAX_PAGES} pages`);
      visited.add(url.href);
      let links = "";
      const page = await httpRequest(url.href, {
        // A connection that is kept alive could belong to a process that has exited since.
        agent: false,
        timeoutMs: QUERY_TIMEOUT_MS,
        signal,
        onHeaders: ({ link = [] }) => (links = link.join()),
      });
      // Some servers link to a next page even after the end, where each is as empty as the one before.
      if (page === pages.at(-1)) break;
      pages.push(page);
      url = nextPageOf(url, links);
    }
    return pages;
  }
}

/** Returns the target of `rel="next"` in a Link header (RFC 8288), with the login of the current URL. */
function nextPageOf(url: URL, links: string): URL | undefined {
  const [, target] =
    [...links.matchAll(LINK)].find(({ 2: parameters = "" }) => NEXT.test(parameters)) ?? [];
  if (target === undefined) return undefined;
  return Object.assign(new URL(target, url), { username: url.username, password: url.password });
}
