import { type IncomingMessage, request as requestHttp, type RequestOptions } from "node:http";
import { request as requestHttps } from "node:https";
import { SystemClock } from "../../../../base/clock.ts";
import { addOwnClient } from "../../execution/own-clients.ts";
import { excerptOf, textOf } from "./text.ts";

const clock = new SystemClock();

/** A response whose status is not 2xx. */
export class HttpError extends Error {
  readonly status: number;

  constructor(status: number, body: string) {
    super(`HTTP ${status}${excerptOf(body)}`);
    this.status = status;
  }
}

/** Returns the status of the response that has caused an error, if there was one. */
export function httpStatusOf(error: unknown): number | undefined {
  if (error instanceof HttpError) return error.status;
  return error instanceof Error ? httpStatusOf(error.cause) : undefined;
}

/** Sends a request, and resolves with the body of a 2xx response. `timeoutMs` limits the whole exchange. */
export async function httpRequest(
  url: string,
  {
    body,
    timeoutMs,
    onHeaders,
    ...options
  }: RequestOptions & {
    readonly body?: string | Buffer | undefined;
    readonly timeoutMs: number;
    readonly onHeaders?: (headers: IncomingMessage["headersDistinct"]) => void;
  },
): Promise<string> {
  const request = (url.startsWith("https:") ? requestHttps : requestHttp)(url, options);
  const timeout = new AbortController();
  const timer = clock.after(timeoutMs, () => {
    timeout.abort();
    request.destroy();
  });
  const removeClient = addOwnClient({
    localPorts: () => Promise.resolve([request.socket?.localPort]),
  });
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request.on("response", resolve).on("error", reject).end(body);
    });
    onHeaders?.(response.headersDistinct);
    const text = await textOf(response);
    // Closing the connection also ends a response that has no length.
    timeout.signal.throwIfAborted();
    const { statusCode = 0 } = response;
    if (statusCode >= 200 && statusCode < 300) return text;
    throw new HttpError(statusCode, text);
  } catch (cause) {
    if (!timeout.signal.aborted) throw cause;
    throw new Error(`no complete response within ${timeoutMs} ms`, { cause });
  } finally {
    timer.cancel();
    removeClient();
  }
}
