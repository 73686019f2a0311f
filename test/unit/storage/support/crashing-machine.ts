import { basename, dirname } from "node:path";
import { crc32c } from "../../../../src/base/crc32c.ts";
import { type Disk, DiskError, type DiskFile } from "../../../../src/base/disk.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import { PAGE_CACHE_PREFIX } from "../../../../src/storage/disk/page-cache-records.ts";
import type { FileIdentity, SyncFiles } from "../../../../src/storage/disk/sync-files.ts";
import { VolatileDisk } from "../../../../src/storage/disk/volatile-disk.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

export const DIRECTORY = "/data/logs";

/** One process that uses `holdfast.disk.page.cache=file`. */
export interface CachingProcess {
  readonly disk: VolatileDisk;
  /** Number of system calls so far that changed the disk. */
  callCount: number;
  /** The call at which the process is killed. It has no effect, or a partial one if it can. */
  fatalCall: number;
  /** Resolves when the process is killed. Its pending operations never settle. */
  readonly killed: Promise<"killed">;
}

/** Unwinds the synchronous calls of a killed process. All its later calls have no effect. */
class Killed extends Error {}

/** A machine with one log directory, whose process can be killed at any system call. */
export class CrashingMachine {
  /** The real files: what survives a power loss. */
  readonly device = new MemoryDisk();
  /** The page cache files by path. */
  readonly cacheFiles = new Map<string, { bytes: Buffer }>();
  /** The page cache files fail with ENOSPC when their total size would exceed this. */
  capacityBytes = Infinity;
  bootId = "first boot";
  readonly #inodeNumbers = new Map<object, number>();
  #kill: () => void = () => undefined;

  static async create(): Promise<CrashingMachine> {
    const machine = new CrashingMachine();
    await machine.device.mkdir(DIRECTORY);
    machine.device.openNow(`${DIRECTORY}/meta`, { create: true });
    return machine;
  }

  get cacheBytes(): number {
    return [...this.cacheFiles.values()].reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /** Kills the current process, and starts one that has not locked the directory yet. */
  spawn(fatalCall = Infinity, device: Disk = this.device): CachingProcess {
    this.#kill();
    this.device.freeLocks();
    let isDead = false;
    const killed = new Promise<"killed">((resolve) => {
      this.#kill = () => {
        isDead = true;
        resolve("killed");
      };
    });
    const kill = this.#kill;
    const life: Life = {
      isDead: () => isDead,
      survives: (partially) => {
        if (isDead) return false;
        process.callCount += 1;
        if (process.callCount < process.fatalCall) return true;
        partially?.();
        kill();
        return false;
      },
    };
    const disk = new VolatileDisk(
      { disk: this.#mortal(device, life), clock: new ManualClock(), random: new SeededRandom(1) },
      { directories: [DIRECTORY], ageMs: Infinity, capacityBytes: Infinity },
    );
    disk.persist(this.#syncFiles(life));
    const process = { disk, callCount: 0, fatalCall, killed };
    return process;
  }

  /** Kills the current process, and returns the disk of a new one after its reload. */
  async restart(device?: Disk): Promise<VolatileDisk> {
    const { disk } = this.spawn(Infinity, device);
    await disk.lock(DIRECTORY);
    return disk;
  }

  powerOff(): void {
    this.#kill();
    for (const path of this.cacheFiles.keys()) {
      if (basename(path).startsWith(PAGE_CACHE_PREFIX)) this.cacheFiles.delete(path);
    }
  }

  #mortal<T extends Disk | DiskFile>(target: T, life: Life): T {
    const changes = new Set(["open", "rename", "remove", "mkdir", "writev", "truncate"]);
    return new Proxy(target, {
      get: (_target, name: string) => {
        const value: unknown = Reflect.get(target, name);
        if (typeof value !== "function") return value;
        return async (...args: unknown[]) => {
          const partially =
            name === "remove" ? () => this.#removeOneIn(String(args[0])) : undefined;
          const isAlive = changes.has(name) ? life.survives(partially) : !life.isDead();
          const result: unknown = isAlive ? await Reflect.apply(value, target, args) : null;
          if (life.isDead()) return new Promise(() => undefined);
          return name === "open" ? this.#mortal(result as DiskFile, life) : result;
        };
      },
    });
  }

  /** Removing a directory is not atomic. */
  #removeOneIn(directory: string): void {
    const [name] = this.device.namesIn(directory);
    if (name !== undefined) void this.device.remove(`${directory}/${name}`);
  }

  #syncFiles(life: Life): SyncFiles {
    const { cacheFiles } = this;
    const call = (effect: () => unknown, partially?: () => void): void => {
      if (!life.survives(partially)) throw new Killed();
      effect();
    };
    return {
      bootId: () => this.bootId,
      list: (directory) => [
        ...this.device.namesIn(directory),
        ...[...cacheFiles.keys()]
          .filter((path) => dirname(path) === directory)
          .map((path) => basename(path)),
      ],
      identify: (path) => this.#identify(path),
      read: (path) => Buffer.from(cacheFiles.get(path)!.bytes),
      remove: (path) => call(() => cacheFiles.delete(path)),
      rename: (from, to) => call(() => cacheFiles.set(to, cacheFiles.get(from)!).delete(from)),
      create: (path) => {
        const file = { bytes: Buffer.alloc(0) };
        call(() => cacheFiles.set(path, file));
        return {
          write: (buffers, position) => {
            const bytes = Buffer.concat(buffers);
            call(
              () => this.#write(file, bytes, position),
              () => this.#write(file, bytes.subarray(0, bytes.length - 1), position),
            );
          },
          truncate: (length) => call(() => (file.bytes = file.bytes.subarray(0, length))),
          close: () => undefined,
        };
      },
    };
  }

  #identify(path: string): FileIdentity | null {
    const inode = this.device.inodeOf(path);
    if (inode === null) return null;
    const number = this.#inodeNumbers.get(inode) ?? this.#inodeNumbers.size;
    this.#inodeNumbers.set(inode, number);
    const content = this.device.contentOf(path);
    return { id: String(number), version: content && `${content.length} ${crc32c(content)}` };
  }

  #write(file: { bytes: Buffer }, bytes: Buffer, position: number): void {
    const spaceBytes = this.capacityBytes - this.cacheBytes + file.bytes.length - position;
    const written = bytes.subarray(0, Math.max(0, spaceBytes));
    const rest = file.bytes.subarray(position + written.length);
    file.bytes = Buffer.concat([file.bytes.subarray(0, position), written, rest]);
    if (written.length < bytes.length) throw new DiskError("ENOSPC", DIRECTORY, "write");
  }
}

interface Life {
  isDead(): boolean;
  /** Counts a call, and returns whether it takes full effect. `partially` runs if it is fatal. */
  survives(partially?: () => void): boolean;
}
