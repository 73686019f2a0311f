import { fc } from "../../../support/fast-check.ts";
import { expect, test } from "vitest";
import type { Disk, DiskFile } from "../../../../src/base/disk.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import {
  PAGE_CACHE_FILE,
  pageCacheImage,
  restorePageCache,
} from "../../../../src/storage/disk/page-cache-image.ts";
import { VolatileDisk } from "../../../../src/storage/disk/volatile-disk.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import {
  directory,
  type Rules,
  runStep,
  step,
  textOf,
  tree,
  view,
  write,
} from "../support/disk-rules.ts";

const DIRECTORY = "/data/logs";

/**
 * Wraps the disk for a process that dies at call number `lastCall`. That call and all later ones
 * have no effect.
 */
function dyingDisk(disk: Disk, lastCall = Infinity) {
  let callCount = 0;
  const life = { isDead: false };
  const isDead = (): boolean => life.isDead;
  const alive = <T>(target: T): T =>
    new Proxy(target as object, {
      get: (_target, name) => {
        const value: unknown = Reflect.get(target as object, name);
        if (typeof value !== "function") return value;
        return async (...args: unknown[]) => {
          callCount += 1;
          if (callCount >= lastCall) life.isDead = true;
          if (isDead()) return new Promise(() => undefined);
          const result: unknown = await Reflect.apply(value, target, args);
          // The call took effect, but the process died before seeing the result.
          if (isDead()) return new Promise(() => undefined);
          return name === "open" ? alive(result as DiskFile) : result;
        };
      },
    }) as T;
  return { disk: alive(disk), life };
}

function cacheOver(disk: Disk): VolatileDisk {
  return new VolatileDisk(
    { disk, clock: new ManualClock(), random: new SeededRandom(1) },
    { directories: [DIRECTORY], ageMs: Infinity, capacityBytes: Infinity },
  );
}

/** Saves the page cache image, as a killed process does just before it dies. */
async function saveImage(cache: VolatileDisk, inner: Disk): Promise<void> {
  const image = cache.roots.flatMap((root) => pageCacheImage(root));
  if (image.length === 0) return;
  const file = await inner.open(`${DIRECTORY}/${PAGE_CACHE_FILE}`, { create: true });
  await file.writev(image, 0);
  await file.close();
}

test("restores all writes of a killed process, fsynced or not (write-before-ack)", async () => {
  const inner = new MemoryDisk();
  await inner.mkdir(DIRECTORY);
  const cache = cacheOver(inner);
  const file = await cache.open(`${DIRECTORY}/a`, { create: true });
  await write(file, "synced ");
  await file.datasync();
  await cache.syncDir(DIRECTORY);
  await write(file, "and not", 7);
  await saveImage(cache, inner);
  expect(await textOf(inner, `${DIRECTORY}/a`)).toBe("synced ");
  expect(await restorePageCache(inner, DIRECTORY)).toBe(true);
  expect(await tree(inner, DIRECTORY)).toEqual({ a: "synced and not" });
  expect(await restorePageCache(inner, DIRECTORY)).toBe(false);
});

test("does not start while the killed process may still be saving its page cache", async () => {
  const inner = new MemoryDisk();
  await inner.mkdir(DIRECTORY);
  const lock = await inner.lock(DIRECTORY);
  await expect(restorePageCache(inner, DIRECTORY)).rejects.toThrow("in use by another");
  await lock.release();
  expect(await restorePageCache(inner, DIRECTORY)).toBe(false);
});

test.each(["", "\0\0\n", '{"steps":'])(
  "reports a corrupt image (%j) together with the remedy",
  async (text) => {
    const inner = new MemoryDisk();
    await inner.mkdir(DIRECTORY);
    await write(await inner.open(`${DIRECTORY}/${PAGE_CACHE_FILE}`, { create: true }), text);
    await expect(restorePageCache(inner, DIRECTORY)).rejects.toThrow(
      `or remove ${DIRECTORY}/${PAGE_CACHE_FILE}*`,
    );
  },
);

test("restores everything after any operations, even if the restore is killed repeatedly", async () => {
  const moment = fc.record({
    steps: fc.array(step, { maxLength: 40 }),
    /** Directories whose fsync is still in flight when the process dies. */
    inFlight: fc.array(fc.constantFrom("", "/d", "/e"), { maxLength: 3 }),
    ticks: fc.nat(30),
    restoreKills: fc.array(fc.integer({ min: 1, max: 40 }), { maxLength: 3 }),
  });
  await fc.assert(
    fc.asyncProperty(moment, async ({ steps, inFlight, ticks, restoreKills }) => {
      const inner = new MemoryDisk();
      await inner.mkdir(DIRECTORY);
      const { disk, life } = dyingDisk(inner);
      const cache = cacheOver(disk);
      const rules: Rules = { root: directory() };
      for (const one of steps) await runStep(cache, rules, one);
      // The results of these no longer matter once the process has died.
      const syncs = [
        ...inFlight.map((path) => cache.syncDir(DIRECTORY + path)),
        ...cache.roots.map((root) => root.maybeWriteBack(() => ticks % 2 === 0)),
      ];
      for (const sync of syncs) sync.catch(() => undefined);
      for (let tick = 0; tick < ticks; tick += 1) await Promise.resolve();
      life.isDead = true;
      await saveImage(cache, inner);
      for (const lastCall of restoreKills) {
        const next = dyingDisk(unlocked(inner), lastCall);
        void restorePageCache(next.disk, DIRECTORY);
        await new Promise(setImmediate);
        next.life.isDead = true;
      }
      await restorePageCache(unlocked(inner), DIRECTORY);
      expect(await tree(cacheOver(inner), DIRECTORY)).toEqual(view(rules.root, false));
    }),
    { numRuns: 600 },
  );
});

/** Wraps the disk so that locking always succeeds, as it does after the lock's owner has died. */
function unlocked(disk: Disk): Disk {
  const lock = () => Promise.resolve({ release: () => Promise.resolve() });
  return new Proxy(disk, {
    get: (_target, name) => {
      const value: unknown = name === "lock" ? lock : Reflect.get(disk, name);
      return typeof value === "function" ? (value.bind(disk) as unknown) : value;
    },
  });
}
