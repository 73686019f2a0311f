import { type Clock, delay } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { AdminHttp, type ObservedBroker, parseAdminAddress } from "../http/admin-http.ts";

/**
 * The delay before the admin server is loaded. Loading it costs half as much CPU as the rest of
 * startup, which would slow down the first clients, especially when several nodes start on one
 * machine.
 */
const LOADING_DELAY_MS = 1_500;

/**
 * Opens the admin HTTP server shortly after the broker starts serving, unless `address` is empty. A
 * failure is logged and the broker continues without it.
 */
export async function openAdminPort(
  broker: ObservedBroker,
  address: string,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
): Promise<void> {
  if (address === "") return;
  const bindAddress = parseAdminAddress(address);
  if (bindAddress === null) {
    logger.error(
      {},
      `Admin server not started: holdfast.admin.address=${address} must be host:port`,
    );
    return;
  }
  await delay(clock, LOADING_DELAY_MS);
  try {
    const { port } = await AdminHttp.open(broker, bindAddress, clock);
    const url = `http://${bindAddress.host.includes(":") ? `[${bindAddress.host}]` : bindAddress.host}:${port}`;
    logger.info(
      { adminPort: port },
      `Admin server listening on ${url} (/livez, /readyz, /metrics)`,
    );
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : String(error);
    const remedy =
      "Set holdfast.admin.address to another address, or leave it empty to disable the admin server.";
    const cause = code === "EADDRINUSE" ? "is already in use" : `cannot be bound (${code})`;
    logger.warn({}, `Admin server not started: ${address} ${cause}. ${remedy}`);
  }
}
