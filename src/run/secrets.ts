// Keeps passwords out of the report files, which users share.
import type { Observations } from "../audit/api/observations.ts";
import type { RunOptions } from "./options.ts";
import type { Environment } from "./processes/spec.ts";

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
    )
    // One secret may contain another.
    .sort((a, b) => b.length - a.length);
  return (text) => {
    let result = text;
    for (const secret of secrets) result = result.replaceAll(secret, HIDDEN);
    for (const pattern of INLINE_SECRETS) result = result.replace(pattern, `$1${HIDDEN}`);
    return result;
  };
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
