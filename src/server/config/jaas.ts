import { ConfigError } from "./error.ts";

/** The one login module of a `sasl.jaas.config` value. */
export interface LoginModule {
  readonly className: string;
  readonly options: ReadonlyMap<string, string>;
}

const QUOTED = String.raw`"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'`;
const COMMENT = String.raw`//.*|/\*[^]*?\*/`;
const TOKEN = new RegExp(String.raw`${COMMENT}|(${QUOTED}|[^\s=;"'/]+|\S)`, "g");
const PUNCTUATION = /^[=;"'/]$/;
const CONTROL_FLAG = /^(required|requisite|sufficient|optional)$/i;
const ESCAPES: Readonly<Record<string, string>> = {
  a: "\u0007",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

/**
 * Parses `<class> <flag> <name>=<value> ...;`, the value of the config `key`. Throws a ConfigError
 * that quotes nothing from the value, because any part of a malformed value may be a password.
 */
export function parseJaasConfig(key: string, text: string): LoginModule {
  const invalid = (problem: string): ConfigError =>
    new ConfigError(
      `${key} is invalid: ${problem}. The format is: <login module> required name="value" ...;`,
    );
  const [className = "", flag = "", ...rest] = [...text.matchAll(TOKEN)].flatMap(
    ([, token]) => token ?? [],
  );
  if (!CONTROL_FLAG.test(flag)) throw invalid("no control flag follows the login module");
  if (rest.pop() !== ";") throw invalid("it does not end with a semicolon");
  if (rest.includes(";")) throw invalid("it has more than one login module");
  const options = new Map<string, string>();
  for (let index = 0; index < rest.length; index += 3) {
    const [name = "", equals, value] = rest.slice(index, index + 3);
    if (equals !== "=" || value === undefined || PUNCTUATION.test(value)) {
      throw invalid(`option ${index / 3 + 1} is malformed`);
    }
    options.set(unquote(name), unquote(value));
  }
  return { className, options };
}

/** Removes the quotes, and resolves the escapes of Java's StreamTokenizer. */
function unquote(token: string): string {
  if (!/^["']/.test(token)) return token;
  return token
    .slice(1, -1)
    .replace(/\\([0-3][0-7]{2}|[0-7]{1,2}|.)/g, (_all, code: string) =>
      /^[0-7]/.test(code) ? String.fromCharCode(parseInt(code, 8)) : (ESCAPES[code] ?? code),
    );
}
