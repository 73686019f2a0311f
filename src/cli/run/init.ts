// What `holdfast init` does once its arguments are parsed.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ClusterError, messageOf } from "../../client/errors.ts";
import { type Observation, observe } from "../../run/engine/init/observation.ts";
import type { RunOptions } from "../../run/engine/options/options.ts";
import { filesIn } from "../../run/engine/init/output-search.ts";
import { HIDDEN, Redactor } from "../../run/engine/secrets/secrets.ts";
import { holdfastCommand } from "../../audit/report/text/command.ts";
import type { Reporter } from "../../audit/report/model/reporter.ts";
import { OutputTail } from "../../audit/report/formats/terminal.ts";
import { printable } from "../../audit/report/text/printable.ts";
import { isInUse, LOOPBACK } from "../../kit/targets/nodes/ports.ts";
import { EXIT_CODES } from "../common/exit-codes.ts";
import { print, printDiagnostic, withProgress } from "../common/output.ts";
import { gapOf, hintsOf, summaryOf } from "./draft-notes.ts";
import { revised } from "./draft.ts";
import { runUntilSignal, terminalOf } from "./execute.ts";
import { mergeFlags, optionsOf } from "./flags.ts";
import { type Attempt, complete, hasInput, hasOutput } from "./guesses.ts";
import { DEFAULT_FILE, readDraft } from "./run-file.ts";

/** The names that `docker compose` looks for, in its order. */
const COMPOSE_FILES = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_FILES = ["compose", "docker-compose"].flatMap((name) => [
  `${name}.override.yml`,
  `${name}.override.yaml`,
]);
const SCHEMA_FILE = /\.(avsc|proto|schema\.json)$/;
/** These stand where a secret may, but are none: `$TOKEN`, and the user in postgres://app@db. */
const VARIABLE = /(?:Bearer )?\$\{?[A-Z_][A-Z\d_]*\}?/g;
const DATABASE_USER = /(?<=(?:postgres|mysql|mariadb)[\w+]*:\/\/)[\w.-]+@/g;
/** A header whose token is a variable. The redactor would hide the rest of its line. */
const HEADER_OF_VARIABLE =
  /authorization[\\"':= ]+(?:(?:Basic|Token|ApiKey) )?\[hidden\](?![^\s\\"'])/gi;

/** Watches the application, and creates or continues holdfast.yaml in the working directory. */
export async function initInTerminal(flags: RunOptions): Promise<void> {
  checkHasNoSecret(flags);
  const before = existsSync(DEFAULT_FILE) ? readDraft(DEFAULT_FILE) : {};
  const given = withApplication(mergeFlags(before, flags));
  const machine = { env: process.env, isListening: (port: number) => isInUse(LOOPBACK, port) };
  const tails = new Map<Observation, OutputTail>();
  const warnings = new Set<string>();
  await runUntilSignal(async (signal) => {
    const attempt = await complete(given, machine, async (options, news) => {
      const change = news.length > 0 ? `with ${news.join(", ")}` : "without the wrong guesses";
      say(
        tails.size === 0 ? "Running the application without faults" : `Running it again ${change}`,
      );
      const tail = new OutputTail();
      const reporters = [reporterOf(options, tail, warnings)];
      const trial = observe({ ...optionsOf(options), reporters, signal });
      const seen = await withProgress("Watching the application", trial);
      tails.set(seen, tail);
      return seen;
    });
    const schemaFiles = filesIn(".").filter((path) => SCHEMA_FILE.test(path));
    const gap = gapOf(attempt, schemaFiles);
    if (gap.length > 0) {
      tails.get(attempt.seen)?.print(terminalOf(false, attempt.options));
      process.exitCode = EXIT_CODES.failure;
    }
    finish(before, attempt, gap);
    return null;
  });
}

/** Throws INVALID_ARGUMENT if a flag has a password. The flags are saved in a file that users commit. */
export function checkHasNoSecret(flags: RunOptions): void {
  const { command = [], dependencies = [], feed, expect = [], headers = {} } = flags;
  const headerLines = Object.entries(headers).map(([name, value]) => `${name}=${value}`);
  const { redact } = new Redactor([{ command }], {});
  // Only the argument before it shows that an argument is a password.
  for (const text of [command.join(" "), ...dependencies, feed, ...expect, ...headerLines]) {
    if (typeof text !== "string") continue;
    const literal = text
      .replaceAll(VARIABLE, HIDDEN)
      .replaceAll(DATABASE_USER, "")
      .replaceAll(HEADER_OF_VARIABLE, "");
    if (redact(literal) === literal) continue;
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `init does not save the secret in: ${redact(text)}. Export it as a variable, and name that in single quotes, as in -- sh -c 'exec ./app --db "$DB_URL"'. Or write that option in ${DEFAULT_FILE} yourself.`,
    );
  }
}

/** Without a command, the application is the Compose project of this directory. */
function withApplication(options: RunOptions): RunOptions {
  if (options.compose !== undefined) return options;
  const compose = composeFilesIn(".");
  if ((options.command ?? options.processes) !== undefined) {
    // Beside a command, the file may be its infrastructure, or a second copy of the application.
    if (compose) say(`To start the services of ${compose[0]} too, pass it with --compose.`);
    return options;
  }
  if (compose !== undefined) return { ...options, compose };
  throw new ClusterError(
    "INVALID_ARGUMENT",
    'This directory has no Compose file. Pass the command of the application after "--", or pass --compose.',
  );
}

/** `warnings` has those that any trial has printed. */
function reporterOf(options: RunOptions, tail: OutputTail, warnings: Set<string>): Reporter {
  const { redact } = new Redactor([options], process.env);
  return {
    onOutput: (text) => tail.push(text),
    onWarning(sentence) {
      if (!warnings.has(sentence)) say(redact(sentence));
      warnings.add(sentence);
    },
  };
}

/** Writes the file, and says what to do next. */
function finish(before: RunOptions, attempt: Attempt, gap: readonly string[]): void {
  const { options: after, seen } = attempt;
  const { redact } = new Redactor([after], process.env);
  const hints = hintsOf(attempt);
  const notes = [...gap, ...hints].map(redact);
  const unfilled = [hasInput(after) ? [] : "feed", hasOutput(after) ? [] : "expect"].flat();
  const text = existsSync(DEFAULT_FILE) ? readFileSync(DEFAULT_FILE, "utf8") : "";
  write(revised(text, { before, after, unfilled, notes }));
  const next =
    gap.length === 0
      ? `Wrote ${DEFAULT_FILE}, which passes without faults. Read it, and then run "${holdfastCommand()} run".`
      : `Wrote ${DEFAULT_FILE}, which is not complete. Add the lines that apply, or change a key that it has, and run "${holdfastCommand()} init" again.`;
  for (const lines of [summaryOf(seen), gap, hints].filter(({ length }) => length > 0))
    print(`\n${lines.map((line) => printable(redact(line))).join("\n")}`);
  print(`\n${next}`);
}

function say(sentence: string): void {
  printDiagnostic(`holdfast: ${printable(sentence)}`);
}

/** Returns the files that `docker compose` would read. The name of the override file need not match that of the first. */
export function composeFilesIn(directory: string): string[] | undefined {
  const [file, override = []] = [COMPOSE_FILES, OVERRIDE_FILES].map((names) =>
    names.find((name) => existsSync(join(directory, name))),
  );
  return file === undefined ? undefined : [file, override].flat();
}

function write(text: string): void {
  try {
    writeFileSync(DEFAULT_FILE, text);
  } catch (cause) {
    print(text);
    const message = `Cannot write ${DEFAULT_FILE} (${messageOf(cause)}). Its text is above.`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  }
}
