import { type CodeBlock, scriptOf } from "../../support/markdown.ts";
import { userEnvironment } from "../../support/packed-package.ts";
import { runProgram } from "../../support/programs.ts";

/** Runs the blocks of a page in a folder, and returns their output. Rejects if a command does not exit as the page says. */
export async function follow(
  blocks: readonly CodeBlock[],
  folder: string,
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  // The tier runner's variables would redirect the results of the tests that a page runs.
  const inherited = Object.entries(userEnvironment()).filter(([name]) => !/^HOLDFAST_/.test(name));
  const variables = [...inherited, ...Object.entries(env)].map((pair) => pair.join("="));
  const script = `cd "$0" || exit\nexec 2>&1\n${scriptOf(blocks)}`;
  // Bash reads ~/.bashrc if its stdin is a socket, as Node's pipes are, and that file may change the PATH.
  const command = ["-i", ...variables, "bash", "--norc", "-c", script, folder];
  const { exitCode, stdout } = await runProgram("env", command);
  if (exitCode !== 0) throw new Error(`The page's commands exited with ${exitCode}:\n${stdout}`);
  return stdout;
}
