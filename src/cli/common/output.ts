import { printableLines } from "../../audit/report/text/printable.ts";

/** Work that finishes within this time shows no progress. */
const QUIET_MS = 1_000;
/** The interval between progress lines when stderr is a file or a pipe. */
const LOGGED_PROGRESS_INTERVAL_MS = 10_000;

/**
 * The progress line. Only a terminal has one, and a script would wait for the library's Unicode tables in each command.
 * To hide the cursor, the library would install signal handlers beside those of the commands.
 */
const progress = process.stderr.isTTY
  ? (await import("log-update")).createLogUpdate(process.stderr, { showCursor: true })
  : null;

/** A command's result in both output formats. */
export interface Result {
  readonly json: unknown;
  readonly text: string;
}

/** Prints a result on stdout: its text, or its JSON on one line. Neither can control the terminal. */
export function printResult({ json, text }: Result, isJson: boolean): void {
  printReport({ json, text: printableLines(text) }, isJson);
}

/** Like `printResult`, for a text that is already printable apart from its own colors. */
export function printReport({ json, text }: Result, isJson: boolean): void {
  if (isJson) print(printableLines(JSON.stringify(json)));
  else if (text !== "") print(text);
}

/** Prints a line on stdout. */
export function print(text: string): void {
  progress?.clear();
  process.stdout.write(`${text}\n`);
}

/** Prints a line on stderr. */
export function printDiagnostic(text: string): void {
  progress?.clear();
  process.stderr.write(`${text}\n`);
}

/** Returns the width of the terminal on stderr, or null for a file, a pipe, or a terminal that cannot redraw a line. */
export function liveColumns(): number | null {
  const { isTTY, columns } = process.stderr;
  // A terminal without a size has 0 columns.
  return isTTY && columns > 0 && process.env["TERM"] !== "dumb" ? columns : null;
}

/** Shows text that the next output replaces, or removes it for "". Does nothing unless stderr is a terminal. */
export function showProgress(text: string): void {
  if (text === "") progress?.clear();
  else if (liveColumns() !== null) progress?.(text);
}

/** Waits for the work, and meanwhile shows on stderr what it is and how long it has taken. */
export async function withProgress<T>(
  activity: string | (() => string),
  work: Promise<T>,
): Promise<T> {
  const end = showActivity(activity);
  try {
    return await work;
  } finally {
    end();
  }
}

/** Shows on stderr what is happening and how long it has taken, until the returned function is called. */
export function showActivity(activity: string | (() => string)): () => void {
  const startMs = performance.now();
  const isLive = liveColumns() !== null;
  const timer = setInterval(
    () => {
      const name = typeof activity === "string" ? activity : activity();
      const text = `${name} (${Math.round((performance.now() - startMs) / 1000)} s)`;
      if (isLive) showProgress(text);
      else printDiagnostic(text);
    },
    isLive ? QUIET_MS : LOGGED_PROGRESS_INTERVAL_MS,
  );
  return () => {
    clearInterval(timer);
    progress?.clear();
  };
}

/** Ends the process if it is still alive a moment from now, but not before stdout has been written. */
export function exitAfterOutput(): void {
  setTimeout(() => process.stdout.write("", () => process.exit()), QUIET_MS).unref();
}

/**
 * Discards output once a reader such as `head` has closed the pipe, which must not stop a cluster or
 * print a stack trace. Call it once per process.
 */
export function ignoreClosedOutput(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EPIPE" && error.code !== "EIO") throw error;
    });
  }
}

/** Whether stdout is a terminal that shows colors. Node takes NO_COLOR and TERM into account. */
export function hasColor(): boolean {
  return process.stdout.isTTY && process.stdout.hasColors();
}
