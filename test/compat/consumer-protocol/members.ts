import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { spawnKafkaTool } from "../../support/java.ts";
import { spawnClient } from "../../support/programs.ts";
import { PEERS_FOLDER, spawnPython } from "../../support/python.ts";

const FOLDER = "test/compat/consumer-protocol";

const PROGRAMS = {
  java: (...args) => spawnKafkaTool(`${FOLDER}/Member.java`, args),
  librdkafka: (...args) => spawnPython(`${FOLDER}/member.py`, ...args),
  "franz-go": (bootstrap, ...args) =>
    spawnClient(join(PEERS_FOLDER, "compat-franz-go"), [bootstrap, "member", ...args]),
} satisfies Record<
  string,
  (bootstrap: string, ...args: string[]) => ChildProcessWithoutNullStreams
>;

export type Library = keyof typeof PROGRAMS;

/** "consumer" for KIP-848, or else the assignor of a classic member. */
export type Protocol = "consumer" | "range" | "cooperative-sticky";

export interface MemberOptions {
  readonly bootstrap: string;
  /** The group id, which is also the topic to consume. */
  readonly group: string;
  readonly protocol: Protocol;
  /** The topic to which the member copies records in transactions. If null, it auto-commits. */
  readonly output: string | null;
}

/**
 * A group member in a process of its own. The program prints the value of each record that it has
 * processed, and leaves the group when it reads a line.
 */
export class Member {
  readonly library: Library;
  readonly protocol: Protocol;
  readonly values: string[] = [];
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  #stderr = "";

  constructor(library: Library, { bootstrap, group, protocol, output }: MemberOptions) {
    this.library = library;
    this.protocol = protocol;
    this.#child = PROGRAMS[library](
      bootstrap,
      group,
      protocol,
      ...(output === null ? [] : [output]),
    );
    this.#closed = once(this.#child, "close");
    this.#child.stderr.on("data", (text: string) => (this.#stderr += text));
    createInterface({ input: this.#child.stdout }).on("line", (line) => this.values.push(line));
  }

  throwIfFailed(): void {
    const status = this.#child.exitCode ?? this.#child.signalCode ?? 0;
    if (status !== 0)
      throw new Error(`The ${this.library} member exited with ${status}:\n${this.#stderr}`);
  }

  async leave(): Promise<void> {
    this.#child.stdin.write("\n");
    await this.#closed;
    this.throwIfFailed();
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }
}
