import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

// An `import` of node:http also loads undici, which would delay the cluster's start.
const { get } = process.getBuiltinModule("node:http");

const TIMEOUT_MS = 2_000;

/** Returns a Holdfast broker's samples whose names have the prefix, in the Prometheus text format. Rejects if it does not respond. */
export async function readMetrics(adminUrl: string, prefix: string): Promise<string> {
  const options = { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) };
  const request = get(`${adminUrl}/metrics?prefix=${prefix}`, options).on("error", () => undefined);
  // `once` does not know the event's type.
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return text(response);
}
