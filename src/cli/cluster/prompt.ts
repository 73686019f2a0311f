import { createInterface, type Interface } from "node:readline";
import { Command } from "commander";
import type { Connection } from "../../kit/control/client/connection.ts";
import { printDiagnostic } from "../common/output.ts";
import { runCommandLine } from "../common/run.ts";
import { addOperationCommands } from "./operations.ts";
import { NODES_HELP } from "./selectors.ts";

/**
 * The prompt of `cluster up`. It runs the commands on stdin, each after the previous one has
 * finished. The end of stdin ends only the prompt, so the cluster also runs in a container or
 * under a service manager.
 */
export class Prompt {
  readonly #cluster: Connection;
  readonly #isJson: boolean;
  readonly #isInteractive: boolean;
  #lines: Interface | null = null;
  #isReading = false;
  #isClosed = false;
  #command: Promise<void> | null = null;

  constructor(cluster: Connection, isJson: boolean) {
    this.#cluster = cluster;
    this.#isJson = isJson;
    this.#isInteractive = process.stdin.isTTY && process.stdout.isTTY && !isJson;
  }

  /** Whether a command is in progress. */
  get isBusy(): boolean {
    return this.#command !== null;
  }

  /** Runs commands until stdin ends or the prompt is closed. */
  async run(onInterrupt: () => void): Promise<void> {
    const lines = createInterface({
      input: process.stdin,
      output: this.#isInteractive ? process.stdout : undefined,
      prompt: "holdfast> ",
      completer: (line: string) => [this.#completionsOf(line), line],
    });
    this.#lines = lines;
    this.#isReading = true;
    // While readline owns the terminal, Ctrl-C arrives as this event and not as a signal.
    lines.on("SIGINT", onInterrupt).on("close", () => (this.#isReading = false));
    this.#show();
    for await (const line of lines) {
      this.#command = this.#runLine(line);
      await this.#command;
      this.#command = null;
      if (this.#isClosed) return;
      this.#show();
    }
    if (this.#isInteractive && !this.#isClosed) {
      printDiagnostic("\nThe cluster is still running. Press Ctrl-C to stop it.");
    }
  }

  /** Calls `print` without garbling the line that the user is typing. */
  interject(print: () => void): void {
    if (this.#isShown()) process.stdout.write("\r\u001B[2K");
    print();
    this.#show();
  }

  /** Stops reading commands, and resolves when the one in progress has finished. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.interject(() => this.#lines?.close());
    // An open pipe would keep the process alive.
    process.stdin.destroy();
    await this.#command;
  }

  async #runLine(line: string): Promise<void> {
    const words = wordsOf(line);
    if (words.length === 0) return;
    await runCommandLine(this.#program(), this.#isJson ? [...words, "--json"] : words);
    // A failed line of a script decides the exit code. A typo at the terminal does not.
    if (this.#isInteractive) process.exitCode = undefined;
  }

  /** Builds the commands. Commander keeps the options that it has parsed, so each line needs new ones. */
  #program(): Command {
    const program = new Command("holdfast>")
      .option("--json", "Print the result as JSON")
      .addHelpText("after", NODES_HELP);
    addOperationCommands(program, () => Promise.resolve(this.#cluster));
    program.commands.find((command) => command.name() === "close")?.aliases(["quit", "exit"]);
    return program;
  }

  #completionsOf(line: string): string[] {
    const names = this.#program().commands.map((command) => `${command.name()} `);
    return names.filter((name) => name.startsWith(line));
  }

  #isShown(): boolean {
    return this.#isInteractive && this.#isReading && !this.isBusy;
  }

  #show(): void {
    if (this.#isShown()) this.#lines?.prompt(true);
  }
}

/** Splits a line into words. As in a shell, quotes keep spaces and `#` starts a comment. */
export function wordsOf(line: string): string[] {
  const words: string[] = [];
  for (const [word] of line.matchAll(/(?:"[^"]*"|'[^']*'|\S)+/g)) {
    if (word.startsWith("#")) break;
    words.push(word.replaceAll(/(["'])(.*?)\1/g, "$2"));
  }
  return words;
}
