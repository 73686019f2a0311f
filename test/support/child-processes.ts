import type { ChildProcess } from "node:child_process";
import { once } from "node:events";

/** The running child processes, each with the folder that it was registered for. */
const running = new Map<ChildProcess, string>();

// Leave no child process behind, even if a test is aborted.
process.on("exit", () => {
  for (const child of running.keys()) child.kill("SIGKILL");
});

/** Registers a child process to be killed when `folder` is cleaned up or the test process exits. */
export function registerProcess(child: ChildProcess, folder: string): void {
  running.set(child, folder);
  child.once("exit", () => running.delete(child));
}

/**
 * Kills the processes registered for `folder` or its subfolders, and resolves when they have
 * exited.
 */
export async function killProcessesIn(folder: string): Promise<void> {
  const left = [...running].filter(([, own]) => own === folder || own.startsWith(`${folder}/`));
  await Promise.all(
    left.map(async ([child]) => {
      const exited = once(child, "exit");
      child.kill("SIGKILL");
      await exited;
    }),
  );
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
