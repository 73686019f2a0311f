/** The last thing that a node has said, for a person. */
export function lastWords(output: string): string {
  const line = output.trimEnd().split("\n").at(-1) ?? "";
  if (!line.startsWith("{")) return line === "" ? "it has said nothing" : line;
  const { msg, error } = JSON.parse(line) as {
    readonly msg?: string;
    readonly error?: { readonly message?: string };
  };
  return error?.message === undefined ? (msg ?? line) : `${msg ?? ""}: ${error.message}`;
}

/** Why a process has ended, for a person: what it called fatal, whatever came after that. */
export function dyingWords(output: string): string {
  const fatal = output.split("\n").findLast((line) => line.startsWith('{"level":"fatal"'));
  return lastWords(fatal ?? output);
}

/** What a node has complained of since its process began, for a person. */
export function complaintsIn(output: string): readonly string[] {
  return output
    .split("\n")
    .filter((line) => /^\{"level":"(warn|error)"/.test(line))
    .map(lastWords);
}
