import { apiByKey } from "../../../protocol/apis.ts";
import { parseLogLine } from "../../../kit/targets/nodes/node-log.ts";
import type { UnsupportedRequestEvent } from "../../../timeline/run-events.ts";

/**
 * Returns each API version that the brokers' logs show to be rejected. A broker cannot decode such a request, so it is
 * not in the request log, and its client sees only a closed connection.
 */
export function unsupportedRequestsIn(logs: readonly string[]): UnsupportedRequestEvent[] {
  const events = new Map<string, UnsupportedRequestEvent>();
  for (const line of logs.flatMap((log) => log.split("\n"))) {
    const { problem, apiKey, apiVersion } = parseLogLine(line).fields;
    if (problem !== "unsupported-version") continue;
    const key = Number(apiKey);
    const version = Number(apiVersion);
    events.set(`${key} ${version}`, {
      kind: "unsupported-request",
      api: apiByKey(key)?.name ?? `API key ${key}`,
      version,
      isTooOld: version < (apiByKey(key)?.minVersion ?? 0),
    });
  }
  return [...events.values()];
}
