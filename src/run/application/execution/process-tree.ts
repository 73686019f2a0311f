import { randomBytes } from "node:crypto";
import { SystemClock } from "../../../base/clock.ts";
import { Watchdog } from "../../../kit/targets/watchdog.ts";
import { listProcesses, type ProcessEntry } from "./process-table.ts";

/** The shell that runs a command which was given as a string. */
export const SHELL = ["/bin/sh", "-c"] as const;
/** The max time between two searches for processes, so that one is known before its parent exits. */
const SEARCH_INTERVAL_MS = 2_000;
/** A process that cannot be stopped, such as another user's, could fork forever. */
const MAX_FREEZE_PASS_COUNT = 20;

const clock = new SystemClock();

export interface ProcessTreeOptions {
  /** Without it, a process that leaves both its group and its parent is no longer part of the tree. */
  readonly ownsDaemons: boolean;
  readonly onListingFailed?: ((error: unknown) => void) | undefined;
}

/**
 * A main process and all its descendants, which get signals as the processes of a container do (rule `real-faults`).
 * None of them outlives this process.
 *
 * A descendant may leave the process group, as under GNU timeout, and may lose its parent. So the main process gets
 * a variable with a unique name, by which its descendants are found, as in Jenkins's ProcessTreeKiller. A process
 * that has dropped the variable is found by its group or its parent, and is remembered from then on.
 */
export class ProcessTree {
  /** The variables that the main process must start with. */
  readonly env: Readonly<Record<string, string>>;
  readonly #variable: string | null;
  readonly #onListingFailed: ProcessTreeOptions["onListingFailed"];
  readonly #watchdog: Watchdog;
  /** The pid of the main process, and the id of its group. Null once the system may reuse it. */
  #id: number | null = null;
  #known = new Set<string>();
  #nextSearch: { cancel(): void } | null = null;

  constructor({ ownsDaemons, onListingFailed }: ProcessTreeOptions) {
    this.#onListingFailed = onListingFailed;
    this.#variable = ownsDaemons ? `HOLDFAST_TREE_${randomBytes(8).toString("hex")}` : null;
    this.env = this.#variable === null ? {} : { [this.#variable]: "1" };
    this.#watchdog = new Watchdog(null, this.#variable);
  }

  /** Sets the main process, which must lead a process group. */
  begin(pid: number): void {
    this.#id = pid;
    this.#remember([]);
  }

  /**
   * Returns the processes that have not exited, or null if they cannot be listed. One that was found by its parent
   * follows that parent.
   */
  search(): ProcessEntry[] | null {
    if (this.#id !== null && !send(-this.#id, 0)) this.#id = null;
    let all: ProcessEntry[];
    try {
      all = listProcesses();
    } catch (error) {
      this.#onListingFailed?.(error);
      return null;
    }
    const found = new Set(all.filter((each) => this.#isMember(each)));
    // A Set's iterator also visits the processes that the loop adds.
    for (const { pid } of found)
      for (const each of all) if (each.parentPid === pid) found.add(each);
    this.#remember([...found]);
    return [...found];
  }

  /** Whether all processes have exited. If they cannot be listed, the main process's group decides. */
  hasEnded(): boolean {
    const found = this.search();
    return found === null ? this.#id === null : found.length === 0;
  }

  /**
   * Sends SIGTERM to the main process, as `docker stop` does. A shell of ours would not pass it on, so the commands
   * that it is running get it too.
   */
  terminate(): void {
    const all = this.search() ?? [];
    if (this.#id === null) return;
    const pids = new Set([this.#id]);
    for (const pid of pids) {
      const commandLine = all.find((each) => each.pid === pid)?.commandLine() ?? "";
      if (!commandLine.startsWith(`${SHELL.join(" ")} `)) continue;
      for (const each of all) if (each.parentPid === pid) pids.add(each.pid);
    }
    for (const pid of pids) send(pid, "SIGTERM");
  }

  /** Sends a signal to the main process's group, as a terminal does. */
  signalGroup(signal: NodeJS.Signals): void {
    if (this.#id !== null) send(-this.#id, signal);
  }

  /** Stops all processes, including those that are forked meanwhile, and returns their pids. */
  freeze(): number[] {
    this.signalGroup("SIGSTOP");
    const frozen = new Set<number>();
    for (let pass = 0; pass < MAX_FREEZE_PASS_COUNT; pass++) {
      const running = (this.search() ?? []).filter(({ pid }) => !frozen.has(pid));
      if (running.length === 0) break;
      for (const { pid } of running) {
        send(pid, "SIGSTOP");
        frozen.add(pid);
      }
    }
    return [...frozen];
  }

  unfreeze(): void {
    for (const { pid } of this.search()?.toReversed() ?? []) send(pid, "SIGCONT");
    this.signalGroup("SIGCONT");
  }

  /** Kills all processes. They are frozen first, so that none can react to the end of another. */
  kill(): void {
    // Children go first, because the system continues a stopped group that loses its parent.
    for (const pid of this.freeze().toReversed()) send(pid, "SIGKILL");
    this.signalGroup("SIGKILL");
  }

  /** Forgets the processes. Call it once they have exited. */
  async close(): Promise<void> {
    this.#id = null;
    this.#nextSearch?.cancel();
    await this.#watchdog.close();
  }

  #isMember(entry: ProcessEntry): boolean {
    if (entry.groupId === this.#id) return true;
    // A daemon is known too, if its launcher was still waiting for it at the last search.
    if (this.#variable === null) return false;
    return this.#known.has(entry.identity) || entry.commandLine().includes(` ${this.#variable}=`);
  }

  #remember(processes: readonly ProcessEntry[]): void {
    const ids = [...(this.#id === null ? [] : [-this.#id]), ...processes.map(({ pid }) => pid)];
    this.#known = new Set(processes.map(({ identity }) => identity));
    this.#watchdog.watch(ids);
    this.#nextSearch?.cancel();
    if (ids.length > 0) this.#nextSearch = clock.after(SEARCH_INTERVAL_MS, () => this.search());
  }
}

/** Returns whether the process, or with a negative id the group, has got the signal. Signal 0 only checks that. */
function send(id: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(id, signal);
  } catch {
    return false;
  }
}
