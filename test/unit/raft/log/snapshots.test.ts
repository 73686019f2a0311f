import { describe, expect, test } from "vitest";
import type { Uuid } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import {
  readSnapshotFile,
  SnapshotError,
  snapshotFileName,
  snapshotIdOf,
  writeSnapshotFile,
} from "../../../../src/raft/log/snapshot-file.ts";
import { SnapshotStore } from "../../../../src/raft/log/snapshot-store.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import { logWorld } from "../../storage/support/log-world.ts";

const ID = { endOffset: 1234, epoch: 7 };
const HEADER = {
  timestampMs: 99,
  voters: [
    {
      nodeId: 1,
      directoryId: "rVOkE_ZvVwdXAkHJFrWK8g" as Uuid,
      endpoints: [{ name: "CONTROLLER", host: "localhost", port: 9093 }],
    },
  ],
};
const VALUES = Array.from({ length: 3_000 }, (_, index) => Buffer.from(`value ${index}`.repeat(9)));

async function written(values: Iterable<Buffer> = VALUES) {
  const { dependencies } = logWorld();
  const disk = new MemoryDisk();
  await disk.mkdir("/data");
  const ports = { disk, clock: dependencies.clock, logger: SILENT_LOGGER };
  const path = `/data/${snapshotFileName(ID)}`;
  await writeSnapshotFile(ports, path, { id: ID, head: HEADER }, values);
  return { disk, ports, path };
}

async function valuesIn({ ports, path }: Awaited<ReturnType<typeof written>>): Promise<string[]> {
  const values: string[] = [];
  await readSnapshotFile(ports, path, ID, (_head, batch) => values.push(...batch.map(String)));
  return values;
}

describe("snapshot files", () => {
  test("use Kafka's file name (KIP-630)", () => {
    expect(snapshotFileName(ID)).toBe("00000000000000001234-0000000007.checkpoint");
    expect(snapshotIdOf(snapshotFileName(ID))).toEqual(ID);
    expect(snapshotIdOf("recovery-point-offset-checkpoint")).toBeNull();
    expect(snapshotIdOf(`${snapshotFileName(ID)}.part`)).toBeNull();
  });

  test("round-trip the records and the voters", async () => {
    const world = await written();
    expect(await valuesIn(world)).toEqual(VALUES.map(String));
    const { path, ports } = world;
    expect(await readSnapshotFile(ports, path, ID, () => undefined)).toEqual(HEADER);
    expect(await valuesIn(await written([]))).toEqual([]);
  });

  test("are rejected after any bit flip or truncation", async () => {
    const world = await written(VALUES.slice(0, 20));
    const file = world.disk.openNow(world.path);
    const whole = Buffer.from(world.disk.files().get(world.path) ?? Buffer.alloc(0));
    for (let position = 0; position < whole.length; position += 7) {
      const flipped = Buffer.from(whole);
      flipped.writeUInt8(flipped.readUInt8(position) ^ (1 << (position % 8)), position);
      file.writeNow([flipped], 0);
      await expect(valuesIn(world), `position ${position}`).rejects.toThrow(SnapshotError);
    }
    file.writeNow([whole], 0);
    expect(await valuesIn(world)).toHaveLength(20);
    for (let length = whole.length - 1; length > 0; length -= 11) {
      file.truncateNow(length);
      await expect(valuesIn(world), `length ${length}`).rejects.toThrow(SnapshotError);
    }
  });

  test("are scanned at startup for the newest valid one, and partial ones are deleted", async () => {
    const world = await written();
    const { disk, ports, path } = world;
    await writeSnapshotFile(
      ports,
      `/data/${snapshotFileName({ ...ID, endOffset: 2_000 })}.part`,
      {
        id: ID,
        head: HEADER,
      },
      [],
    );
    const corrupt = `/data/${snapshotFileName({ ...ID, endOffset: 1_500 })}`;
    disk.openNow(corrupt, { create: true }).writeNow([Buffer.from("corrupt")], 0);
    const snapshots = await SnapshotStore.open(ports, "/data");
    expect(snapshots.newest).toEqual({ id: ID, head: HEADER });
    expect([...disk.files().keys()].sort()).toEqual([corrupt, path].sort());
  });
});
