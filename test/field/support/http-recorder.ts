import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

/**
 * The proxy responds with 504 after this time, long before the feed stops waiting. Otherwise it could not know whether
 * a late response has reached the feed.
 */
const TIMEOUT_MS = 5_000;

export interface HttpRecorder {
  readonly url: string;
  /** The body of each request whose client got a 2xx response. */
  readonly acceptedBodies: readonly string[];
}

/** Starts a proxy in front of an HTTP server on `port`, until the end of the test. */
export async function startHttpRecorder(port: number): Promise<HttpRecorder> {
  const acceptedBodies: string[] = [];
  const proxy = createServer((incoming, outgoing) => {
    const { method, url: path, headers } = incoming;
    const forwarded = request({ host: "127.0.0.1", port, method, path, headers, agent: false });
    let body = "";
    incoming.on("data", (chunk) => (body += String(chunk))).pipe(forwarded);
    const timer = setTimeout(() => outgoing.writeHead(504).end(), TIMEOUT_MS);
    outgoing.on("close", () => clearTimeout(timer));
    forwarded.on("error", () => outgoing.destroy());
    forwarded.on("response", (response) => {
      response.resume();
      clearTimeout(timer);
      if (outgoing.headersSent || outgoing.destroyed) return;
      const status = response.statusCode!;
      if (status >= 200 && status < 300) acceptedBodies.push(body);
      outgoing.writeHead(status).end();
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    proxy.close().closeAllConnections();
  });
  return { url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, acceptedBodies };
}
