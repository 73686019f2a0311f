import type {
  ConnectionLimits,
  ListenerLimits,
} from "../../../../src/server/network/connection-limits.ts";

/** No limits but those. */
export function limitsOf(
  limits: Partial<Omit<ConnectionLimits, "forListener">> & {
    readonly listeners?: Readonly<Record<string, Partial<ListenerLimits>>>;
  },
): ConnectionLimits {
  return {
    maxConnections: Infinity,
    maxConnectionsPerIp: Infinity,
    maxConnectionsPerIpOverrides: new Map(),
    maxCreationRate: Infinity,
    ...limits,
    forListener: (name) => ({
      maxConnections: Infinity,
      maxCreationRate: Infinity,
      ...limits.listeners?.[name],
    }),
  };
}
