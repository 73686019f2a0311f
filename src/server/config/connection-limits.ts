import { ConfigError } from "./error.ts";
import { splitList } from "./types.ts";

const OVERRIDES_KEY = "max.connections.per.ip.overrides";

/** The limits that can also be set per listener, as `listener.name.<name>.<key>`. */
const LISTENER_LIMITS = ["max.connections", "max.connection.creation.rate"] as const;

export type ListenerLimitKey = (typeof LISTENER_LIMITS)[number];

/**
 * Returns the limit that a key such as `listener.name.<name>.max.connections` overrides, or null
 * for any other key.
 */
export function listenerLimitOf(key: string): ListenerLimitKey | null {
  const rest = /^listener\.name\.[^.]+\.(.+)$/.exec(key)?.[1];
  return LISTENER_LIMITS.find((limit) => limit === rest) ?? null;
}

/** Builds the listener-prefixed form of a connection limit key. */
export function listenerKey(listenerName: string, key: ListenerLimitKey): string {
  return `listener.name.${listenerName.toLowerCase()}.${key}`;
}

/**
 * Parses `max.connections.per.ip.overrides` into a map from IP address to limit. Throws
 * ConfigError.
 */
export function parseIpOverrides(text: string): ReadonlyMap<string, number> {
  return new Map(
    splitList(text).map((item) => {
      const end = item.lastIndexOf(":");
      const address = addressOf(item.slice(0, Math.max(0, end)));
      const count = item.slice(end + 1);
      if (address === null || !/^\d{1,9}$/.test(count)) {
        throw new ConfigError(
          `${OVERRIDES_KEY}=${text}: must be a list of address:count pairs, such as 10.0.0.7:100,::1:20; ` +
            `"${item}" is invalid`,
        );
      }
      return [address, Number(count)];
    }),
  );
}

/**
 * Normalizes an IP address to the form that sockets report. Returns null if `text` is not an IP
 * address.
 */
function addressOf(text: string): string | null {
  const isIPv6 = text.includes(":");
  if (!isIPv6 && !/^\d{1,3}(\.\d{1,3}){3}$/.test(text)) return null;
  const bare = text.replace(/^\[(.*)\]$/, "$1");
  const url = `http://${isIPv6 ? `[${bare}]` : bare}/`;
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[(.*)\]$/, "$1") : null;
}
