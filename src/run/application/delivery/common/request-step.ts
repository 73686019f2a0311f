// One HTTP request of `setup` or of `feed`, and the values that it saves for later templates.
import { pointerSegments } from "@hyperjump/json-pointer";
import { parseJson } from "../../../../audit/codecs/json.ts";
import { filledScript } from "../../execution/shell-placeholders.ts";
import { httpRequest } from "./http-request.ts";
import { PLACEHOLDER } from "./templates.ts";

const JSON_STRING = /"(?:[^"\\]|\\.)*"/;

/** The values to save from a response or an output: a JSON Pointer (RFC 6901) by name, or `""` for the whole text. */
export type Pointers = Readonly<Record<string, string>>;

/** Saved values by name. */
export type SavedValues = Readonly<Record<string, string>>;

/** Replaces `{name}` in a template with its saved value, escaped for the template's syntax. */
export type Fill = (template: string, saved: SavedValues) => string;

/** An HTTP request. Its URL, header values and body are templates. Any status but 2xx is a failure. */
export interface RequestStep {
  readonly url: string;
  /** Default: POST if there is a body, or else GET. */
  readonly method?: string | undefined;
  /** Its headers by name. The default `Content-Type` is JSON for a body that begins like JSON, or else plain text. */
  readonly header?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | undefined;
  /** The values that later templates have as `{name}`: a JSON Pointer into the response, or `""` for its whole text. */
  readonly save?: Pointers | undefined;
}

/** Sends a request whose templates `render` fills in, and resolves with the body of its response. Rejects as `httpRequest` does. */
export function sendStep(
  step: RequestStep,
  render: (template: string, fill?: Fill) => string,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<string> {
  const body = step.body === undefined ? undefined : render(step.body);
  const headers: Record<string, string> = {};
  if (body !== undefined) headers["content-type"] = contentTypeOf(body);
  for (const [name, value] of Object.entries(step.header ?? {}))
    headers[name.toLowerCase()] = render(value);
  const method = step.method ?? (body === undefined ? "GET" : "POST");
  return httpRequest(render(step.url, urlWithSaved), {
    ...options,
    method,
    headers,
    body,
  });
}

export function contentTypeOf(body: string): string {
  return /^\s*[[{]/.test(body) ? "application/json" : "text/plain";
}

/** Picks values from a text. Throws an Error that says which is missing. It quotes no value, because any may be a secret. */
export function savedFrom(text: string, pointers: Pointers = {}): SavedValues {
  const entries = Object.entries(pointers).map(([name, pointer]) => {
    const value = pointer === "" ? text.trim() : valueAt(text, pointer, name);
    if (value === "") throw new Error(`cannot save {${name}}: the value is empty`);
    return [name, value] as const;
  });
  return Object.fromEntries(entries);
}

export function savedNamesOf(steps: readonly Pick<RequestStep, "save">[] = []): string[] {
  return steps.flatMap(({ save = {} }) => Object.keys(save));
}

/** Fills a text. If that is JSON, a value in a string is escaped, and any other is JSON itself. */
export function withSaved(template: string, saved: SavedValues): string {
  if (contentTypeOf(template) === "text/plain") return replaced(template, saved, String);
  return filled(template, JSON_STRING, saved, (part, value) =>
    part.startsWith('"') ? JSON.stringify(value).slice(1, -1) : value,
  );
}

/** Fills a URL. A value before the path is not escaped: it may be the port, a path or the whole URL. */
export function urlWithSaved(url: string, saved: SavedValues): string {
  return filled(url, /(?<![:/])[/?].*/, saved, (part, value) =>
    /^[/?]/.test(part) ? escapedInUrl(value) : value,
  );
}

export function escapedInUrl(value: string): string {
  return new URLSearchParams({ "": value }).toString().slice(1).replaceAll("+", "%20");
}

/** Fills a shell command. A token such as `1|a$b` must not run as code. */
export function commandWithSaved(command: string, saved: SavedValues): string {
  return filledScript(command, (text) => replaced(text, saved, String));
}

/** Splits a template before and after each match of `pattern`, and escapes the values for each part. */
function filled(
  template: string,
  pattern: RegExp,
  saved: SavedValues,
  escape: (part: string, value: string) => string,
): string {
  return template
    .split(new RegExp(`(${pattern.source})`, "s"))
    .map((part) => replaced(part, saved, (value) => escape(part, value)))
    .join("");
}

/** Replaces `{name}`, but not the `${name}` of a shell. A value is not searched for placeholders. */
function replaced(text: string, saved: SavedValues, escape: (value: string) => string): string {
  return text.replaceAll(PLACEHOLDER, (match, name: string) =>
    Object.hasOwn(saved, name) ? escape(String(saved[name])) : match,
  );
}

/** Returns a string as it is, and any other value as JSON. */
function valueAt(text: string, pointer: string, name: string): string {
  let value = parseJson(text);
  if (value === undefined)
    throw new Error(`cannot save {${name}}: the text is not JSON. Use "" to save all of it`);
  for (const key of pointerSegments(pointer)) {
    const members = new Map(typeof value === "object" ? Object.entries(value ?? {}) : []);
    value = members.get(key) ?? null;
    if (value !== null) continue;
    const found = members.size === 0 ? "" : `, only ${[...members.keys()].slice(0, 20).join(", ")}`;
    throw new Error(`cannot save {${name}}: the JSON has no value at ${pointer}${found}`);
  }
  return typeof value === "string" ? value : JSON.stringify(value);
}
