import type {
  ConnectionLimits,
  ListenerLimits,
} from "../../../../src/server/network/connection-limits.ts";

/** Builds connection limits that are unlimited except for the given ones. */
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
