// What `holdfast init` does once its arguments are parsed.
import { existsSync, lstatSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ClusterError, messageOf } from "../../client/errors.ts";
import { type Observation, observe } from "../../harness/engine/observation.ts";
import type { RunOptions } from "../../harness/engine/options.ts";
import { filesIn } from "../../harness/engine/output-search.ts";
import { redactorOf, secretsOf } from "../../harness/engine/secrets.ts";
import type { Reporter } from "../../harness/report/reporter.ts";
import { OutputTail } from "../../harness/report/terminal.ts";
import { printable } from "../../harness/report/text.ts";
import { print, printDiagnostic, withProgress } from "../common/output.ts";
import { draftOf, summaryOf } from "./draft.ts";
import { runUntilSignal, terminalOf } from "./execute.ts";
import { DEFAULT_FILE, UNFILLED } from "./run-file.ts";

/** The names that `docker compose` looks for, in its order. */
const COMPOSE_FILES = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_FILES = ["compose", "docker-compose"].flatMap((name) => [
  `${name}.override.yml`,
  `${name}.override.yaml`,
]);
const SCHEMA_FILE = /\.(avsc|proto|schema\.json)$/;

/** Watches the application, and creates holdfast.yaml in the working directory. */
export async function initInTerminal(given: RunOptions): Promise<void> {
  // Unlike `existsSync`, this also sees a broken link.
  if (lstatSync(DEFAULT_FILE, { throwIfNoEntry: false }) !== undefined) {
    const message = `${DEFAULT_FILE} already exists. Edit it, or move it away to start again.`;
    throw new ClusterError("INVALID_ARGUMENT", message);
  }
  const composeFiles = given.compose ?? composeFilesIn(".");
  if ((given.command ?? composeFiles) === undefined) {
    const message =
      'This directory has no Compose file. Pass the command of the application after "--", or pass --compose.';
    throw new ClusterError("INVALID_ARGUMENT", message);
  }
  // Beside a command, the file may be its infrastructure, or a second copy of the application.
  const options = given.command === undefined ? { ...given, compose: composeFiles } : given;
  if (options.compose !== composeFiles)
    printDiagnostic(
      `holdfast: To start the services of ${composeFiles?.[0]} too, pass it with --compose.`,
    );
  const redact = redactorOf(secretsOf(options), process.env);
  await runUntilSignal(async (signal) => {
    const seen = await watch({ ...options, signal });
    const schemaFiles = filesIn(".").filter((path) => SCHEMA_FILE.test(path));
    const { text, unfilled } = draftOf({ options, seen, schemaFiles, redact });
    create(text);
    const next =
      unfilled.length === 0 ? "Read it" : `Replace the ${UNFILLED} of ${unfilled.join(", ")}`;
    for (const line of summaryOf(seen)) print(printable(redact(line)));
    print(`\nWrote ${DEFAULT_FILE}. ${next}, and then run "holdfast run".`);
    return null;
  });
}

/** Rejects if the application has shown nothing that could be described. */
async function watch(options: RunOptions): Promise<Observation> {
  const terminal = terminalOf(false, options);
  const say = (sentence: string): void =>
    printDiagnostic(`holdfast: ${printable(terminal.redact?.(sentence) ?? sentence)}`);
  const tail = new OutputTail();
  const warnings = new Set<string>();
  const reporter: Reporter = {
    onOutput: (text) => tail.push(text),
    onWarning(sentence) {
      if (!warnings.has(sentence)) say(sentence);
      warnings.add(sentence);
    },
  };
  say("Running the application without input or faults");
  const seen = await withProgress(
    "Watching the application",
    observe({ ...options, reporters: [reporter] }, (topic) =>
      say(`Running it again with input in the topic ${topic}`),
    ),
  );
  const { hasConnected, ports, exit } = seen;
  const hasFailed = exit !== undefined && exit.code !== 0;
  const isSilent = !hasConnected && (ports.length === 0 || exit !== undefined);
  if (hasFailed || isSilent) tail.print(terminal);
  if (!isSilent) return seen;
  const problem = hasFailed
    ? `The application ${terminal.redact?.(exit.status)} before it connected to Kafka.`
    : "The application did not connect to Kafka.";
  throw new ClusterError(
    "START_FAILED",
    `${problem} No file was written. It must take the brokers from KAFKA_BOOTSTRAP_SERVERS or {brokers}. For a fixed address, pass --base-port 9092, and for a slow start, --start-timeout.`,
  );
}

/** Returns the files that `docker compose` would read. The name of the override file need not match that of the first. */
export function composeFilesIn(directory: string): string[] | undefined {
  const [file, override = []] = [COMPOSE_FILES, OVERRIDE_FILES].map((names) =>
    names.find((name) => existsSync(join(directory, name))),
  );
  return file === undefined ? undefined : [file, override].flat();
}

/** The file may have appeared while the application ran. */
function create(text: string): void {
  try {
    writeFileSync(DEFAULT_FILE, text, { flag: "wx" });
  } catch (cause) {
    print(text);
    const message = `Cannot create ${DEFAULT_FILE} (${messageOf(cause)}). Its text is above.`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  }
}
