import { mkdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { outputOf, runProgram } from "../../support/programs.ts";
import { until } from "../../support/until.ts";

const IMAGE_SIZE = "512M";
const THIN_MIB = 96;

/**
 * A real ext4 file system in an image file. The image receives only what the kernel has sent to the
 * device, so a copy of it is what a power loss would leave. It has no volatile write cache of its own.
 */
export class LoopDisk {
  readonly mountPoint: string;
  readonly #image: string;
  /** The mount point of the tmpfs that holds the image of a thin disk, otherwise null. */
  readonly #pool: string | null;
  #isMounted = false;

  private constructor(mountPoint: string, pool: string | null) {
    this.mountPoint = mountPoint;
    this.#pool = pool;
    this.#image = pool === null ? `${mountPoint}.img` : join(pool, "image");
  }

  /** Formats a new image next to `mountPoint`, and mounts it with ext4's default options. */
  static async create(mountPoint: string): Promise<LoopDisk> {
    const disk = new LoopDisk(mountPoint, null);
    await disk.#format(IMAGE_SIZE);
    return disk;
  }

  /** Creates a thinly provisioned disk, whose device can run out of space while ext4 still has some. */
  static async createThin(mountPoint: string): Promise<LoopDisk> {
    const pool = `${mountPoint}.pool`;
    await mkdir(pool);
    // The pool has space for the copy that `losePower` makes.
    await outputOf("mount", ["-t", "tmpfs", "-o", `size=${2 * THIN_MIB + 1}m`, "none", pool]);
    const disk = new LoopDisk(mountPoint, pool);
    try {
      await disk.#format(`${THIN_MIB}M`, "-E", "lazy_itable_init=0,lazy_journal_init=0");
    } catch (error) {
      await disk.close();
      throw error;
    }
    return disk;
  }

  /**
   * Makes a thin disk fail all writes to blocks that are now free. The file system's own metadata
   * stays writable, so that ext4 does not become read-only.
   */
  async rejectNewBlocks(): Promise<void> {
    await outputOf("sync", ["--file-system", this.mountPoint]);
    await outputOf("fallocate", ["--length", `${THIN_MIB}M`, this.#image]);
    await outputOf("fstrim", [this.mountPoint]);
    // It ends with ENOSPC.
    await runProgram("dd", ["if=/dev/zero", `of=${this.#fillerPath()}`, "bs=64k"]);
  }

  async acceptNewBlocks(): Promise<void> {
    await rm(this.#fillerPath());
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
    await this.#unmount();
    await rename(copy, this.#image);
    await this.#mount();
  }

  async close(): Promise<void> {
    await this.#unmount();
    // The kernel may detach the loop device a moment after the unmount.
    if (this.#pool !== null) await outputOf("umount", ["--lazy", this.#pool]);
  }

  #fillerPath(): string {
    return join(must(this.#pool, "the disk must be thin"), "filler");
  }

  async #format(size: string, ...options: readonly string[]): Promise<void> {
    await mkdir(this.mountPoint);
    // Without "-T default", a file system this small would get 1 KiB blocks.
    await outputOf("mkfs.ext4", ["-q", "-F", "-T", "default", ...options, this.#image, size]);
    await this.#mount();
  }

  async #unmount(): Promise<void> {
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
    const apt = await runProgram("bash", ["test/support/apt.sh", "install", "e2fsprogs"]);
    if (apt.exitCode !== 0) return apt.stderr.trim();
  }
  return await withTemporaryFolder(async (folder) => {
    try {
      await (await LoopDisk.create(join(folder, "probe"))).close();
      return null;
    } catch (error) {
      return `cannot mount a loop device, as in an unprivileged container (${String(error).trim()})`;
    }
  });
}
