import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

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
    forwarded.on("error", () => outgoing.destroy());
    forwarded.on("response", (response) => {
      response.resume();
      // The client has timed out, so it has not seen the input accepted.
      if (outgoing.destroyed) return;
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
