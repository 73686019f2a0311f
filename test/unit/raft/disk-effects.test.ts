import { expect, onTestFinished, test } from "vitest";
import { InvariantError } from "../../../src/base/assert.ts";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import { ignore } from "../../../src/base/ignore.ts";
import { DiskEffects } from "../../../src/raft/disk-effects.ts";
import { openMetadataLog } from "../../../src/raft/log/metadata-log.ts";
import { QUORUM_STATE_FILE, readQuorumState } from "../../../src/raft/log/quorum-state.ts";
import { DEFAULT_SNAPSHOT_CONFIG } from "../../../src/raft/log/snapshot-manager.ts";
import { MemoryDisk } from "../../../src/sim/runtime/memory-disk.ts";
import { replaceFile } from "../../../src/storage/format/atomic-file.ts";
import { settle } from "../../support/manual-clock.ts";
import { logWorld } from "../storage/support/log-world.ts";

const SELF = { nodeId: 1, directoryId: ZERO_UUID, endpoints: [] };
const STATE = { leaderEpoch: 1, leaderId: 1, voted: null };

async function setUp(step: () => void) {
  const disk = new MemoryDisk();
  await disk.mkdir("/data");
  const ports = { ...logWorld().dependencies, disk };
  const options = { logDirectory: "/data", isSingleNode: true, onDiskFailure: ignore };
  const metadataLog = await openMetadataLog(ports, options);
  const effects = new DiskEffects(
    { ...ports, ...metadataLog },
    { self: SELF, peers: null, snapshots: DEFAULT_SNAPSHOT_CONFIG },
    {
      node: () => null,
      step,
      onEpochStart: ignore,
      onLogBegin: ignore,
      onLogAdvance: ignore,
      onUnreadable: ignore,
    },
  );
  return { effects, disk, directory: metadataLog.directory };
}

test("an assertion that fails after a quorum-state write reaches the process", async () => {
  const error = new InvariantError("a bug in the core");
  const { effects } = await setUp(() => {
    throw error;
  });
  const unhandled: unknown[] = [];
  const note = (reason: unknown) => unhandled.push(reason);
  process.on("unhandledRejection", note);
  onTestFinished(() => void process.off("unhandledRejection", note));
  effects.apply({ kind: "persist", state: STATE });
  await effects.settle();
  await settle();
  expect(unhandled).toEqual([error]);
});

test("records a second voter in quorum-state even if that file has been corrupted", async () => {
  const { effects, disk, directory } = await setUp(ignore);
  effects.apply({ kind: "persist", state: STATE });
  await effects.settle();
  await replaceFile(disk, `${directory}/${QUORUM_STATE_FILE}`, Buffer.from("corrupt"));
  const voters = [SELF, { ...SELF, nodeId: 2 }];
  effects.apply({ kind: "appendVoters", append: { baseOffset: 0, leaderEpoch: 1, voters } });
  await effects.settle();
  expect(await readQuorumState(disk, directory)).toEqual({ ...STATE, hasOthers: true });
});
