// Finds the places that the input of `holdfast init` has reached. Each result is a value of the option `expect`.
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { fedIdsIn } from "../../../audit/checks/evidence/fed-ids.ts";
import { shellQuoted } from "../../../audit/report/text/command.ts";

/** The usual words for a record that could not be processed, in the name of a topic or file, or in an output. */
export const FAILURE =
  /dlq|dlt|dead.?letter|retry|retries|error|exception|fail|invalid(?!at)|malformed|unprocess|unpars|reject|poison|quarantine|parking.?lot|(^|[-_.])(dead|bad)($|[-_.])/i;
/** The directories with other people's files, or with copies. */
const FOREIGN_DIRECTORY = /^(\..*|node_modules|vendor|venv|site-packages|target|build|dist)$/;
/** Enough for `module/src/main/resources/avro`. */
const MAX_DEPTH = 5;
const MAX_FILE_BYTES = 64 * 1024 ** 2;
/** The patterns of an `{id}` and of a `{uuid}`. */
const ID_FORMS = [String.raw`\d{14}`, String.raw`[\da-f]{8}-[\da-f-]{27}`];
/** A number, date or hash in a path, which the next start or the next day may change. */
const VARYING = /((?:[\da-f]{8}[\da-f-]*|\d+)(?:[-_.:T]?\d)*)/;
/** A field of JSON that reports nothing, such as `"error":null` or `"retries":0`. */
const EMPTY_FIELD = /"[\w.-]+": ?(?:null|false|0|""|\[\])(?=\s*[,}])/g;

/** Whether a line or a field of a record reports a failure. */
export function reportsFailure(text: string): boolean {
  return FAILURE.test(text.replaceAll(EMPTY_FIELD, ""));
}

/** Whether a line or the fields of a record have one of the ids, and do not report a failure. */
export function isResult(fields: readonly (string | Buffer)[], ids: readonly string[]): boolean {
  return (
    fields.flatMap(fedIdsIn).some((id) => ids.includes(id)) &&
    !fields.some((field) => reportsFailure(field.toString()))
  );
}

/** The pattern has the two words before the id, so that other messages about an input do not match. */
export function stdoutSinksOf(lines: readonly string[], ids: readonly string[]): string[] {
  const sinks = lines
    .filter((line) => !reportsFailure(line))
    .flatMap((line) =>
      ID_FORMS.flatMap((form) => {
        const match = [...line.matchAll(new RegExp(form, "g"))].find(([id]) => isResult([id], ids));
        if (match === undefined) return [];
        const [words = ""] = /(\b[a-z]+[^a-z\d]+){1,2}$/i.exec(line.slice(0, match.index)) ?? [];
        return `stdout:${words.replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&")}(${form})`;
      }),
    );
  return [...new Set(sinks)];
}

/** Searches the text files that have been written since `sinceMs`, and returns logs last. A database file has no lines. */
export function fileSinksOf(
  directory: string,
  {
    sinceMs,
    ids,
    fedPath = "",
  }: { sinceMs: number; ids: readonly string[]; fedPath?: string | undefined },
): string[] {
  const isOutput = (path: string): boolean => {
    try {
      const stats = statSync(path);
      if (!stats.isFile() || stats.mtimeMs < sinceMs || stats.size > MAX_FILE_BYTES) return false;
      const text = readFileSync(path, "latin1");
      return !text.includes("\0") && text.split("\n").some((line) => isResult([line], ids));
    } catch {
      return false;
    }
  };
  const paths = filesIn(directory)
    .filter((path) => resolve(path) !== resolve(fedPath) && isOutput(path))
    .map((path) => relative(directory, path))
    .filter((path) => !FAILURE.test(path))
    .sort((a, b) => Number(a.endsWith(".log")) - Number(b.endsWith(".log")));
  return [...new Set(paths.map(sinkOfFile))];
}

/** A path that varies becomes a pattern, which also matches the files of later starts. */
function sinkOfFile(path: string): string {
  const parts = path.split(VARYING);
  if (parts.length === 1) return `file:${path}`;
  const pattern = parts.map((part, index) => {
    if (index % 2 === 0) return part && shellQuoted(part);
    return /[a-f]/.test(part) ? "[0-9a-f]*" : "[0-9]*";
  });
  return `exec:cat ${pattern.join("")}`;
}

/** Returns the paths of the user's own files. */
export function filesIn(directory: string, depth = 0): string[] {
  try {
    return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
      const path = join(directory, entry.name);
      if (!entry.isDirectory()) return path;
      const isSearched = depth < MAX_DEPTH && !FOREIGN_DIRECTORY.test(entry.name);
      return isSearched ? filesIn(path, depth + 1) : [];
    });
  } catch {
    // The data directory of a container may belong to another user.
    return [];
  }
}
