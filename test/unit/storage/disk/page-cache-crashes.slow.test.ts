import { isDeepStrictEqual } from "node:util";
import { expect, test } from "vitest";
import type { Disk } from "../../../../src/base/disk.ts";
import type { VolatileDisk } from "../../../../src/storage/disk/volatile-disk.ts";
import { fc } from "../../../support/fast-check.ts";
import { type CachingProcess, CrashingMachine, DIRECTORY } from "../support/crashing-machine.ts";
import {
  directory,
  type Rules,
  runStep,
  type Step,
  step,
  tree,
  view,
} from "../support/disk-rules.ts";
import { volume } from "../../../support/volume.ts";

/** The steps of the reference model, and those that it must not notice. */
type Operation =
  | Step
  | { readonly kind: "renameDirectory" }
  | { readonly kind: "compact" }
  | { readonly kind: "writeback" };

type Tree = Record<string, unknown>;

const withoutWriteback = fc.oneof(
  { weight: 14, arbitrary: step },
  { weight: 1, arbitrary: fc.constant({ kind: "renameDirectory" } as const) },
  { weight: 1, arbitrary: fc.constant({ kind: "compact" } as const) },
);
const anyOperation = fc.oneof(
  { weight: 12, arbitrary: withoutWriteback },
  { weight: 1, arbitrary: fc.constant({ kind: "writeback" } as const) },
);

function operations(one: fc.Arbitrary<Operation>, maxLength: number): fc.Arbitrary<Operation[]> {
  return fc.array(one, { maxLength, size: "max" });
}

test("a power loss after any number of restarts keeps exactly what was fsynced", async () => {
  const lives = fc.array(operations(withoutWriteback, 15), { minLength: 2, maxLength: 5 });
  await fc.assert(
    fc.property(lives, async (all) => {
      const { machine, rules } = await start();
      let dirtyBytes = 0;
      for (const life of all) {
        const disk = await machine.restart();
        // Fsynced data must not become dirty again: its writeback could be torn by a power loss.
        expect(disk.dirtyBytes).toBe(dirtyBytes);
        expect(await tree(disk, DIRECTORY)).toEqual(view(rules.root, false));
        for (const one of life) await run(disk, rules, one);
        dirtyBytes = disk.dirtyBytes;
      }
      machine.powerOff();
      expect(await tree(await machine.restart(), DIRECTORY)).toEqual(view(rules.root, true));
    }),
    { numRuns: volume(200) },
  );
});

test("a kill at any system call, also of the reload, loses no completed operation", async () => {
  const scenario = fc.tuple(operations(anyOperation, 25), operations(anyOperation, 8));
  await fc.assert(
    fc.property(scenario, async ([before, after]) => {
      for (let fatalCall = 1; ; fatalCall += 1) {
        const { machine, rules } = await start();
        const interrupted = await runUntilKilled(machine.spawn(fatalCall), rules, before);
        if (interrupted === null) return;
        const disk = await restartWithKills(machine);
        const found = await tree(disk, DIRECTORY);
        expect(await outcomesOf(interrupted)).toContainEqual(found);
        // The reloaded state must also work: change it, crash again, and write all of it back.
        const next = rulesOf(found);
        for (const one of after) await run(disk, next, one);
        await (await machine.restart()).flushAll();
        expect(await tree(machine.device, DIRECTORY)).toEqual(view(next.root, false));
        expect([...machine.cacheFiles.keys()]).toEqual([]);
      }
    }),
    { numRuns: volume(15) },
  );
}, 120_000);

test("a kill at any system call and a restart change nothing that a power loss keeps", async () => {
  await fc.assert(
    fc.property(operations(withoutWriteback, 25), async (all) => {
      for (let fatalCall = 1; ; fatalCall += 1) {
        const { machine, rules } = await start();
        const interrupted = await runUntilKilled(machine.spawn(fatalCall), rules, all);
        if (interrupted === null) return;
        const disk = await restartWithKills(machine);
        // An interrupted fsync may have made any part of its data durable, so complete it.
        const { operation } = interrupted;
        const isSync = operation?.kind === "datasync" || operation?.kind === "syncDir";
        if (isSync) await run(disk, rules, operation);
        machine.powerOff();
        expect(await tree(await machine.restart(), DIRECTORY)).toEqual(view(rules.root, true));
      }
    }),
    { numRuns: volume(40) },
  );
}, 120_000);

test("a kill at any system call of concurrent fsyncs, writeback and writes loses nothing", async () => {
  const scenario = fc.tuple(operations(step, 20), operations(withoutWriteback, 6));
  await fc.assert(
    fc.property(scenario, async ([before, during]) => {
      for (let callsLeft = 1; ; callsLeft += 1) {
        const { machine, rules } = await start();
        const process = machine.spawn();
        const { disk, killed } = process;
        await runUntilKilled(process, rules, before);
        process.fatalCall = process.callCount + callsLeft;
        const background = Promise.allSettled([
          run(disk, rules, { kind: "writeback" }),
          ...["/d", "", "/e"].map((path) => disk.syncDir(DIRECTORY + path)),
        ]);
        const interrupted = await runAll(process, rules, during);
        const isKilled = (await Promise.race([killed, background])) === "killed";
        const found = await tree(await machine.restart(), DIRECTORY);
        const completed = { operation: null, before: view(rules.root, false) };
        expect(await outcomesOf(interrupted ?? completed)).toContainEqual(found);
        if (!isKilled) return;
      }
    }),
    { numRuns: volume(40) },
  );
}, 120_000);

async function start(): Promise<{ machine: CrashingMachine; rules: Rules }> {
  return { machine: await CrashingMachine.create(), rules: rulesOf({ meta: "" }) };
}

async function run(disk: VolatileDisk, rules: Rules, one: Operation): Promise<void> {
  if (one.kind === "writeback") await disk.roots[0]!.maybeWriteBack(() => true);
  else if (one.kind === "compact") disk.roots[0]!.compactPageCacheFile();
  else await runVisible(disk, rules, one);
}

async function runVisible(disk: Disk, rules: Rules, one: Operation): Promise<void> {
  if (one.kind === "writeback" || one.kind === "compact") return;
  if (one.kind !== "renameDirectory") return runStep(disk, rules, one);
  const { entries } = rules.root;
  const moved = entries.get("d");
  if (moved === undefined || entries.has("e")) return;
  await disk.rename(`${DIRECTORY}/d`, `${DIRECTORY}/e`);
  entries.set("e", moved).delete("d");
}

/** The operation that a kill interrupted, and the tree before it. */
interface Interruption {
  readonly operation: Operation | null;
  readonly before: Tree;
}

/** Locks the directory and runs the operations. Returns null if the process survives. */
async function runUntilKilled(
  process: CachingProcess,
  rules: Rules,
  all: readonly Operation[],
): Promise<Interruption | null> {
  const isKilled = await isKilledIn(process, process.disk.lock(DIRECTORY));
  if (isKilled) return { operation: null, before: view(rules.root, false) };
  return await runAll(process, rules, all);
}

async function runAll(
  process: CachingProcess,
  rules: Rules,
  all: readonly Operation[],
): Promise<Interruption | null> {
  for (const operation of all) {
    const before = view(rules.root, false);
    if (await isKilledIn(process, run(process.disk, rules, operation)))
      return { operation, before };
  }
  return null;
}

async function isKilledIn({ killed }: CachingProcess, work: Promise<unknown>): Promise<boolean> {
  return (await Promise.race([killed, work])) === "killed";
}

/**
 * Restarts the machine's process. It is killed at its first system call, then at its second, and so
 * on, until it has reloaded the page cache and replaced the old file.
 */
async function restartWithKills(machine: CrashingMachine): Promise<VolatileDisk> {
  for (let fatalCall = 1; ; fatalCall += 1) {
    const process = machine.spawn(fatalCall);
    const { disk } = process;
    const reload = disk.lock(DIRECTORY).then(() => disk.roots[0]!.compactPageCacheFile());
    if (!(await isKilledIn(process, reload))) return await machine.restart();
  }
}

/**
 * Returns the trees that are valid after the kill. A step of the model is up to three
 * operations: creating its directory, creating its file, and the change itself.
 */
async function outcomesOf({ operation: one, before }: Interruption): Promise<Tree[]> {
  if (one === null) return [before];
  const parts: Operation[] = [];
  if ("directory" in one && one.kind !== "removeDirectory") {
    parts.push({ kind: "syncDir", directory: one.directory });
  }
  if (one.kind === "write") parts.push({ ...one, position: 0, text: "" });
  const outcomes = [before];
  const rules = rulesOf(before);
  const disk = await diskWith(before);
  for (const part of [...parts, one]) {
    await runVisible(disk, rules, part);
    const after = view(rules.root, false);
    if (!isDeepStrictEqual(after, outcomes.at(-1))) outcomes.push(after);
  }
  return outcomes;
}

/** Returns a model in which the whole tree is durable. */
function rulesOf(contents: Tree): Rules {
  const root = directory();
  for (const [name, child] of Object.entries(contents)) {
    const node =
      typeof child === "string"
        ? { kind: "file" as const, bytes: child, synced: child }
        : rulesOf(child as Tree).root;
    root.entries.set(name, node);
    root.synced.set(name, node);
  }
  return { root };
}

/** Returns a disk with the names of the tree, on which the model can run a step. */
async function diskWith(contents: Tree): Promise<Disk> {
  const { device } = await CrashingMachine.create();
  const add = async (path: string, child: unknown): Promise<void> => {
    if (typeof child === "string") return void device.openNow(path, { create: true });
    await device.mkdir(path);
    for (const [name, each] of Object.entries(child as Tree)) await add(`${path}/${name}`, each);
  };
  await add(DIRECTORY, contents);
  return device;
}
