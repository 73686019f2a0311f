import { resolve } from "node:path";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { validateTopicName } from "../../../protocol/topic-names.ts";
import type { RunOptions } from "../../engine/options.ts";
import { ID, type Templates } from "./common/templates.ts";

/** A parsed `feed`, `accepted` or `expect` option. `name` is its text, and `path` is absolute. */
export type Endpoint = { readonly name: string } & (
  | { readonly kind: "topic"; readonly topic: string }
  | { readonly kind: "http"; readonly url: string }
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "stdin" }
  | { readonly kind: "tcp"; readonly port: number }
  | { readonly kind: "stdout"; readonly pattern: RegExp }
  | { readonly kind: "exec"; readonly command: string }
);

type Kind = Endpoint["kind"];
type EndpointOf<Kinds extends Kind> = Extract<Endpoint, { kind: Kinds }>;
export type FeedSpec = EndpointOf<(typeof FEEDS)[number]>;
export type SinkSpec = EndpointOf<(typeof SINKS)[number]>;

/** The input and output of an application. At most one of `feed` and `accepted` is set. */
export interface DeliverySpec {
  readonly feed: FeedSpec | null;
  readonly templates: Templates;
  /** Inputs per second, or null to adapt to the application. */
  readonly rate: number | null;
  readonly accepted: EndpointOf<(typeof ACCEPTED)[number]> | null;
  readonly sinks: readonly SinkSpec[];
}

const FEEDS = ["topic", "http", "file", "stdin", "tcp"] as const;
const ACCEPTED = ["stdout", "file"] as const;
const SINKS = ["topic", "file", "stdout", "exec", "http"] as const;
const FORMS: Readonly<Record<Kind, string>> = {
  topic: "topic:NAME",
  http: "an HTTP URL",
  file: "file:PATH",
  stdin: "stdin",
  tcp: "tcp:PORT",
  stdout: "stdout:REGEX",
  exec: "exec:COMMAND",
};

/** Parses the options that describe input and output. Throws ClusterError INVALID_ARGUMENT. */
export function deliverySpecOf(options: RunOptions): DeliverySpec {
  const { key = ID, value = `{"id":${ID}}`, headers = {}, rate = null, expect = [] } = options;
  const spec: DeliverySpec = {
    feed: options.feed === undefined ? null : endpointOf("--feed", options.feed, FEEDS),
    templates: { key, value, headers },
    rate,
    accepted:
      options.accepted === undefined ? null : endpointOf("--accepted", options.accepted, ACCEPTED),
    sinks: expect.map((text) => endpointOf("--expect", text, SINKS)),
  };
  checkCombination(spec);
  checkDistinct(spec);
  checkFeedOptions(spec.feed, options);
  if (spec.feed !== null) checkTemplates(spec.feed, options);
  return spec;
}

/** Returns the topic of a valid `feed` option, or null if it names no topic. */
export function inputTopicOf(feed: string | undefined): string | null {
  const endpoint = feed === undefined ? null : endpointOf("--feed", feed, FEEDS);
  return endpoint?.kind === "topic" ? endpoint.topic : null;
}

function endpointOf<Kinds extends Kind>(
  option: string,
  name: string,
  kinds: readonly Kinds[],
): EndpointOf<Kinds> {
  const prefix = /^(stdin$|[a-z]+(?=:))/.exec(name)?.[0];
  const kind = kinds.find((each) => each === (prefix === "https" ? "http" : prefix));
  if (kind === undefined || (kind === "stdin" && name !== kind)) {
    const forms = kinds.map((each) => FORMS[each]);
    fail(
      `Unknown ${option} "${name}". Use ${forms.slice(0, -1).join(", ")} or ${String(forms.at(-1))}.`,
    );
  }
  try {
    // The endpoint has the kind that is passed in.
    return parseEndpoint(kind, name) as EndpointOf<Kinds>;
  } catch (error) {
    return fail(`Invalid ${option} "${name}". ${messageOf(error)}.`);
  }
}

function parseEndpoint(kind: Kind, name: string): Endpoint {
  const argument = name.slice(name.indexOf(":") + 1);
  if (argument.trim() === "") fail(`Use ${FORMS[kind]}`);
  switch (kind) {
    case "topic":
      return { kind, name, topic: topicOf(argument) };
    case "http":
      if (!/^https?:\/\//.test(name) || !URL.canParse(name))
        fail("Use a URL such as http://localhost:8080/orders");
      return { kind, name, url: name };
    case "file":
      return { kind, name, path: resolve(argument) };
    case "stdin":
      return { kind, name };
    case "tcp":
      return { kind, name, port: portOf(argument) };
    case "stdout":
      return { kind, name, pattern: patternOf(argument) };
    case "exec":
      return { kind, name, command: argument };
  }
}

function topicOf(text: string): string {
  const problem = validateTopicName(text);
  return problem === null ? text : fail(problem);
}

function portOf(text: string): number {
  const port = /^\d+$/.test(text) ? Number(text) : 0;
  return port >= 1 && port <= 65_535 ? port : fail("Use tcp:PORT with a port from 1 to 65535");
}

function patternOf(source: string): RegExp {
  const pattern = new RegExp(source, "g");
  // With an empty alternative the pattern matches any text, and the match has an element per group.
  if (new RegExp(`${source}|`).exec("")?.length === 1) {
    fail(
      String.raw`The regular expression has no group. Put parentheses around the id, as in stdout:done (\S+)`,
    );
  }
  return pattern;
}

function checkCombination({ feed, accepted, sinks }: DeliverySpec): void {
  if (feed !== null && accepted !== null) {
    fail(
      "--feed and --accepted exclude each other. Use --feed to have input supplied, or --accepted if the application has its own.",
    );
  }
  if (sinks.length > 0 && feed === null && accepted === null) {
    fail(
      "--expect needs the ids to look for. Add --feed to supply input, or --accepted for the application's own.",
    );
  }
  if (sinks.length === 0 && accepted !== null) {
    fail(
      "--accepted needs a sink in which to look for the ids. Add --expect, such as --expect topic:NAME.",
    );
  }
}

function checkDistinct({ feed, accepted, sinks }: DeliverySpec): void {
  const source = feed ?? accepted;
  const seen = new Set<string>();
  for (const sink of sinks) {
    const identity = identityOf(sink);
    // A URL may take input by POST and list the output by GET.
    if (source !== null && sink.kind !== "http" && identity === identityOf(source)) {
      fail(
        `--expect "${sink.name}" is also the source of the ids, so every id would arrive. Name the application's output.`,
      );
    }
    if (seen.has(identity)) fail(`--expect "${sink.name}" is given twice. Remove one.`);
    seen.add(identity);
  }
}

function identityOf(endpoint: Endpoint): string {
  return endpoint.kind === "file" ? `file:${endpoint.path}` : endpoint.name;
}

function checkFeedOptions(
  feed: FeedSpec | null,
  { key, value, headers = {}, rate }: RunOptions,
): void {
  const uses: readonly [string, boolean, readonly Kind[]][] = [
    ["--key", key !== undefined, ["topic"]],
    ["--value", value !== undefined, FEEDS],
    ["--header", Object.keys(headers).length > 0, ["topic", "http"]],
    ["--rate", rate !== undefined, FEEDS],
  ];
  for (const [option, isSet, kinds] of uses) {
    if (!isSet) continue;
    if (feed === null)
      fail(`${option} describes the input of --feed. Add --feed, or remove ${option}.`);
    if (!kinds.includes(feed.kind)) {
      fail(
        `${option} needs ${kinds.map((each) => FORMS[each]).join(" or ")} as --feed. Remove ${option}.`,
      );
    }
  }
  if (rate !== undefined && !(rate > 0 && Number.isFinite(rate))) {
    fail(`Invalid --rate ${rate}. Use a number of inputs per second above 0.`);
  }
}

function checkTemplates(feed: FeedSpec, { key, value = ID, headers = {} }: RunOptions): void {
  if (key?.includes(ID) === false)
    fail(`The --key template "${key}" has no ${ID}. Add it, as in order-${ID}.`);
  const templates = [value, key, feed.kind === "http" ? feed.url : "", ...Object.values(headers)];
  if (!templates.some((template) => template?.includes(ID))) {
    fail(`The --value template "${value}" has no ${ID}. Add it, as in {"id":${ID}}.`);
  }
  if (feed.kind === "http") checkHttpHeaders(headers);
  else if (feed.kind !== "topic" && value.includes("\n")) {
    fail(
      `The --value template has a line break, but each input of "${feed.name}" is one line. Remove the line break.`,
    );
  }
}

function checkHttpHeaders(headers: Templates["headers"]): void {
  for (const [name, value] of Object.entries(headers)) {
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name) || /[^\t -~]/.test(value)) {
      fail(
        `--header "${name}" is not a valid HTTP header. Use printable ASCII, and no spaces or colons in the name.`,
      );
    }
  }
}

function fail(message: string): never {
  throw new ClusterError("INVALID_ARGUMENT", message);
}
