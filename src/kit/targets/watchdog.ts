import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Writable } from "node:stream";
import { ignore } from "../../base/ignore.ts";

// Each input line replaces the list of pids. A process that is dying may still fork or create a file, so the search
// and the removal are repeated. The brackets keep the search from finding itself.
const SCRIPT = `
trap "" INT TERM HUP
pids=
while read -r line; do pids=$line; done
kill -9 $pids
[ -z "$2" ] || for pass in 1 2 3; do
  if [ -e /proc/self/environ ]; then pids=$(grep -l "$2[=]" /proc/[0-9]*/environ | cut -d/ -f3)
  else pids=$(ps axeww -o pid= -o command= | awk "/$2[=]/"' { print $1 }'); fi
  for pid in $pids; do kill -9 "-$pid" "$pid"; done
done
[ -z "$1" ] || rm -rf "$1" || { sleep 1; rm -rf "$1"; }
`;

/**
 * A shell that cleans up if this process dies without doing so, as after SIGKILL. It waits for its
 * input to close, then kills the watched processes and removes the temporary directory. A running node would exit
 * by itself when its IPC channel closes, but a paused one cannot.
 */
export class Watchdog {
  readonly #shell: ChildProcessByStdio<Writable, null, null>;
  readonly #exited: Promise<void>;

  /** It also kills each process whose environment has a variable of the name `variable`. */
  constructor(temporaryDirectory: string | null, variable: string | null = null) {
    const args = ["holdfast-watchdog", temporaryDirectory ?? "", variable ?? ""];
    this.#shell = spawn("/bin/sh", ["-c", SCRIPT, ...args], {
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
