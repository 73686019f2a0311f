// Keeps passwords out of the report files, which users share.
import { getOrCreate } from "../checks/evidence/collections.ts";
import type { TimelineWriter } from "../timeline/writer.ts";
import type { RunBeginEvent, RunFact } from "../timeline/run-events.ts";
import { propertiesText } from "../control/api/client-config.ts";
import type { RunOptions } from "./options.ts";
import { passwordsInUrl, pathsInUrl, secretsInUrl } from "../application/location.ts";
import type { AuditReport, Doubt } from "../report/types.ts";
import { escapedInUrl } from "../application/delivery/common/request-step.ts";
import type { Saved } from "../application/delivery/common/saved.ts";
import { longFormOf } from "../application/dependency-option.ts";
import { type Environment, processesOf } from "../application/processes/spec.ts";

export const HIDDEN = "[hidden]";
/** The words that make a name that of a secret. `PASS` and `PWD` are parts of other names, and `PWD` alone is a path. */
const SECRET_WORD = String.raw`password|passwd|passphrase|secret|token|credentials?|authorization|(?:api|access|private|secret).?key|[_.-](?:pass|pwd)(?![a-z])`;
const SECRET_NAME = new RegExp(SECRET_WORD, "i");
/** A variable that holds a name, as `POSTGRES_DB` does and `PASSWORD_DB` does not. */
const NAME_VARIABLE = new RegExp(
  `(?:^(?!.*(?:${SECRET_WORD})).*(?:name|user|db|database)|host|topic)$`,
  "i",
);
/** A shorter value would occur in the text by chance. */
const MIN_SECRET_LENGTH = 6;
/** A value of `env` of this length may be a key or a connection string, whatever its name. */
const LONG_VALUE_LENGTH = 16;
/** A placeholder that is filled when a process starts, such as `{db.port}`. */
const PLACEHOLDER = /\{[\w.-]+\}/;
/** A variable whose name says that it holds topics or groups, with a value that can be a list of those. */
const KAFKA_NAMES = /^[^=]*(?:topic|group)[^=]*=[\w., -]+$/i;
/** A word such as `accepted` or `PENDING`. Most random tokens are longer, or have digits or mixed case. */
const PLAIN_WORD = /^(?:[A-Za-z][a-z]{0,11}|[A-Z]{1,12})$/;
/** The name of a saved value that is hidden even if it is a plain word. Wider than `SECRET_NAME`, because few values are saved. */
const SAVED_SECRET_NAME = /pass|pw|secret|token|cred|auth|key|session|cookie|code/i;
const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|'[^']*'|\\".*?\\"`;
const SCHEME = "(?:Bearer|Basic) ";
/** An option whose next argument is a secret. */
const SECRET_OPTION = String.raw`--?(?:[\w.-]{0,40}(?:${SECRET_WORD})|pass)`;
/** The position at which a URL's path may begin: after a host or a port, or outside a word. A file's path is left alone. */
const PATH_START = String.raw`(?<=^|[^\w./-]|//[^\s/]+|:\d+|\w\.[a-z]+)`;
/** The text before a password, and the password. */
const INLINE_PASSWORDS = [
  // postgres://app:SECRET@db
  String.raw`(://[^\s/:@]*:)[^\s/]+(?=@)`,
  // password=SECRET, password = "SECRET", "password": "SECRET", Authorization: Bearer SECRET
  String.raw`((?:${SECRET_WORD}|(?<=;)pwd)(?:\\?["'])?(?: ?[=:] *))(?:${QUOTED}|(?:${SCHEME})?[^\s"'&;,]+)`,
  // --password SECRET
  String.raw`((?<![\w-])${SECRET_OPTION} +)(?:${QUOTED}|[^\s"'-]\S*)`,
  // curl -u app:SECRET
  String.raw`(\bcurl\b.{0,200}? (?:-u|--user) +["']?[^\s:]+:)[^\s"']+`,
  String.raw`(\bBearer )[\w.~+/=-]{8,}`,
]
  .map((source) => new RegExp(source, "gi"))
  .concat(
    // mysql -pSECRET, redis-cli -a SECRET. The case matters: -P is the port.
    new RegExp(
      String.raw`(\b(?:mysql|mariadb)(?: .{0,200}?)?? -p|\bredis-cli(?: .{0,200}?)?? -a +)(?:${QUOTED}|[^\s"']+)`,
      "g",
    ),
  );
/** The passwords, and the token in nats://SECRET@bus. That position may hold a user name instead. */
const INLINE_SECRETS = [...INLINE_PASSWORDS, /(:\/\/)[^\s/:@?#"']+(?=@)/g];

export type Redact = (text: string) => string;

/** The secrets that the options of a run have, or point to. */
export interface Secrets {
  /** The values of the variables, headers and arguments whose names suggest a secret. */
  readonly values: readonly string[];
  /** The values of `env`, except those that are evidently names of topics or groups. */
  readonly envValues: readonly string[];
  /** The addresses of the dependencies and of the schema registry, which may have a login. */
  readonly addresses: readonly string[];
  /** The names of the inherited variables that may have such an address. */
  readonly addressVariables: readonly string[];
}

export function secretsOf(options: RunOptions): Secrets {
  const { setup = [], feed, dependencies = [], schemaRegistry = [] } = options;
  const processes = processesOf(options).map(([, each]) => each);
  const environments = [options.env, ...processes.map(({ env }) => env)];
  const steps = [...setup, ...(typeof feed === "object" ? feed : [])];
  const headers = [options.headers, ...steps.map((step) => ("url" in step ? step.header : {}))];
  const servers = dependencies.map(longFormOf);
  return {
    values: [...environments, ...headers]
      .flatMap(secretValuesOf)
      .concat(processes.flatMap(({ command }) => secretArgumentsOf(command))),
    envValues: environments
      .flatMap((env) => Object.entries(env ?? {}))
      .flatMap(([name, value]) => (KAFKA_NAMES.test(`${name}=${value}`) ? [] : value)),
    addresses: servers
      .flatMap(({ name, address }) => address ?? environments.flatMap((env) => env?.[name] ?? []))
      .concat(schemaRegistry),
    addressVariables: servers.flatMap(({ name, address }) => (address === undefined ? name : [])),
  };
}

/**
 * Returns a function that hides the secrets of a run in a text. `inherited` has the application's other variables, and
 * `project` those of its Compose project.
 */
export function redactorOf(
  secrets: Secrets,
  inherited: Environment,
  project: Environment = {},
): Redact {
  const named = [inherited, project].flatMap(secretValuesOf);
  const hide = hiderOf([
    ...named,
    ...secrets.values,
    ...credentialsOf(secrets, inherited, project),
  ]);
  const paths = addressesOf(secrets, inherited, project)
    .flatMap(pathsInUrl)
    .sort((a, b) => b.length - a.length)
    .map(
      (path) => new RegExp(`(?=${literalOf(path)})${PATH_START}${literalOf(path)}(?![\\w-])`, "g"),
    );
  return (text) => {
    let result = hide(paths.reduce((rest, path) => rest.replace(path, `/${HIDDEN}`), text));
    for (const pattern of INLINE_SECRETS)
      result = result.replace(pattern, (all, before: string) =>
        isHidden(all.slice(before.length)) ? all : before + HIDDEN,
      );
    return result;
  };
}

/**
 * Returns a function that hides the long values of `env` in a program's output, because no list of patterns knows every
 * secret. It spares the topics and groups that the timeline has named so far.
 */
export function envRedactorOf(
  { envValues }: Secrets,
  timeline: Pick<TimelineWriter, "follow">,
): Redact {
  const patterns = [
    ...new Set(envValues.flatMap((value) => (isLong(value) ? spellingsOf(value) : []))),
  ]
    .filter(isLong)
    .sort((a, b) => b.length - a.length)
    .map((value) =>
      fixedPartsOf(value)
        .map(literalOf)
        .join(String.raw`\S{1,200}?`),
    );
  if (patterns.length === 0) return (text) => text;
  const pattern = new RegExp(patterns.join("|"), "g");
  const names = new Set<string | null>();
  timeline.follow({
    read(event) {
      for (const name of kafkaNamesIn(event)) names.add(name);
    },
  });
  return (text) => text.replace(pattern, (value) => (names.has(value) ? value : HIDDEN));
}

/**
 * Returns a function that hides only the secrets of the dependencies' addresses and the Compose project.
 * One that is short, or a name too, is hidden only in a password's position. `previous` is the argument before the text.
 */
export function credentialRedactorOf(
  secrets: Secrets,
  inherited: Environment,
  project: Environment,
): (text: string, previous?: string) => string {
  const hide = hiderOf(credentialsOf(secrets, inherited, project));
  const hidePassword = hiderOf([
    ...addressesOf(secrets, inherited, project).flatMap(passwordsInUrl),
    ...valuesOf(project, SECRET_NAME),
  ]);
  const inPosition = (all: string, before: string): string =>
    before + hidePassword(all.slice(before.length));
  return (text, previous = "") =>
    secretArgumentsOf([previous, text]).length > 0
      ? hidePassword(hide(text))
      : INLINE_PASSWORDS.reduce((rest, pattern) => rest.replace(pattern, inPosition), hide(text));
}

/**
 * Returns a function that hides the values that `setup` and the feed have appended to `saved` by the time of each call. A feed
 * may save thousands, so they are looked up by their beginning, and not compiled into a pattern.
 */
export function savedRedactorOf(saved: Readonly<Saved["secrets"]>): Redact {
  const spellings = new Set<string>();
  const lengthsByStart = new Map<string, Set<number>>();
  const startAt = (text: string, at: number): string => text.slice(at, at + MIN_SECRET_LENGTH);
  let knownCount = 0;
  return (text) => {
    const added = saved
      .slice(knownCount)
      .flatMap(([name, value]) => (mayBeSecret(name, value) ? value : []));
    knownCount = saved.length;
    for (const each of added.flatMap((value) => [...spellingsOf(value), escapedInUrl(value)])) {
      spellings.add(each);
      getOrCreate(lengthsByStart, startAt(each, 0), () => new Set()).add(each.length);
    }
    if (spellings.size === 0) return text;
    let shown = "";
    let hiddenEnd = 0;
    for (let at = 0; at < text.length; at = Math.max(at + 1, hiddenEnd)) {
      const candidates = lengthsByStart.get(startAt(text, at));
      if (candidates === undefined) continue;
      const lengths = [...candidates].filter(
        (length) => spellings.has(text.slice(at, at + length)) && !isPartOfNumber(text, at, length),
      );
      if (lengths.length === 0) continue;
      shown += text.slice(hiddenEnd, at) + HIDDEN;
      hiddenEnd = at + Math.max(...lengths);
    }
    return shown + text.slice(hiddenEnd);
  };
}

/** Hides secrets in the sentences of a report, which may quote the key of a record or the name of a topic. */
export function redactReport(report: AuditReport, redact: Redact): AuditReport {
  const quotesOf = ({ quotes }: Pick<Doubt, "quotes">) =>
    quotes && { quotes: quotes.map((each) => ({ ...each, text: redact(each.text) })) };
  return {
    ...report,
    doubts: report.doubts.map((each) => ({
      ...each,
      ...quotesOf(each),
      reason: redact(each.reason),
    })),
    warnings: report.warnings.map((each) => ({ ...each, message: redact(each.message) })),
    findings: report.findings.map(({ message, cause, trace, ...finding }) => ({
      ...finding,
      ...quotesOf(finding),
      message: redact(message),
      cause: redact(cause),
      trace: {
        record: redact(trace.record),
        steps: trace.steps.map((step) => ({ ...step, text: redact(step.text) })),
        outcome: redact(trace.outcome),
      },
    })),
  };
}

/**
 * Returns a view of a timeline that hides the secrets in the errors, commands and URLs that events quote.
 * `redactOutput` applies to all but the names of the feed and the sinks.
 */
export function redacting(
  timeline: TimelineWriter,
  redact: Redact,
  redactOutput = redact,
): Pick<TimelineWriter, "append" | "follow" | "nowMs"> {
  const redactSink = distinctly(redact);
  return {
    append(fact) {
      const hasOnlyNames = fact.kind === "run-begin" || fact.kind === "description";
      timeline.append(redactFact(fact, hasOnlyNames ? redact : redactOutput, redactSink));
    },
    follow: (reader) => timeline.follow(reader),
    nowMs: timeline.nowMs,
  };
}

export function redactFact(fact: RunFact, redact: Redact, redactSink = redact): RunFact {
  if (fact.kind === "run-begin") return redactBeginning(fact, redact);
  if (fact.kind === "not-ready") return { ...fact, problem: redact(fact.problem) };
  if (fact.kind === "setup-failed")
    return { ...fact, action: redact(fact.action), error: redact(fact.error) };
  if (fact.kind === "application-exit") return { ...fact, status: redact(fact.status) };
  if (fact.kind === "cluster-health") return { ...fact, problems: fact.problems.map(redact) };
  if (fact.kind === "check-result") return { ...fact, lines: fact.lines.map(redact) };
  if (fact.kind === "description") {
    const sinks = fact.sinks.map((sink) => ({ ...sink, name: redactSink(sink.name) }));
    return { ...fact, source: { ...fact.source, name: redact(fact.source.name) }, sinks };
  }
  return redactError("sink" in fact ? { ...fact, sink: redactSink(fact.sink) } : fact, redact);
}

/** An entry of `known` may name its sink with the password, as `expect` does, or without, as the summary does. */
function redactBeginning(event: RunBeginEvent, redact: Redact): RunBeginEvent {
  const { givenSinks = [], known = [] } = event;
  const shown = givenSinks.map(distinctly(redact));
  const nameOf = (sink: string): string => shown[givenSinks.indexOf(sink)] ?? redact(sink);
  return {
    ...event,
    givenSinks: shown,
    known: known.map(({ sink, ...entry }) => ({
      ...entry,
      sink: typeof sink === "string" ? nameOf(sink) : sink?.map(nameOf),
    })),
  };
}

function redactError(fact: RunFact, redact: Redact): RunFact {
  if (fact.kind === "input" && fact.response !== undefined)
    return { ...fact, response: redact(fact.response) };
  if (fact.kind === "input" && fact.failure !== undefined)
    return { ...fact, failure: { ...fact.failure, error: redact(fact.failure.error) } };
  return "error" in fact && fact.error !== null ? { ...fact, error: redact(fact.error) } : fact;
}

/** Returns a function that numbers the names that differ only in a secret. The timeline identifies a sink by its name. */
function distinctly(redact: Redact): Redact {
  const originals = new Map<string, string[]>();
  // A name must not change when a part of it is saved later.
  const firstShown = new Map<string, string>();
  return (name) => {
    const shown = getOrCreate(firstShown, name, () => redact(name));
    const names = getOrCreate(originals, shown, () => []);
    if (!names.includes(name)) names.push(name);
    return name === names[0] ? shown : `${shown} (${names.indexOf(name) + 1})`;
  };
}

function fixedPartsOf(value: string): string[] {
  return value.split(PLACEHOLDER).filter((part) => part !== "");
}

function isLong(value: string): boolean {
  return fixedPartsOf(value).join("").length >= LONG_VALUE_LENGTH;
}

function kafkaNamesIn(fact: RunFact): (string | null)[] {
  if (fact.kind === "description") return [fact.source, ...fact.sinks].map(({ topic }) => topic);
  if (fact.kind !== "request") return [];
  return [...fact.request.topics.map(({ topic }) => topic), ...fact.request.groups];
}

/** Whether a saved value must be hidden. Hiding a status such as `accepted` would garble each sentence that has that word. */
function mayBeSecret(name: string, value: string): boolean {
  if (value.length < MIN_SECRET_LENGTH) return false;
  return !PLAIN_WORD.test(value) || SAVED_SECRET_NAME.test(name);
}

/** Thousands of saved serial numbers would otherwise hide a part of most ids and timestamps. */
function isPartOfNumber(text: string, at: number, length: number): boolean {
  // The last digit of an escape, such as %20, is no part of a number.
  const before = text.slice(Math.max(0, at - 6), at).replace(/(%|\\u00)[\da-f]{2}$/i, " ");
  const neighbours = before.slice(-1) + text.charAt(at + length);
  return /\d/.test(neighbours) && /^\d+$/.test(text.slice(at, at + length));
}

/** Whether nothing is left of a secret but its quotes. */
function isHidden(secret: string): boolean {
  return secret.replaceAll(/["'\\]/g, "") === HIDDEN;
}

function secretValuesOf(values: Environment = {}): string[] {
  return Object.entries(values).flatMap(([name, value = ""]) =>
    SECRET_NAME.test(name) && value.length >= MIN_SECRET_LENGTH ? value : [],
  );
}

/** Returns the arguments that follow an option such as `--password`. */
function secretArgumentsOf(command: readonly string[]): string[] {
  const option = new RegExp(`^${SECRET_OPTION}$`, "i");
  return command.filter(
    (each, index) => /^[^-]/.test(each) && option.test(command[index - 1] ?? ""),
  );
}

/** Returns the texts that may be the address of a dependency. */
function addressesOf(secrets: Secrets, inherited: Environment, project: Environment): string[] {
  const variables = [
    ...secrets.addressVariables.map((name) => inherited[name]),
    ...Object.values(project),
  ];
  return [...secrets.addresses, ...variables.flatMap((value) => value ?? [])];
}

function credentialsOf(secrets: Secrets, inherited: Environment, project: Environment): string[] {
  // With POSTGRES_PASSWORD=postgres, the password is a name too, and the commands of the run need that name.
  const names = valuesOf(project, NAME_VARIABLE);
  return [
    ...addressesOf(secrets, inherited, project).flatMap(secretsInUrl),
    ...valuesOf(project, SECRET_NAME),
  ].filter((secret) => secret.length >= MIN_SECRET_LENGTH && !names.includes(secret));
}

function valuesOf(project: Environment, pattern: RegExp): string[] {
  return Object.entries(project).flatMap(([name, value = ""]) =>
    value !== "" && pattern.test(name) && !name.endsWith("_FILE") ? value : [],
  );
}

function literalOf(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}

function hiderOf(secrets: readonly string[]): Redact {
  const patterns = [...new Set(secrets.flatMap(spellingsOf))]
    // One secret may contain another.
    .sort((a, b) => b.length - a.length)
    .map((secret) => {
      const literal = literalOf(secret);
      // A short secret is hidden only as a whole word.
      if (secret.length < MIN_SECRET_LENGTH) return `(?<![\\w-])${literal}(?![\\w-])`;
      // The passwords "example" and "password" are not meant in `./examples` and `--password=$VARIABLE`.
      return /^[a-z]+$/.test(secret) ? `(?<!--)${literal}(?![a-z=])` : literal;
    });
  if (patterns.length === 0) return (text) => text;
  const pattern = new RegExp(patterns.join("|"), "g");
  return (text) => text.replace(pattern, HIDDEN);
}

/** Returns a secret as an application may print it: plain, in JSON or JAAS, in a properties file, or in a URL. */
function spellingsOf(secret: string): string[] {
  const quoted = (text: string): string => JSON.stringify(text).slice(1, -1);
  const inProperties = (text: string): string => propertiesText({ "": text }).slice(1);
  const inJaas = quoted(secret);
  const inUrl = new URLSearchParams({ "": secret }).toString().slice(1);
  const whole = [secret, inJaas, quoted(inJaas), inProperties(secret), inProperties(inJaas), inUrl];
  // In JSON, Go also escapes the characters of HTML, and Python those outside ASCII.
  const inJson = [/[<>&]/g, /[^ -~]/g].map((escaped) =>
    inJaas.replace(escaped, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`),
  );
  // Output is hidden line by line, and a key in PEM has many.
  const lines = secret.split("\n").map((line) => line.trim());
  return [...whole, ...inJson, ...lines.filter(({ length }) => length >= MIN_SECRET_LENGTH)];
}
