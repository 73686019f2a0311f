import { retryUntilSuccess } from "./until.ts";

/**
 * Fetches a broker's /metrics page. Retries, because the HTTP port opens after the client port and
 * a busy broker may time a connection out.
 */
export function readMetrics(adminAddress: string): Promise<string> {
  return retryUntilSuccess(async () => {
    const url = `http://${adminAddress}/metrics`;
    return (await fetch(url, { headers: { connection: "close" } })).text();
  });
}
