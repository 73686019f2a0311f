// Keeps secrets out of the files that users share. SECURITY.md states the rules. In doubt, they hide too much.
import { escapedInUrl } from "../../application/delivery/common/request-step.ts";
import { longFormOf } from "../../application/addresses/dependency-option.ts";
import { pathsInUrl, secretsInUrl } from "../../application/addresses/location.ts";
import { type Environment, processesOf } from "../../application/processes/spec.ts";
import { ClusterError } from "../../../client/errors.ts";
import { propertiesText } from "../../../kit/control/api/client-config.ts";
import type { RunOptions } from "../options/options.ts";

export const HIDDEN = "[hidden]";
/** A shorter value would occur in a text by chance. */
const MIN_LENGTH = 6;
/** A value of `env` of this length may be a key or a connection string, whatever its name. */
const MIN_ENV_LENGTH = 16;

const SECRET_WORD = String.raw`password|passwd|passphrase|secret|token|credentials?|authorization|(?:api|access|private).?key|secret.?key|[_.-](?:pass|pwd)(?![a-z])`;
const SECRET_FLAG = String.raw`--?(?:[\w.-]{0,40}(?:${SECRET_WORD})|pass)`;
/** A quoted value in JSON that is itself in a JSON string, so that each of its quotes and backslashes is escaped once more. */
const QUOTED_IN_STRING = String.raw`\\"(?:[^\\\n]|\\[^"\\]|\\\\(?:\\.|[^\\]))*\\"`;
const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|'[^']*'|${QUOTED_IN_STRING}`;
/** A value whose closing quote is missing or escaped, so that it may reach to the end of the line. */
const UNCLOSED = String.raw`\\*["'].+`;
/** The text between a name and its value: the name's closing quotes or brackets, then an operator or the gap between two columns. */
const SEPARATOR = String.raw`[\\"'\]]*(?:[ \t]*(?:=>|:=| ->|[=:])|\t| [ \t])[ \t]*`;
/** A comma and the name of the next field. After a comma alone, the same field may have a second value. */
const NEXT_FIELD = String.raw`, *(?:(?:${QUOTED}) *(?::|=>)|\w+: |:\w+ *=>)`;
/** A value in JSON or a similar notation whose end is certain, because the next field or a closing bracket follows it. */
const DELIMITED = String.raw`(?:${QUOTED}|\[ *(?:(?:${QUOTED})[, ]*)*\]|null|true|false|\[hidden\])(?= *(?:${NEXT_FIELD}|[})\]]))`;
/** The rest of a header that is in quotes as a whole, as in `curl -H "Name: value"`. */
const REST_OF_QUOTED_HEADER = String.raw`(?:(?<="\w+:[ \t]*)(?:\\.|[^"\n])+|(?<='\w+:[ \t]*)[^'\n]+)(?:["'][\w$].*)?`;
/** Matches a value of which only quotes and closing brackets are left to hide. */
const ALREADY_HIDDEN = /^["'\\]*\[hidden\]["'\\})\]]*$/;

/** Each pattern captures the text that announces a secret, and then the secret. */
const SECRET_POSITIONS = [
  // Each scheme has its own syntax, so the header is hidden up to its closing quote, or to the end of the line.
  new RegExp(
    String.raw`(authorization(?:${SEPARATOR}|\\*["'],[ \t]*))(${REST_OF_QUOTED_HEADER}|${DELIMITED}|.+)`,
    "gi",
  ),
  // postgres://app:SECRET@db
  /(:\/\/[^\s/:@]*:)([^\s/]+)(?=@)/g,
  // app:SECRET@db:5432, app:SECRET@db/shop. Without a port or a path, it may be an email address or an image.
  /((?<![^\s"'=])[\w.-]+:)([^\s/]+)(?=@[\w.-]+(?::\d+\b|\/))/g,
  // password=SECRET, "password": "SECRET", [password] => SECRET
  after(String.raw`(?:${SECRET_WORD}|;pwd)${SEPARATOR}`, /(?:Bearer |Basic )?[^\s"'&;,]+/),
  // --password SECRET
  after(String.raw`(?<![\w-])${SECRET_FLAG}[ \t]+`, /[^\s"'-]\S*/),
  // curl -u app:SECRET
  /(\bcurl\b.{0,200}? (?:-u|--user) +["']?[^\s:]+:)([^\s"']+)/gi,
  /(\bBearer )([\w.~+/=-]{8,})/gi,
  // The case matters here: -P is the port.
  after(String.raw`\b(?:mysql|mariadb)(?: .{0,200}?)?? -p`, /[^\s"']+/, "g"),
  after(String.raw`\bredis-cli(?: .{0,200}?)?? -a +`, /[^\s"']+/, "g"),
  // nats://SECRET@bus
  /(:\/\/)([^\s/:@?#"']+)(?=@)/g,
];

export type Redact = (text: string) => string;

/** Hides the secrets of a run: known values wherever they occur, and any text in the position of a secret. */
export class Redactor {
  readonly #options: readonly RunOptions[];
  readonly #secrets: ReturnType<typeof secretsOf>;
  readonly #saved = new SavedSecrets();

  /** `inherited` has the application's variables beside `env`, and `project` those of its Compose project. */
  constructor(options: readonly RunOptions[], inherited: Environment, project: Environment = {}) {
    this.#options = options;
    this.#secrets = secretsOf(options, inherited, project);
  }

  /** Returns a redactor that also knows the variables of a trial's cluster and Compose project. */
  forTrial(client: Environment, project?: Environment): Redactor {
    return new Redactor(this.#options, { ...process.env, ...client }, project);
  }

  /** Hides a value that `setup` or the feed has saved. A status such as `accepted` stays, because sentences have that word. */
  readonly learn = (name: string, value: string): void => {
    const isPlainWord = /^(?:[A-Za-z][a-z]{0,11}|[A-Z]{1,12})$/.test(value);
    if (isPlainWord && !/pass|pw|secret|token|cred|auth|key|session|cookie|code/i.test(name))
      return;
    if (isDistinctive(value)) this.#saved.add(value);
  };

  /** Hides only the saved values, in a text that is not a whole line, or was redacted before they were known. */
  readonly redactSaved: Redact = (text) => this.#saved.hide(text);

  readonly redact: Redact = (text) => this.#hideGiven(this.#saved.hide(text));

  /** Also hides the long values of `env`. Holdfast's own sentences need those, to name a topic or a file. */
  readonly redactOutput: Redact = (text) =>
    this.#hideGiven(this.#saved.hide(text).replace(this.#secrets.envValues, HIDDEN));

  #hideGiven(text: string): string {
    const { paths, values } = this.#secrets;
    const rest = text.replace(paths, `/${HIDDEN}`).replace(values, HIDDEN);
    const hide: Redact = (secret) => (ALREADY_HIDDEN.test(secret) ? secret : HIDDEN);
    // A quote or a space in one secret may have ended another one around it. The second pass hides the rest of that one.
    return replaceAt(SECRET_POSITIONS, replaceAt(SECRET_POSITIONS, rest, hide), hide);
  }
}

/** Hides the secrets in a usage error, which may quote an option. So may its cause, which is dropped. Other errors stay as they are. */
export function withoutSecrets(error: unknown): unknown {
  if (!(error instanceof ClusterError) || error.code !== "INVALID_ARGUMENT") return error;
  return new ClusterError(error.code, new Redactor([], process.env).redact(error.message));
}

/** A feed may save thousands of values, one by one, so they are looked up and not compiled into a pattern. */
class SavedSecrets {
  readonly #spellings = new Set<string>();
  /** The lengths of the spellings that begin with the same characters, descending. */
  readonly #lengths = new Map<string, number[]>();

  add(value: string): void {
    for (const spelling of spellingsOf(value)) {
      const start = spelling.slice(0, MIN_LENGTH);
      const lengths = [...new Set(this.#lengths.get(start)).add(spelling.length)].sort(
        (a, b) => b - a,
      );
      this.#lengths.set(start, lengths);
      this.#spellings.add(spelling);
    }
  }

  hide(text: string): string {
    if (this.#spellings.size === 0) return text;
    let shown = "";
    let end = 0;
    for (let at = 0; at < text.length; at = Math.max(at + 1, end)) {
      const length = this.#lengths
        .get(text.slice(at, at + MIN_LENGTH))
        ?.find((each) => this.#isSecret(text, at, at + each));
      if (length === undefined) continue;
      shown += text.slice(end, at) + HIDDEN;
      end = at + length;
    }
    return shown + text.slice(end);
  }

  #isSecret(text: string, start: number, end: number): boolean {
    const value = text.slice(start, end);
    if (!this.#spellings.has(value)) return false;
    // Serial numbers would hide a part of most ids and timestamps. An escape such as %20 is no part of a number.
    const before = text
      .slice(0, start)
      .slice(-6)
      .replace(/(%|\\u00)[\da-f]{2}$/i, " ");
    return /\D/.test(value) || !/\d/.test(before.slice(-1) + text.charAt(end));
  }
}

/** Returns the patterns of the secrets that are known before the application starts. */
function secretsOf(options: readonly RunOptions[], inherited: Environment, project: Environment) {
  const processes = options.flatMap(processesOf).map(([, each]) => each);
  const envs = [...options, ...processes].map(({ env }) => env);
  const named = valuesOf(
    [inherited, project, ...envs, ...options.flatMap(headersOf)],
    isSecretName,
  );
  // An application may print the token of "Bearer TOKEN" alone.
  const tokens = named.flatMap((value) => /^\w+ ([\w.~+/=-]+)$/.exec(value)?.[1] ?? []);
  const secretArguments = processes.flatMap(({ command }) =>
    command.filter((each, index) => isSecretArgument(each, command[index - 1])),
  );
  const addresses = options
    .flatMap(({ dependencies = [] }) => dependencies.map(longFormOf))
    .flatMap(
      ({ name, address }) => address ?? valuesOf([inherited, ...envs], (key) => key === name),
    )
    .concat(options.flatMap(({ schemaRegistry }) => schemaRegistry ?? []))
    .concat(valuesOf([project], () => true));
  // With POSTGRES_PASSWORD=postgres, the password is a name too, and the commands of the run need that name.
  const names = valuesOf([project], holdsName);
  const credentials = addresses
    .flatMap(secretsInUrl)
    .filter((each) => isDistinctive(each) && !names.includes(each));
  const envValues = valuesOf(envs, (name, value) => isLong(value) && !holdsTopics(name, value));
  return {
    values: anySpellingOf([
      ...[...named, ...tokens].filter(isDistinctive),
      ...secretArguments,
      ...credentials,
    ]),
    paths: anyOf(addresses.flatMap(pathsInUrl), asUrlPath),
    envValues: anyOf(envValues.flatMap(spellingsOf).filter(isLong), asTemplate),
  };
}

function headersOf({ headers, setup = [], feed }: RunOptions): (Environment | undefined)[] {
  const steps = [...setup, ...(typeof feed === "object" ? feed : [])];
  return [headers, ...steps.map((step) => ("url" in step ? step.header : {}))];
}

function valuesOf(
  tables: readonly (Environment | undefined)[],
  isWanted: (name: string, value: string) => boolean,
): string[] {
  return tables
    .flatMap((table) => Object.entries(table ?? {}))
    .flatMap(([name, value = ""]) => (value !== "" && isWanted(name, value) ? value : []));
}

const isDistinctive = (value: string) => value.length >= MIN_LENGTH;
const isLong = (value: string) => fixedPartsOf(value).join("").length >= MIN_ENV_LENGTH;
export const isSecretName = (name: string): boolean => new RegExp(SECRET_WORD, "i").test(name);
const isSecretArgument = (argument: string, previous = "") =>
  /^[^-]/.test(argument) && new RegExp(`^${SECRET_FLAG}$`, "i").test(previous);
const holdsName = (name: string) =>
  /(host|topic)$/i.test(name) || (/(name|user|db|database)$/i.test(name) && !isSecretName(name));
const holdsTopics = (name: string, value: string) =>
  /topic|group/i.test(name) && /^[\w., -]+$/.test(value);

/** Returns a secret as an application may print it: plain, in JSON or JAAS, in a properties file, or in a URL. */
function spellingsOf(secret: string): string[] {
  const inJson = (text: string): string => JSON.stringify(text).slice(1, -1);
  const inProperties = (text: string): string => propertiesText({ "": text }).slice(1);
  const escape = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  // Output is hidden line by line, and a key in PEM has many.
  const lines = secret.split("\n").map((line) => line.trim());
  return [
    ...[secret, inJson(secret)].flatMap((each) => [each, inJson(each), inProperties(each)]),
    inJson(secret).replace(/[<>&]/g, escape), // Go
    inJson(secret).replace(/[^ -~]/g, escape), // Python
    escapedInUrl(secret),
    escapedInUrl(secret).replaceAll("%20", "+"),
    ...lines.filter(isDistinctive),
  ];
}

/** Matches the longest of the values, because one secret may contain another. */
function anyOf(values: readonly string[], patternOf: (value: string) => string): RegExp {
  const sorted = [...new Set(values)].sort((a, b) => b.length - a.length);
  return new RegExp(sorted.map(patternOf).join("|") || "(?!)", "g");
}

function anySpellingOf(secrets: readonly string[]): RegExp {
  return anyOf(secrets.flatMap(spellingsOf), (secret) => {
    if (!isDistinctive(secret)) return `(?<![\\w-])${RegExp.escape(secret)}(?![\\w-])`;
    // The passwords "example" and "password" are not meant in `./examples` and `--password=$VARIABLE`.
    return /^[a-z]+$/.test(secret) ? `(?<!--)${secret}(?![a-z=])` : RegExp.escape(secret);
  });
}

/** Matches after a host or a port, or outside a word, which leaves the files of a stack trace alone. */
const asUrlPath = (path: string) =>
  String.raw`(?=${RegExp.escape(path)})(?<=^|[^\w./-]|//[^\s/]+|:\d+|\w\.[a-z]+)${RegExp.escape(path)}(?![\w-])`;
/** Matches a value whose placeholders, such as `{db.port}`, have been filled. */
const asTemplate = (value: string) =>
  fixedPartsOf(value)
    .map((part) => RegExp.escape(part))
    .join("\\S{1,200}?");
const fixedPartsOf = (value: string) => value.split(/\{[\w.-]+\}/).filter((part) => part !== "");

function after(announcement: string, unquoted: RegExp, flags = "gi"): RegExp {
  return new RegExp(`(${announcement})(${QUOTED}|${UNCLOSED}|${unquoted.source})`, flags);
}

/** Applies `hide` to each stretch of the text that one or more of the patterns capture as a secret. */
function replaceAt(positions: readonly RegExp[], text: string, hide: Redact): string {
  const merged: Span[] = [];
  const spans = positions.flatMap((position) => secretSpansOf(position, text));
  for (const span of spans.sort((a, b) => a.start - b.start)) {
    const last = merged.at(-1);
    if (last === undefined || last.end < span.start) merged.push(span);
    else last.end = Math.max(last.end, span.end);
  }
  const parts = merged.map(
    ({ start, end }, index) =>
      text.slice(merged[index - 1]?.end ?? 0, start) + hide(text.slice(start, end)),
  );
  return parts.join("") + text.slice(merged.at(-1)?.end ?? 0);
}

/** A range of a text, without the character at `end`. */
interface Span {
  readonly start: number;
  end: number;
}

/**
 * Returns the secrets of all matches, including those that overlap. A match may take the next name for its secret, as in
 * `token: password: abc`, and that must not keep the name from announcing its own.
 */
function secretSpansOf(position: RegExp, text: string): Span[] {
  const spans: Span[] = [];
  for (let match = position.exec(text); match !== null; match = position.exec(text)) {
    const [all, announcement = ""] = match;
    spans.push({ start: match.index + announcement.length, end: match.index + all.length });
    position.lastIndex = match.index + 1;
  }
  return spans;
}
