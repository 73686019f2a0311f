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
    logger.error({}, `holdfast.admin.address=${address} is no host:port: there is no admin port`);
    return;
  }
  await delay(clock, LOADING_DELAY_MS);
  try {
    const { port } = await AdminHttp.open(broker, bindAddress, clock);
    const url = `http://${bindAddress.host.includes(":") ? `[${bindAddress.host}]` : bindAddress.host}:${port}`;
    logger.info({ adminPort: port }, `health and metrics: ${url}/readyz and ${url}/metrics`);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : String(error);
    const remedy = "choose another in holdfast.admin.address, or leave that empty for none";
    const cause = code === "EADDRINUSE" ? "is in use" : `cannot be bound (${code})`;
    logger.warn({}, `there is no admin port: ${address} ${cause}; ${remedy}`);
  }
}
