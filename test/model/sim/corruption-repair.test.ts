import { expect, test } from "vitest";
import { batchSizeBytes } from "../../../src/protocol/records/batch.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { type DataScript, runDataSeed } from "../../sim/workloads/data/run.ts";

const offload = new InlineOffload();

const PARTITION = { topic: "orders", partitionIndex: 0 };

/**
 * Flips one bit of the log's third batch in the node's durable storage, whether or not the node is
 * running.
 */
function flipBit(node: ClusterNode, byte = 65): void {
  const { durable } = node.disk;
  const directory = `${node.options.logDirectory}/${PARTITION.topic}-${PARTITION.partitionIndex}`;
  const path = `${directory}/00000000000000000000.log`;
  const bytes = Buffer.from(durable.files().get(path)!);
  let at = byte;
  for (let batch = 0; batch < 2; batch += 1) at += batchSizeBytes(bytes, at - byte);
  bytes[at] = bytes[at]! ^ 16;
  durable.openNow(path).writeNow([bytes.subarray(at, at + 1)], at);
}

const corruptRangesOf = (world: ClusterWorld, node: ClusterNode) =>
  world.replica(node, PARTITION)?.log.corruptRanges ?? [];

/**
 * Reads the replica's whole log. Resolves with the name of the first error, or null if there is
 * none.
 */
async function readAll(world: ClusterWorld, node: ClusterNode): Promise<string | null> {
  const log = world.replica(node, PARTITION)?.log;
  if (log === undefined) return "NOT_LEADER_OR_FOLLOWER";
  try {
    for (let offset = 0; offset < log.writtenEndOffset;) {
      const options = { offset, endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true };
      offset = (await log.read(options)).nextOffset;
    }
    return null;
  } catch (error) {
    return (error as { readonly errorName: string }).errorName;
  }
}

async function run(script: DataScript, seed = 3): Promise<void> {
  const result = await runDataSeed({
    seed,
    offload,
    script,
    // Disable the tail cache, so that reads reach the disk.
    plan: (drawn) => ({
      ...drawn,
      hasSecondDisk: false,
      config: { ...drawn.config, "holdfast.tail.cache.bytes": "0" },
    }),
  });
  // An acknowledged record that is never served would be reported as a finding.
  expect(result.findings).toEqual([]);
  expect(result.ackedOperationCount).toBeGreaterThan(50);
}

test(
  "moves leadership, repairs the batch and serves every record after a bit flips in the leader's log",
  { timeout: 120_000 },
  async () => {
    const seen: unknown[] = [];
    await run(async ({ world }) => {
      await world.sleep(12_000);
      const leader = world.partitionLeader(PARTITION)!;
      flipBit(leader);
      // The read fails with a retriable error, so a consumer would retry on the next leader.
      seen.push(await readAll(world, leader), corruptRangesOf(world, leader).length);
      await until(
        world,
        () => corruptRangesOf(world, leader).length === 0,
        "the leader's log is repaired",
      );
      seen.push(await readAll(world, leader), world.partitionLeader(PARTITION) === leader);
    });
    expect(seen).toEqual(["NOT_LEADER_OR_FOLLOWER", 1, null, false]);
  },
);

test(
  "repairs a follower's log in which a bit flipped while the follower was down",
  { timeout: 120_000 },
  async () => {
    const seen: unknown[] = [];
    await run(async ({ world }) => {
      await world.sleep(12_000);
      const leader = world.partitionLeader(PARTITION);
      const follower = world.brokers.find((node) => node !== leader)!;
      // A clean shutdown empties the journal, whose replay would overwrite the flipped bit.
      await follower.stop();
      await follower.start();
      follower.powerOff();
      flipBit(follower);
      world.start(follower);
      await until(
        world,
        () => corruptRangesOf(world, follower).length > 0,
        "recovery finds the corruption",
      );
      await until(
        world,
        () => corruptRangesOf(world, follower).length === 0,
        "the follower's log is repaired",
      );
      seen.push(await readAll(world, follower));
    });
    expect(seen).toEqual([null]);
  },
);

test(
  "repairs bit flips on each replica in turn while nodes lose power",
  { timeout: 240_000 },
  async () => {
    const seen = { corrupted: 0, repaired: 0 };
    await run(async ({ world, faults }) => {
      await world.sleep(15_000);
      for (const [index, node] of world.brokers.entries()) {
        await until(world, () => world.replica(node, PARTITION) !== undefined, "the log is open");
        // Corrupt the batch's length on the first broker, its checksum on the second and its
        // records on the third.
        flipBit(node, [9, 18, 70][index]);
        await readAll(world, node);
        seen.corrupted += corruptRangesOf(world, node).length;
        const rebooted = faults.reboot(faults.anyNode(), (each) => each.powerOff());
        const isRead = async (): Promise<boolean> => (await readAll(world, node)) === null;
        for (let round = 0; round < 600 && !(await isRead()); round += 1) await world.sleep(100);
        if (await isRead()) seen.repaired += 1;
        await rebooted;
      }
    }, 6);
    expect(seen).toEqual({ corrupted: 3, repaired: 3 });
  },
);
