import { shellQuoted } from "./text.ts";

/**
 * Returns the word that starts Holdfast in the user's shell, for the command lines that the user is to copy. The
 * archive's launcher sets HOLDFAST_COMMAND to its own path if `holdfast` is not on the PATH. It is never
 * `npx holdfast`, which would download an unrelated package wherever Holdfast is not installed.
 */
export function holdfastCommand(): string {
  const { HOLDFAST_COMMAND: command = "" } = process.env;
  return command === "" ? "holdfast" : shellQuoted(command);
}
