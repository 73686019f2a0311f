import { beforeAll, describe, expect, test } from "vitest";
import type { Disk } from "../../../src/base/disk.ts";
import type { Ports } from "../../../src/base/ports.ts";
import type { Random } from "../../../src/base/random.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { type NodeRunResult, runNodeSeed } from "../../sim/workloads/node/run.ts";

const offload = new InlineOffload();
beforeAll(async () => {
  // Warm-up run: loads the lazily imported modules, so that no later run waits for an import.
  await runNodeSeed({ seed: 0, offload });
});

function run(seed: number, wrapPorts?: (ports: Ports) => Ports): Promise<NodeRunResult> {
  return runNodeSeed({ seed, offload, wrapPorts });
}

describe("a simulator run", () => {
  test.each([1, 2, 3, 4])(
    "has no findings and the same trace hash when repeated: seed %i",
    async (seed) => {
      const first = await run(seed);
      expect(first.findings).toEqual([]);
      expect(first.ackedCount).toBe(first.sentCount);
      expect((await run(seed)).hash).toBe(first.hash);
    },
  );

  test("has a different trace hash for a different seed", async () => {
    const hashes = [(await run(7)).hash, (await run(8)).hash];
    expect(new Set(hashes).size).toBe(2);
  });

  test.each<[string, string, () => void]>([
    ["Date.now", "Date.now", () => Date.now()],
    ["a real timer", "setTimeout", () => setTimeout(() => undefined, 0)],
    ["Math.random", "Math.random", () => Math.random()],
  ])("fails if a port uses %s", async (_name, what, plant) => {
    let isPlanted = false;
    const result = await run(1, (ports) => ({
      ...ports,
      clock: {
        nowMs: () => {
          if (!isPlanted) plant();
          isPlanted = true;
          return ports.clock.nowMs();
        },
        wallMs: () => ports.clock.wallMs(),
        after: (delayMs, callback) => ports.clock.after(delayMs, callback),
        afterPoll: (callback) => ports.clock.afterPoll(callback),
      },
    }));
    expect(result.findings.map(({ rule, detail }) => `${rule}: ${detail}`)).toEqual([
      expect.stringMatching(new RegExp(`^guard: ${what}\\n`)),
    ]);
  });

  test("has a different trace hash if unseeded randomness reaches the broker", async () => {
    let draw = 1;
    const unseeded: Random = {
      uint32: () => draw++,
      bytes: (length) => Buffer.alloc(length, draw++),
      fork: () => unseeded,
    };
    const withUnseededRandom = (ports: Ports): Ports => ({ ...ports, random: unseeded });
    expect((await run(2, withUnseededRandom)).hash).not.toBe(
      (await run(2, withUnseededRandom)).hash,
    );
  });
});

/** Wraps a disk so that fsync of a topic's segment or a journal reports success and does nothing. */
function withoutFsync(disk: Disk): Disk {
  return {
    open: async (path, options) => {
      const file = await disk.open(path, options);
      return /\/topic-\d+-\d+\/\d+\.log$|\.journal$/.test(path)
        ? { ...file, datasync: () => Promise.resolve() }
        : file;
    },
    rename: (from, to) => disk.rename(from, to),
    remove: (path) => disk.remove(path),
    mkdir: (path) => disk.mkdir(path),
    list: (path) => disk.list(path),
    syncDir: (path) => disk.syncDir(path),
    statfs: (path) => disk.statfs(path),
    lock: (directory) => disk.lock(directory),
  };
}

describe("the simulator's checks", () => {
  test("detect a broker whose fsync does nothing after a power loss", async () => {
    // Either acknowledged records are missing, or the broker itself detects that fsynced data is
    // gone (rule `repair-from-replica`).
    const found: string[] = [];
    for (let seed = 1; seed <= 20 && found.length === 0; seed += 1) {
      const result = await run(seed, (ports) => ({ ...ports, disk: withoutFsync(ports.disk) }));
      for (const { rule, detail } of result.findings) {
        if (
          (rule === "history" && /^(lost-write|unseen):/.test(detail)) ||
          detail.includes("Log is corrupt below its recovery point")
        ) {
          found.push(detail);
        }
      }
    }
    expect(found).not.toEqual([]);
  });
});
