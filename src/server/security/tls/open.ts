import type { Logger } from "../../../base/logger.ts";
import type { BrokerConfig } from "../../config/keys.ts";
import { tlsListenerNames } from "../../config/quorum.ts";
import type { TlsManager } from "./manager.ts";

/**
 * Loads the node's keys and certificates. Returns null, without loading the TLS code, if no listener
 * uses TLS. Throws ConfigError.
 */
export async function openTls(config: BrokerConfig, logger: Logger): Promise<TlsManager | null> {
  if (tlsListenerNames(config).length === 0) return null;
  const manager = await import("./manager.ts");
  return manager.TlsManager.open(config, logger);
}
