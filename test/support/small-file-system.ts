import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { statfsSync, writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { text } from "node:stream/consumers";

const PRIVATE_MOUNTS = ["--user", "--map-root-user", "--mount"];

/** Returns why this machine cannot mount a SmallFileSystem, or null if it can. */
export function whyNoSmallFileSystem(): string | null {
  const command = [...PRIVATE_MOUNTS, "mount", "-t", "tmpfs", "none", "/tmp"];
  const { status, stderr, error } = spawnSync("unshare", command, { encoding: "utf8" });
  if (status === 0) return null;
  return `cannot mount a tmpfs in a private namespace: ${error?.message ?? stderr.trim()}`;
}

/**
 * A tmpfs in the mount namespace of a helper process, which needs no privileges. Other processes reach
 * it through the helper's working directory in /proc. It disappears when the test process exits.
 */
export class SmallFileSystem {
  readonly path: string;
  readonly unmount: () => void;
  #fillerCount = 0;

  private constructor(path: string, unmount: () => void) {
    this.path = path;
    this.unmount = unmount;
  }

  static async mount(mountPoint: string, sizeBytes: number): Promise<SmallFileSystem> {
    await mkdir(mountPoint, { recursive: true });
    const script = `mount -t tmpfs -o size=${sizeBytes} none "$0" && cd "$0" && echo && exec cat`;
    const helper = spawn("unshare", [...PRIVATE_MOUNTS, "sh", "-c", script, mountPoint]);
    await once(helper.stdout, "readable");
    if (helper.stdout.read() === null) throw new Error(await text(helper.stderr));
    return new SmallFileSystem(`/proc/${helper.pid}/cwd`, () => helper.stdin.end());
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.path);
    return bavail * bsize;
  }

  /** Writes a file until the file system has no byte left, as another program might. */
  fillUp(): void {
    this.#fillerCount += 1;
    try {
      writeFileSync(`${this.path}/filler.${this.#fillerCount}`, Buffer.alloc(this.freeBytes + 1));
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "ENOSPC")) throw error;
    }
  }
}
