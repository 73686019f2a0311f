/**
 * Returns the last message in a node's output as plain text, followed by the error's message if one
 * was logged.
 */
export function lastLogMessage(output: string): string {
  const line = output.trimEnd().split("\n").at(-1) ?? "";
  if (!line.startsWith("{")) return line === "" ? "no log output" : line;
  const { msg, error } = JSON.parse(line) as {
    readonly msg?: string;
    readonly error?: { readonly message?: string };
  };
  return error?.message === undefined ? (msg ?? line) : `${msg ?? ""}: ${error.message}`;
}

/**
 * Returns the reason that a node exited: its last fatal message or, if it logged none, its last
 * message.
 */
export function exitReason(output: string): string {
  const fatal = output.split("\n").findLast((line) => line.startsWith('{"level":"fatal"'));
  return lastLogMessage(fatal ?? output);
}

/** Returns the warnings and errors in a node's output as plain text. */
export function warningsIn(output: string): readonly string[] {
  return output
    .split("\n")
    .filter((line) => /^\{"level":"(warn|error)"/.test(line))
    .map(lastLogMessage);
}
