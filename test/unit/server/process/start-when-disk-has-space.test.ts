import { expect, test } from "vitest";
import { DiskError } from "../../../../src/base/disk.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { startWhenDiskHasSpace } from "../../../../src/server/process/start-when-disk-has-space.ts";
import { logWorld } from "../../storage/support/log-world.ts";

/** Creates a startup that fails until the disk has free space. */
function world() {
  const { clock, dependencies, logged } = logWorld();
  const state = { usableBytes: 0, isWanted: true, attemptCount: 0 };
  const disk = {
    statfs: () => Promise.resolve({ totalBytes: 1e9, usableBytes: state.usableBytes }),
  };
  const begin = (error: Error) =>
    startWhenDiskHasSpace(
      { clock, disk, logger: dependencies.logger },
      { directory: "/a", isWanted: () => state.isWanted },
      () => {
        state.attemptCount += 1;
        return state.usableBytes === 0 ? Promise.reject(error) : Promise.resolve("started");
      },
    );
  return { clock, logged, state, begin };
}

const DISK_FULL = new DiskError("ENOSPC", "/a/x", "writev");

test("logs that it is waiting for disk space, and starts within a second of getting it", async () => {
  const { clock, logged, state, begin } = world();
  const starting = begin(new KafkaError("KAFKA_STORAGE_ERROR", "Disk full", { cause: DISK_FULL }));
  for (let seconds = 0; seconds < 15; seconds += 1) await clock.jump(1_000);
  // No retry is attempted while statfs reports a full disk.
  expect(state.attemptCount).toBe(1);
  expect(logged.map(({ message }) => message)).toEqual([
    expect.stringContaining("log directory /a"),
    expect.stringContaining("log directory /a"),
  ]);
  state.usableBytes = 1e9;
  await clock.jump(1_000);
  expect(await starting).toBe("started");
});

test.each([
  ["a failed fsync, even with ENOSPC", new DiskError("ENOSPC", "/a/x", "datasync")],
  ["an I/O error", new DiskError("EIO", "/a/x", "writev")],
  ["a bug", new Error("bug")],
])("does not retry after %s", async (_name, error) => {
  const { begin, state } = world();
  await expect(begin(error)).rejects.toBe(error);
  expect(state.attemptCount).toBe(1);
});

test("stops waiting when startup is no longer wanted", async () => {
  const { clock, begin, state } = world();
  const starting = begin(DISK_FULL);
  await clock.jump(1_000);
  state.isWanted = false;
  state.usableBytes = 1e9;
  await clock.jump(1_000);
  expect(await starting).toBeNull();
  expect(state.attemptCount).toBe(1);
});
