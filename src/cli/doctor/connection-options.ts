import { Option } from "commander";
import type { ConnectionSecurity } from "../../client/socket.ts";

/** The options with which `doctor`, `explain` and `console` reach a secured cluster. */
export interface ConnectionFlags {
  readonly tls?: boolean;
  readonly commandConfig?: string;
}

export function commandConfigOption(): Option {
  return new Option(
    "--command-config <file>",
    "A Java client's .properties file with security.protocol, ssl.* and sasl.*",
  ).conflicts("tls");
}

/** Rejects with INVALID_CONFIG if the file of `--command-config` is unusable. */
export async function connectionSecurityOf({
  tls,
  commandConfig,
}: ConnectionFlags): Promise<ConnectionSecurity> {
  if (commandConfig === undefined) return tls === true ? { tls: {} } : {};
  const { readCommandConfig } = await import("../../kit/targets/security/command-config.ts");
  return readCommandConfig(commandConfig);
}
