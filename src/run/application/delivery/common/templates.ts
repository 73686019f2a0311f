import { createHash } from "node:crypto";

/** The templates of an input, with the placeholders `{id}`, `{uuid}`, `{key}` and `{now}`. */
export interface Templates {
  /** Null for one key per partition. */
  readonly key: string | null;
  readonly value: string;
  readonly headers: Readonly<Record<string, string>>;
}

export const ID = "{id}";
/** Matches `{name}`, but not `${VARIABLE}` or the quantifier `{3}`. */
export const PLACEHOLDER = /(?<!\$)\{([A-Za-z_][\w-]*)\}/g;
/** Matches a part of a shell command that is in quotes, or an escaped character. */
export const SHELL_QUOTED = /\\.|'[^']*'|"(?:[^"\\]|\\.)*"/gs;
/** Matches the text before the braces of curl's `%{http_code}`, a `{{template}}` and the class `\p{L}`. */
const OTHER_SYNTAX = /([%{]|\\[pP])$/;
const UPDATES_PER_KEY = 3;
/** A `{key}` has at most 12 digits, so that it is never taken for an id. */
const KEY_COUNT = 1e12;

/** Returns the names of the placeholders in a text. What looks like another syntax is one only if its name is saved. */
export function namesIn(text: string, saved: readonly string[]): string[] {
  return [...text.matchAll(PLACEHOLDER)].flatMap(({ 1: name = "", index }) =>
    saved.includes(name) || !OTHER_SYNTAX.test(text.slice(0, index)) ? name : [],
  );
}

/** Whether a template has a placeholder by which the input can be found. */
export function hasId(template: string): boolean {
  return /\{(id|uuid)\}/.test(template);
}

/** Replaces the placeholders in a template. `timeMsOf` gives the time of an input. */
export function render(template: string, id: string, timeMsOf: (id: string) => number): string {
  return template.replaceAll(/\{(id|uuid|key|now)\}/g, (_, name) => {
    if (name === "id") return id;
    if (name === "key") return keyOf(id);
    return name === "uuid" ? uuidOf(id) : String(timeMsOf(id));
  });
}

/** Returns a number that a few consecutive ids share. No later input has it, so none can repair a stale write. */
function keyOf(id: string): string {
  return String(Math.floor(Number(id) / UPDATES_PER_KEY) % KEY_COUNT);
}

/** Returns a UUID of version 4 that begins like a random one, and ends with the id, where `IdMatcher` finds it. */
function uuidOf(id: string): string {
  const hash = createHash("sha1").update(id).digest("hex");
  const end = Number(id).toString(16).padStart(12, "0");
  return `${hash.slice(0, 8)}-${hash.slice(8, 12)}-4${hash.slice(12, 15)}-8000-${end}`;
}
