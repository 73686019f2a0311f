import { existsSync } from "node:fs";
import { mkdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { outputOf, runProgram } from "../../support/programs.ts";
import { until } from "../../support/until.ts";

const IMAGE_SIZE = "512M";

/**
 * A real ext4 file system in an image file. The image receives only what the kernel has sent to the
 * device, so a copy of it is what a power loss would leave. It has no volatile write cache of its own.
 */
export class LoopDisk {
  readonly mountPoint: string;
  readonly #image: string;
  #isMounted = false;

  private constructor(mountPoint: string) {
    this.mountPoint = mountPoint;
    this.#image = `${mountPoint}.img`;
  }

  /** Formats a new image next to `mountPoint`, and mounts it with ext4's default options. */
  static async create(mountPoint: string): Promise<LoopDisk> {
    const disk = new LoopDisk(mountPoint);
    await mkdir(mountPoint);
    // Without "-T default", a file system this small would get 1 KiB blocks.
    await outputOf("mkfs.ext4", ["-q", "-F", "-T", "default", disk.#image, IMAGE_SIZE]);
    await disk.#mount();
    return disk;
  }

  /**
   * Discards the kernel's page cache: copies the image while it is still mounted, and mounts the copy
   * in its place. No process may have a file open.
   */
  async losePower(): Promise<void> {
    const copy = `${this.#image}.copy`;
    // Writeback during the copy could yield a state that the device never had.
    await until(async () => {
      await outputOf("cp", ["--sparse=always", this.#image, copy]);
      return (await runProgram("cmp", ["--silent", this.#image, copy])).exitCode === 0;
    }, `${this.#image} has not changed while it was copied`);
    await this.unmount();
    await rename(copy, this.#image);
    await this.#mount();
  }

  async unmount(): Promise<void> {
    if (this.#isMounted) await outputOf("umount", [this.mountPoint]);
    this.#isMounted = false;
  }

  async #mount(): Promise<void> {
    await outputOf("mount", ["-t", "ext4", "-o", "loop", this.#image, this.mountPoint]);
    this.#isMounted = true;
  }
}

/** Installs mkfs.ext4 if necessary. Returns why this machine cannot have a LoopDisk, or null. */
export async function findLoopDiskProblem(): Promise<string | null> {
  if (process.platform !== "linux" || process.getuid?.() !== 0)
    return "mounting a loop device needs root on Linux";
  if ((await runProgram("sh", ["-c", "command -v mkfs.ext4"])).exitCode !== 0) {
    if (!existsSync("/usr/bin/apt-get")) return "mkfs.ext4 is missing; install e2fsprogs";
    await outputOf("sh", ["-c", "apt-get update -qq && apt-get install -qq -y e2fsprogs"]);
  }
  return await withTemporaryFolder(async (folder) => {
    try {
      await (await LoopDisk.create(join(folder, "probe"))).unmount();
      return null;
    } catch (error) {
      return `cannot mount a loop device, as in an unprivileged container (${String(error).trim()})`;
    }
  });
}
