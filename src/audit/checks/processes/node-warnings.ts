// Node prints process warnings that say nothing about the application, such as kafkajs's TimeoutNegativeWarning.

/** The first line of a warning. An unhandled rejection has the same form, but is the application's own error. */
const HEADER = /^\(node:\d+\) (?:\[[^\]\n]+\] )?(?!UnhandledPromiseRejection)\w*Warning: [^\n]*/;
/** Node ends the first warning of a process with this hint, so any lines up to it belong to the warning. */
const UP_TO_HINT = /(?:\n(?!\(node:)[^\n]*){0,20}?\n\(Use `\S+ --trace-[^\n]*/;
/** Nothing marks the end of a later warning, so only known lines belong to it. Any other may be the application's error. */
const KNOWN_LINES = /(?:\n(?:Timeout duration was set to | {4}at )[^\n]*)*/;
const WARNING = new RegExp(`${HEADER.source}(?:${UP_TO_HINT.source}|${KNOWN_LINES.source})`, "gm");

/** Replaces each warning of Node, with its following lines, by an empty line. */
export function withoutNodeWarnings(output: string): string {
  return output.replaceAll(WARNING, "");
}

/** Returns the streams of a command as a message quotes them: with Node's warnings only if there is nothing else. */
export function quotableOutputOf(stdout: string, stderr = ""): { stdout: string; stderr: string } {
  const own = { stdout: withoutNodeWarnings(stdout), stderr: withoutNodeWarnings(stderr) };
  return (own.stdout + own.stderr).trim() === "" ? { stdout, stderr } : own;
}
