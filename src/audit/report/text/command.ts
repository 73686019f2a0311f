/**
 * Returns the words that start Holdfast in the user's shell, for the command lines that the user is to copy. The
 * archive's launcher sets HOLDFAST_COMMAND to its own path if `holdfast` is not on the PATH. If npx or an npm script
 * has started the command, it is only on npm's PATH.
 */
export function holdfastCommand(env = process.env): string {
  const { HOLDFAST_COMMAND: command = "", npm_lifecycle_script: script = "" } = env;
  if (command !== "") return shellQuoted(command);
  return /^["']?holdfast\b/.test(script) ? "npx holdfast-kafka" : "holdfast";
}

/** Quotes a word for a POSIX shell, if necessary. */
export function shellQuoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

/** Returns the shell command line that repeats a saved run. */
export function replayCommandOf(directory: string): string {
  return `${holdfastCommand()} replay ${shellQuoted(directory)}`;
}
