// What a run saves of an option: the values of `RunOptionDefinition.save`.
import { relative } from "node:path";
import { isSensitiveKey } from "../../../server/config/key-support.ts";
import { hasId } from "../../application/delivery/common/templates.ts";
import { originOf } from "../../application/addresses/location.ts";
import { longFormOf } from "../../application/addresses/dependency-option.ts";
import type { Config } from "../../../kit/control/api/types.ts";
import type { RunOptions } from "../options/options.ts";

type Withhold = (part: string) => void;
type Value<Name extends keyof RunOptions> = NonNullable<RunOptions[Name]>;

export function asIs<T>(value: T): T {
  return value;
}

/** A replay starts where its run has started, which may be in another checkout. */
export function relativePath(path: string): string {
  return relative(".", path) || ".";
}

/** For an option that a replay does not need. */
export function never(): undefined {
  return undefined;
}

/** For an option that may be secret, or that must not apply twice. A replay says that it is missing. */
export function withheld(_value: unknown, withhold: Withhold): undefined {
  withhold("");
  return undefined;
}

export function withoutEnv(processes: Value<"processes">, withhold: Withhold): Value<"processes"> {
  return Object.fromEntries(
    Object.entries(processes).map(([name, { env, ...rest }]) => {
      if (env !== undefined) withhold(`.${name}.env`);
      return [name, rest];
    }),
  );
}

/** The userinfo, the path and the parameters of a URL may hold a password or a token. */
export function withoutLogins(dependencies: Value<"dependencies">, withhold: Withhold) {
  return dependencies.map((each) => {
    const { address = "", ...rest } = longFormOf(each);
    if (originOf(address) === address.replace(/\/$/, "")) return each;
    withhold(` ${rest.name}`);
    return { ...rest, address: "" };
  });
}

export function withoutLogin(url: string, withhold: Withhold): string | undefined {
  if (originOf(url) === url.replace(/\/$/, "")) return url;
  withhold("");
  return undefined;
}

/** A credential can have any name, so only templates and the headers that describe the content are saved. */
export function publicHeaders(headers: Value<"headers">, withhold: Withhold): Value<"headers"> {
  return entriesWhere(
    headers,
    (name, value) => hasId(value) || /^(content-?type|accept|__TypeId__)$/i.test(name),
    withhold,
  );
}

export function publicFeed(feed: Value<"feed">, withhold: Withhold): Value<"feed"> {
  if (typeof feed === "string") return feed;
  return feed.map(({ header, ...rest }, index) => ({
    ...rest,
    header: header && publicHeaders(header, (part) => withhold(`[${index}].header${part}`)),
  }));
}

export function publicConfig(config: Config, withhold: Withhold): Config {
  return entriesWhere(config, (key) => !isSensitiveKey(key), withhold);
}

export function publicNodes(nodes: Value<"nodes">, withhold: Withhold): Value<"nodes"> {
  if (typeof nodes === "number") return nodes;
  return nodes.map(({ config, ...rest }, index) => ({
    ...rest,
    config: config && publicConfig(config, (part) => withhold(`[${index}].config${part}`)),
  }));
}

export function withoutPasswords(security: Value<"security">, withhold: Withhold) {
  const { users } = security;
  if (users === undefined || Array.isArray(users)) return security;
  withhold(".users (passwords)");
  return { ...security, users: Object.keys(users) };
}

function entriesWhere<T>(
  values: Readonly<Record<string, T>>,
  isPublic: (name: string, value: T) => boolean,
  withhold: Withhold,
): Record<string, T> {
  const entries = Object.entries(values);
  for (const [name, value] of entries) if (!isPublic(name, value)) withhold(` ${name}`);
  return Object.fromEntries(entries.filter(([name, value]) => isPublic(name, value)));
}
