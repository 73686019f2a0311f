import { expect, onTestFinished, test, vi } from "vitest";
import { DiskError } from "../../../src/base/disk.ts";
import { journalPaths } from "../../../src/sim/cluster/durable-journal.ts";
import type { NewFaultRule } from "../../../src/storage/disk/fault-rules.ts";
import { Segment } from "../../../src/storage/segment/segment.ts";
import { Machine } from "./machine.ts";
import { Workload } from "./workload.ts";

const CHECKPOINT_INTERVAL_MS = 60_000;
const FULL: NewFaultRule = {
  operations: ["writev", "create", "mkdir"],
  path: "/b/**",
  times: Infinity,
  fault: { kind: "error", code: "ENOSPC" },
};

/** Starts a machine on which the last acknowledged batches of topics t and d are in the journals. */
async function withJournals() {
  const machine = new Machine();
  const workload = new Workload(machine, () => Promise.resolve());
  const start = async (): Promise<void> => {
    await workload.start();
    for (const partition of workload.partitions) await workload.open(partition);
  };
  await start();
  await workload.fillJournals("d");
  const journals = () => journalPaths(machine.device, "/b");
  expect(journals()).toHaveLength(1);
  const inB = (topic: string) =>
    workload.partitions.find(({ log }) => log?.directory.startsWith(`/b/${topic}-`))!;
  const missingAfterPowerLoss = async (): Promise<string[]> => {
    await workload.powerOff();
    await start();
    return workload.missing();
  };
  const { manager } = workload.running!;
  return { machine, workload, manager, journals, inB, missingAfterPowerLoss };
}

test("acknowledged records are lost without the journal (negative control)", async () => {
  const { machine, journals, missingAfterPowerLoss } = await withJournals();
  await machine.device.remove(journals()[0]!);
  expect(await missingAfterPowerLoss()).not.toEqual([]);
});

test("a partition with journal entries can be deleted on a full disk", async () => {
  const { machine, workload, manager, journals, inB, missingAfterPowerLoss } = await withJournals();
  const deleted = inB("d");
  machine.disk.setRules([FULL]);
  await expect(workload.append(inB("t"))).rejects.toThrow("ENOSPC");
  await machine.run(manager.deleteLog("d", deleted.id.partitionIndex));
  await machine.pass(2_000);
  expect((await machine.disk.list("/b")).filter((name) => name.startsWith("d-"))).toEqual([]);
  expect(journals()).toEqual([]);
  expect(await missingAfterPowerLoss()).toEqual([]);
  expect(deleted.log!.logEndOffset).toBe(0);
});

test("a checkpoint frees the journal's space on a full disk", async () => {
  const { machine, journals, missingAfterPowerLoss } = await withJournals();
  machine.disk.setRules([FULL]);
  await machine.pass(CHECKPOINT_INTERVAL_MS + 2_000);
  expect(journals()).toEqual([]);
  expect(await missingAfterPowerLoss()).toEqual([]);
});

// The matrix cannot reach this call: FaultyDisk declines synchronous writes while it has rules.
test("a log recovers from a synchronous write that finds the disk full", async () => {
  const { machine, workload, inB, missingAfterPowerLoss } = await withJournals();
  const tryWrite = vi.spyOn(Segment.prototype, "tryWrite").mockImplementationOnce(() => {
    throw new DiskError("ENOSPC", "/b", "write");
  });
  onTestFinished(() => tryWrite.mockRestore());
  await expect(workload.append(inB("t"))).rejects.toThrow("ENOSPC");
  await machine.pass(3_000);
  expect(await workload.serves()).toBeNull();
  expect(await missingAfterPowerLoss()).toEqual([]);
});
