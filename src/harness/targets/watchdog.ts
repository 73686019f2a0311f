import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Writable } from "node:stream";
import { ignore } from "../../base/ignore.ts";

// Each input line replaces the list of pids. A node that is dying may still create a file, so the
// removal is tried twice.
const SCRIPT = `
trap "" INT TERM HUP
pids=
while read -r line; do pids=$line; done
kill -9 $pids
[ -z "$1" ] || rm -rf "$1" || { sleep 1; rm -rf "$1"; }
`;

/**
 * A shell that cleans up if this process dies without doing so, as after SIGKILL. It waits for its
 * input to close, then kills the nodes and removes the temporary directory. A running node would exit
 * by itself when its IPC channel closes, but a paused one cannot.
 */
export class Watchdog {
  readonly #shell: ChildProcessByStdio<Writable, null, null>;
  readonly #exited: Promise<void>;

  constructor(temporaryDirectory: string | null) {
    this.#shell = spawn("/bin/sh", ["-c", SCRIPT, "holdfast-watchdog", temporaryDirectory ?? ""], {
      stdio: ["pipe", "ignore", "ignore"],
      detached: true,
    });
    // A container image may have no shell. There, the nodes end with the container.
    this.#shell.on("error", ignore);
    this.#shell.stdin.on("error", ignore);
    this.#exited = new Promise((resolve) => this.#shell.once("close", () => resolve()));
  }

  /** Replaces the processes to kill. A negative id names a process group. */
  watch(pids: readonly number[]): void {
    this.#shell.stdin.write(`${pids.join(" ")}\n`);
  }

  /** Ends the shell without any cleanup. */
  async close(): Promise<void> {
    this.#shell.kill("SIGKILL");
    await this.#exited;
  }
}
