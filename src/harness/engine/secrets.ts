// Keeps passwords out of the report files, which users share.
import type { Observations } from "../timeline/observations.ts";
import { propertiesText } from "../control/api/client-config.ts";
import { secretsIn } from "../targets/external/secrets.ts";
import type { RunOptions } from "./options.ts";
import type { Environment } from "../application/processes/spec.ts";

const HIDDEN = "[hidden]";
/** The names of the variables and headers whose values are secret. */
const SECRET_NAME =
  /password|passwd|secret|token|credential|authorization|(api|access|private).?key/i;
/** A shorter value would occur in the text by chance. */
const MIN_SECRET_LENGTH = 6;
/** The text before a password, and the password: in a URL, or in an assignment such as `--password=x`. */
const INLINE_SECRETS = [
  /(:\/\/[^\s/:@]*:)[^\s/@]+(?=@)/g,
  /((?:password|passwd|secret|token|api.?key)=)(?:"[^"]*"|'[^']*'|[^\s"'&;,]+)/gi,
];

export type Redact = (text: string) => string;

/** Returns a function that hides the secrets of a run in a text. `inherited` has the application's other variables. */
export function redactorOf(options: RunOptions, inherited: Environment): Redact {
  const ofProcesses = Object.values(options.processes ?? {}).map(({ env }) => env);
  const secrets = [inherited, options.env, options.headers, ...ofProcesses]
    .flatMap((values) => Object.entries(values ?? {}))
    .flatMap(([name, value = ""]) =>
      SECRET_NAME.test(name) && value.length >= MIN_SECRET_LENGTH ? value : [],
    );
  const hide = hiderOf([...secrets, ...commandConfigSecretsOf(options)]);
  return (text) => {
    let result = hide(text);
    for (const pattern of INLINE_SECRETS) result = result.replace(pattern, `$1${HIDDEN}`);
    return result;
  };
}

/** Returns a function that hides only the secrets of `commandConfig`. */
export function commandConfigRedactorOf(options: RunOptions): Redact {
  return hiderOf(commandConfigSecretsOf(options));
}

/** Hides the secrets in the texts that the audit quotes: the output, and the commands and URLs of the options. */
export function redactObservations(observations: Observations, redact: Redact): Observations {
  const { delivery, output, doubts } = observations;
  return {
    ...observations,
    delivery: delivery && {
      ...delivery,
      source: redact(delivery.source),
      sinks: delivery.sinks.map((sink) => ({
        ...sink,
        name: redact(sink.name),
        error: sink.error === null ? null : redact(sink.error),
      })),
    },
    output: output.map((line) => ({ ...line, text: redact(line.text) })),
    doubts: doubts.map((doubt) => ({ ...doubt, reason: redact(doubt.reason) })),
  };
}

function commandConfigSecretsOf({ commandConfig }: RunOptions): readonly string[] {
  return commandConfig === undefined ? [] : secretsIn(commandConfig);
}

function hiderOf(secrets: readonly string[]): Redact {
  const patterns = [...new Set(secrets.flatMap(spellingsOf))]
    // One secret may contain another.
    .sort((a, b) => b.length - a.length)
    .map((secret) => {
      const literal = secret.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
      // A short secret is hidden only as a whole word.
      return secret.length < MIN_SECRET_LENGTH ? `(?<![\\w-])${literal}(?![\\w-])` : literal;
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
  return [secret, inJaas, quoted(inJaas), inProperties(secret), inProperties(inJaas), inUrl];
}
