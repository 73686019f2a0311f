import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { batchLeaderEpoch } from "../../../src/protocol/records/batch.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { EPOCH_CHECKPOINT, offsetFileName } from "../../../src/storage/format/file-names.ts";
import {
  expectEverywhere,
  leaderOf,
  logOf,
  run,
  write,
  writeSegment,
} from "./support/three-brokers.ts";
import { checkReplicas, collectFindings, PARTITION } from "./support/three-nodes.ts";

/** Position in a record batch. */
const LEADER_EPOCH_LOW_BYTE = 15;

/** Stops the broker and corrupts the first batch of a segment. */
async function stopAndCorrupt(
  world: ClusterWorld,
  node: ClusterNode,
  baseOffset: number,
  losesEpochs: boolean,
): Promise<void> {
  const { directory } = logOf(world, node);
  await node.stop();
  node.powerOff();
  const { durable } = node.disk;
  const file = await durable.open(`${directory}/${offsetFileName(baseOffset, ".log")}`);
  await file.writev([Buffer.alloc(64)], 0);
  await file.close();
  if (losesEpochs) await durable.remove(`${directory}/${EPOCH_CHECKPOINT}`);
}

test.each([
  { loss: "its last batch", losesEpochs: false },
  { loss: "its last batch and its leader epochs", losesEpochs: true },
])(
  "no follower truncates to match a leader that has lost $loss",
  { timeout: 60_000 },
  ({ losesEpochs }) =>
    run({ "min.insync.replicas": "2" }, async (world) => {
      await writeSegment(world, ["a"]);
      const first = leaderOf(world);
      await first.stop();
      await first.start();
      await until(world, isInSync, "the first leader is in sync");
      const leader = leaderOf(world);
      const followers = world.brokers.filter((node) => node !== leader);
      // The followers crash before they learn that the only batch of this epoch is committed.
      await writeSegment(world, ["b"]);
      for (const node of followers) node.kill();
      await world.sleep(20_000);
      await stopAndCorrupt(world, leader, 1, losesEpochs);
      await leader.start();
      await world.sleep(2_000);
      for (const node of followers) world.start(node);
      await expectEverywhere(world, [0, 1]);
    }),
);

const CASES = [
  { epochs: "with", losesEpochs: false },
  { epochs: "without", losesEpochs: true },
];

test.each(CASES)(
  "a replica with no valid batch is restored $epochs its leader epochs",
  { timeout: 60_000 },
  ({ losesEpochs }) =>
    run({ "min.insync.replicas": "2" }, async (world) => {
      await write(world, ["a"]);
      const node = leaderOf(world);
      await stopAndCorrupt(world, node, 0, losesEpochs);
      await node.start();
      await expectEverywhere(world, [0]);
    }),
);

test.each(CASES)(
  "a corrupt replica $epochs its leader epochs lets no follower keep a diverged record",
  { timeout: 60_000 },
  ({ losesEpochs }) =>
    run({ "min.insync.replicas": "2" }, async (world) => {
      await writeSegment(world, ["a"]);
      const diverged = leaderOf(world);
      const others = world.brokers.filter((node) => node !== diverged);
      for (const node of others) await node.stop();
      await write(world, ["uncommitted"], 1);
      await diverged.stop();
      for (const node of others) await node.start();
      await world.sleep(5_000);
      for (const key of "bc") await writeSegment(world, [key]);
      const intact = leaderOf(world);
      const epoch = logOf(world, intact).leaderEpochAt(1);
      const corrupt = must(
        others.find((node) => node !== intact),
        "has a follower",
      );
      await stopAndCorrupt(world, corrupt, 1, losesEpochs);
      // The repair is slow, and the leader is gone before it has finished.
      logOf(world, intact).read = () => Promise.reject(new KafkaError("NOT_LEADER_OR_FOLLOWER"));
      await corrupt.start();
      await world.sleep(2_000);
      await intact.stop();
      await diverged.start();
      await world.sleep(10_000);
      await intact.start();
      await expectEverywhere(world, [0, 1, 2]);
      for (const node of world.brokers) {
        const options = { offset: 1, endOffset: 2, maxBytes: 1, minOneBatch: true };
        expect(batchLeaderEpoch((await logOf(world, node).read(options)).records)).toBe(epoch);
      }
    }),
);

test.each(CASES)(
  "a replica $epochs its leader epochs notices that its first segment is gone after a crash",
  { timeout: 60_000 },
  ({ losesEpochs }) =>
    run({ "min.insync.replicas": "2" }, async (world) => {
      for (const key of "ab") await writeSegment(world, [key]);
      const leader = leaderOf(world);
      const { directory } = logOf(world, leader);
      for (const node of world.brokers) node.powerOff();
      const { durable } = leader.disk;
      await durable.remove(`${directory}/${offsetFileName(0, ".log")}`);
      if (losesEpochs) await durable.remove(`${directory}/${EPOCH_CHECKPOINT}`);
      await world.sleep(20_000);
      for (const node of world.brokers) await node.start();
      await expectEverywhere(world, [0, 1]);
    }),
);

test.each([
  { field: "checksum", position: 17, next: "batch" },
  { field: "leader epoch", position: LEADER_EPOCH_LOW_BYTE, next: "batch" },
  { field: "leader epoch", position: LEADER_EPOCH_LOW_BYTE, next: "segment" },
])(
  "a corrupt $field above the recovery point does not cost the other replicas the next $next",
  { timeout: 60_000 },
  ({ position, next }) =>
    run({ "min.insync.replicas": "2" }, async (world) => {
      for (const key of "ab") await writeSegment(world, [key]);
      await (next === "batch" ? write : writeSegment)(world, ["c"]);
      const leader = leaderOf(world);
      const { directory } = logOf(world, leader);
      for (const node of world.brokers) node.powerOff();
      const file = await leader.disk.durable.open(`${directory}/${offsetFileName(1, ".log")}`);
      await file.writev([Buffer.of(1)], position);
      await file.close();
      await world.sleep(20_000);
      for (const node of world.brokers) await node.start();
      await expectEverywhere(world, [0, 1, 2]);
    }),
);

test("a stale replica does not win an election by a corrupt last epoch", { timeout: 60_000 }, () =>
  run({ "min.insync.replicas": "2" }, async (world) => {
    for (const key of "ab") await writeSegment(world, [key]);
    const stale = world.brokers.find((node) => node !== leaderOf(world))!;
    const { directory } = logOf(world, stale);
    stale.powerOff();
    await writeSegment(world, ["c"]);
    for (const node of world.brokers) node.powerOff();
    const file = await stale.disk.durable.open(`${directory}/${offsetFileName(1, ".log")}`);
    await file.writev([Buffer.of(1)], LEADER_EPOCH_LOW_BYTE);
    await file.close();
    await world.sleep(20_000);
    for (const node of world.brokers) await node.start();
    await expectEverywhere(world, [0, 1, 2]);
  }),
);

test(
  "the unflushed first batch of an epoch survives kill -9 and a change to flush.messages=1",
  { timeout: 60_000 },
  () =>
    run({ "min.insync.replicas": "2", "flush.messages": "1000" }, async (world) => {
      await write(world, ["a"]);
      for (const node of world.brokers) await logOf(world, node).flush();
      const first = leaderOf(world);
      await first.stop();
      await first.start();
      await until(world, isInSync, "the first leader is in sync");
      await write(world, ["b"]);
      for (const node of world.brokers) if (node !== first) node.kill();
      // This broker forwards the change, and is killed before the fsync that the change starts.
      logOf(world, first).updateConfig = () => undefined;
      await new TopicAdmin(world, "admin").setConfig(PARTITION.topic, "flush.messages", "1");
      first.kill();
      await world.sleep(20_000);
      for (const node of world.brokers) await node.start();
      expect(logOf(world, first).config.flushMessages).toBe(1);
      await expectEverywhere(world, [0, 1]);
    }),
);

test.each([
  {
    removed: "a lost record without its epoch",
    lostOffset: 2,
    endOffset: 2,
    losesEpochs: true,
    count: 0,
  },
  {
    removed: "a lost record with its epoch",
    lostOffset: 2,
    endOffset: 2,
    losesEpochs: false,
    count: 1,
  },
  {
    removed: "a record before a lost one",
    lostOffset: 2,
    endOffset: 1,
    losesEpochs: true,
    count: 1,
  },
  {
    removed: "a record after a lost one",
    lostOffset: 1,
    endOffset: 1,
    losesEpochs: true,
    count: 1,
  },
])(
  "the simulator excuses only the truncation of lost records and epochs: $removed",
  { timeout: 60_000 },
  ({ lostOffset, endOffset, losesEpochs, count }) =>
    run({ "min.insync.replicas": "2" }, async (world) => {
      checkReplicas(world);
      const violations = collectFindings(world, "no-committed-truncation");
      for (const key of "abc") await writeSegment(world, [key]);
      const node = leaderOf(world);
      await stopAndCorrupt(world, node, lostOffset, losesEpochs);
      // Without a leader, nothing repairs the log.
      for (const other of world.brokers) if (other !== node) await other.stop();
      await node.start();
      expect(logOf(world, node).logEndOffset).toBe(3);
      await logOf(world, node).truncateTo(endOffset);
      expect(violations).toHaveLength(count);
    }),
);
