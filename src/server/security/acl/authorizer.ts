import type { Clock } from "../../../base/clock.ts";
import type { Logger } from "../../../base/logger.ts";
import { RateLimitedLogger } from "../../../base/rate-limited-logger.ts";
import type { BrokerValues } from "../../config/keys.ts";
import { type AUTHORIZER_KEYS, hasAuthorizer } from "../../config/keys-authorizer.ts";
import type { Principal } from "../principal.ts";
import { type Access, AclAccess, type AclAccessDependencies, UNRESTRICTED } from "./access.ts";

/** Returns the access of a principal that is connected from an IP address. */
export type Authorizer = (principal: Principal, clientHost: string) => Access;

export interface AuthorizerDependencies extends Pick<AclAccessDependencies, "acls"> {
  readonly clock: Pick<Clock, "nowMs">;
  readonly logger: Logger;
}

const IPV6_GROUP_COUNT = 8;

/** Creates a broker's authorizer. It allows everything unless `authorizer.class.name` is set. */
export function createAuthorizer(
  dependencies: AuthorizerDependencies,
  config: Pick<BrokerValues, keyof typeof AUTHORIZER_KEYS>,
): Authorizer {
  if (!hasAuthorizer(config)) return () => UNRESTRICTED;
  const superUsers = new Set(config["super.users"]);
  const isAllowedIfNoAclFound = config["allow.everyone.if.no.acl.found"];
  const shared = { acls: dependencies.acls, denialLogger: new RateLimitedLogger(dependencies) };
  return ({ qualifiedName: principal }, clientHost) => {
    if (superUsers.has(principal)) return UNRESTRICTED;
    const host = javaHostAddress(clientHost);
    return new AclAccess(shared, { principal, host, isAllowedIfNoAclFound });
  };
}

/**
 * Formats a socket's address like Java's `InetAddress.getHostAddress`, which writes `::1` as
 * `0:0:0:0:0:0:0:1`. Kafka compares the host of an ACL with that text.
 */
function javaHostAddress(address: string): string {
  if (!address.includes("::")) return address;
  const [head = [], tail = []] = address
    .split("::")
    .map((half) => (half === "" ? [] : half.split(":")));
  const zeros = Array.from({ length: IPV6_GROUP_COUNT - head.length - tail.length }, () => "0");
  return [...head, ...zeros, ...tail].join(":");
}
