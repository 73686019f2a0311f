import { describe, expect, test, vi } from "vitest";
import * as batch from "../../../src/protocol/records/batch.ts";
import { flip, start } from "./check.ts";
import { crashedDirectories } from "./journal.ts";
import { closedDirectory } from "./machine.ts";
import { run } from "./run.ts";

vi.mock("../../../src/protocol/records/batch.ts", { spy: true });

describe("one flipped bit in a cleanly closed log directory", () => {
  test("is detected or harmless in every kind of file", async () => {
    const { violations } = await run({ flips: 140, seed: 3 });
    expect(violations).toEqual([]);
  });

  test("reaches clients if CRC checks are disabled (negative control)", async () => {
    vi.mocked(batch.isBatchCrcValid).mockReturnValue(true);
    const { violations } = await run({ flips: 40, seed: 3, kinds: [".log"] });
    vi.mocked(batch.isBatchCrcValid).mockRestore();
    expect(violations.length).toBeGreaterThan(20);
    expect(violations.join("\n")).toContain("the batch at");
  });
});

describe("the journal after a power loss", () => {
  test("has the only copy of some batches, and restores them", async () => {
    const { killed, poweredOff, journalPath } = await crashedDirectories(await closedDirectory());
    const { logs } = await start(killed);
    expect((await start(poweredOff)).logs).toEqual(logs);
    const lost = await start(new Map([...poweredOff].filter(([path]) => path !== journalPath)));
    expect(lost.logs).not.toEqual(logs);
    expect(lost.logged.join()).toContain("recovery point");
  });

  test("leaves a prefix of each log if a bit flips above the recovery point", async () => {
    const { beforeCheckpoint: files, journalPath: path } = await crashedDirectories(
      await closedDirectory(),
    );
    const intact = await start(files);
    const found = await start(flip(files, { path, bit: 8 * (files.get(path)!.length - 600) }));
    expect(found.logs).not.toEqual(intact.logs);
    expect(found.logged.join()).toContain("corrupt entries");
    for (const [name, { batches, rejected }] of found.logs) {
      expect([...batches]).toEqual([...intact.logs.get(name)!.batches].slice(0, batches.size));
      expect(rejected).toEqual([]);
    }
  });
});
