import { ConfigError } from "../../config/error.ts";

/** Maps a certificate subject to a principal name. Returns null if no rule matches. */
export type PrincipalMapper = (subject: string) => string | null;

/** One rule, which may be empty, and its comma. Commas inside a rule need no escape; slashes do. */
const NEXT_RULE = /^\s*(?:(DEFAULT)|RULE:((?:[^\\/]|\\.)*)\/((?:[^\\/]|\\.)*)\/([LU]?))?\s*(?:,|$)/;

/** Parses `ssl.principal.mapping.rules` (KIP-371). The first match wins. Throws ConfigError. */
export function parseMappingRules(text: string): PrincipalMapper {
  const rules: PrincipalMapper[] = [];
  for (let rest = text; rest !== "";) {
    const match = NEXT_RULE.exec(rest);
    if (match === null) throw invalidRule(rest, "must be DEFAULT or RULE:pattern/replacement/[LU]");
    const [whole, defaultRule, pattern, replacement = "", letterCase = ""] = match;
    if (defaultRule !== undefined) rules.push((subject) => subject);
    if (pattern !== undefined) rules.push(ruleOf(compile(pattern), replacement, letterCase));
    rest = rest.slice(whole.length);
  }
  return (subject) => rules.reduce<string | null>((name, rule) => name ?? rule(subject), null);
}

function ruleOf(pattern: RegExp, javaReplacement: string, letterCase: string): PrincipalMapper {
  const wholeSubject = new RegExp(`^(?:${pattern.source})$`, pattern.flags);
  const replacement = translateReplacement(javaReplacement);
  return (subject) => {
    if (subject.search(wholeSubject) === -1) return null;
    // As in Kafka, the pattern must match the whole subject, but is then applied without anchors.
    const name = subject.replace(pattern, replacement);
    if (letterCase === "") return name;
    return letterCase === "L" ? name.toLowerCase() : name.toUpperCase();
  };
}

/**
 * Compiles a Java pattern. Unicode mode makes Java-only syntax, such as `\Q`, an error; otherwise it
 * would silently match other subjects than in Kafka.
 */
function compile(javaPattern: string): RegExp {
  const flags = javaPattern.startsWith("(?i)") ? "giu" : "gu";
  const source = javaPattern
    .replace(/^\(\?i\)/, "")
    .replace(
      /\\([\W_])/g,
      (_escape, literal: string) => `\\u{${literal.charCodeAt(0).toString(16)}}`,
    );
  try {
    return new RegExp(source, flags);
  } catch {
    throw invalidRule(javaPattern, "the pattern is malformed or uses syntax that JavaScript lacks");
  }
}

/** Rewrites Java's `\x`, `${name}` and `$0` for `String.replace`. `$1` is the same in both. */
function translateReplacement(javaReplacement: string): string {
  return javaReplacement.replace(
    /\\(.)|\$\{(\w+)\}|\$0(?!\d)/g,
    (_token, literal: string | undefined, groupName: string | undefined) => {
      if (literal !== undefined) return literal === "$" ? "$$" : literal;
      return groupName === undefined ? "$&" : `$<${groupName}>`;
    },
  );
}

function invalidRule(text: string, reason: string): ConfigError {
  return new ConfigError(
    `Invalid rule "${text.trim()}" in ssl.principal.mapping.rules: ${reason}.`,
  );
}
