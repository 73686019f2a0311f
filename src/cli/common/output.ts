/** Work that finishes within this time shows no progress. */
const QUIET_MS = 1_000;
/** The interval between progress lines when stderr is a file or a pipe. */
const LOGGED_PROGRESS_INTERVAL_MS = 10_000;
const CLEAR_LINE = "\r\u001B[2K";

let isProgressShown = false;

/** A command's result in both output formats. */
export interface Result {
  readonly json: unknown;
  readonly text: string;
}

/** Prints a result on stdout: its text, or its JSON on one line. */
export function printResult({ json, text }: Result, isJson: boolean): void {
  if (isJson) print(JSON.stringify(json));
  else if (text !== "") print(text);
}

/** Prints a line on stdout. */
export function print(text: string): void {
  clearProgress();
  process.stdout.write(`${text}\n`);
}

/** Prints a line on stderr. */
export function printDiagnostic(text: string): void {
  clearProgress();
  process.stderr.write(`${text}\n`);
}

/** Shows a line that the next output replaces, or removes it for "". Does nothing unless stderr is a terminal. */
export function showProgress(text: string): void {
  if (!process.stderr.isTTY) return;
  if (text === "") {
    clearProgress();
    return;
  }
  // A line that wraps could not be cleared. A terminal without a size has 0 columns.
  const { columns } = process.stderr;
  process.stderr.write(`${CLEAR_LINE}${columns > 0 ? text.slice(0, columns - 1) : text}`);
  isProgressShown = true;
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
  const { isTTY } = process.stderr;
  const timer = setInterval(
    () => {
      const name = typeof activity === "string" ? activity : activity();
      const text = `${name} (${Math.round((performance.now() - startMs) / 1000)} s)`;
      if (isTTY) showProgress(text);
      else printDiagnostic(text);
    },
    isTTY ? QUIET_MS : LOGGED_PROGRESS_INTERVAL_MS,
  );
  return () => {
    clearInterval(timer);
    clearProgress();
  };
}

/** Ends the process if it is still alive a moment from now, but not before stdout has been written. */
export function exitAfterOutput(): void {
  setTimeout(() => process.stdout.write("", () => process.exit()), QUIET_MS).unref();
}

/** Aligns the cells in columns below their headings. Returns "" if there are no rows. */
export function table(
  headings: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  if (rows.length === 0) return "";
  const cells = [headings, ...rows.map((row) => row.map(String))];
  const widths = headings.map((_, column) =>
    cells.reduce((max, row) => Math.max(max, row[column]?.length ?? 0), 0),
  );
  const lines = cells.map((row) => row.map((cell, column) => cell.padEnd(widths[column] ?? 0)));
  return lines.map((line) => line.join("  ").trimEnd()).join("\n");
}

/** Joins the sections that are not empty, with a blank line between them. */
export function sections(...texts: readonly string[]): string {
  return texts.filter((text) => text !== "").join("\n\n");
}

function clearProgress(): void {
  if (isProgressShown) process.stderr.write(CLEAR_LINE);
  isProgressShown = false;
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
