// Bulk transfers between nodes must finish within their timeouts. The simulator has no pings: those are
// tested in test/unit/rpc/grpc-interop.slow.test.ts.
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { batch } from "../../unit/replica/support.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

/** A topic config that takes 30 kB of metadata. */
const LARGE_CONFIG = { "leader.replication.throttled.replicas": `${"0:1,".repeat(7_500)}0:1` };

describe("at 1 Mbit/s", { timeout: 60_000 }, () => {
  test.each([
    ["log", {}],
    ["snapshot", { "metadata.log.max.record.bytes.between.snapshots": "100000" }],
  ])("a voter copies 1.5 MB of the metadata %s", async (_source, config) => {
    const random = new SeededRandom("slow links");
    const world = threeNodes(random, { config, topics: [] });
    await runScript(world, random, async () => {
      const node = world.nodes.find((each) => each !== world.leader)!;
      node.kill();
      const admin = new TopicAdmin(world, "creator");
      const topic = { partitionCount: 1, replicationFactor: 1, config: LARGE_CONFIG };
      for (let index = 0; index < 50; index += 1) {
        await admin.create({ ...topic, name: `topic-${index}`, replicas: [world.leader!.id] }, 0);
      }
      world.rpc.links.bitsPerSecond = 1_000_000;
      world.start(node);
      await until(world, isInSync, "the voter to catch up");
    });
  });

  test("a follower repairs a corrupt batch of 2 MB", async () => {
    const random = new SeededRandom("slow repair");
    const config = {
      "message.max.bytes": "3000000",
      "log.segment.bytes": "4000000",
      "log.flush.interval.messages": "1",
    };
    const world = threeNodes(random, { config, hasSecondDisk: false, mayLogErrors: true });
    await runScript(world, random, async () => {
      const leader = world.partitionLeader(PARTITION)!;
      const partition = world.replica(leader, PARTITION);
      if (!(partition instanceof LeaderPartition)) throw new Error("The partition is not open");
      for (const records of [batch(1, { valueBytes: 2_000_000 }), batch()]) {
        await partition.appendAsLeader(records, { requiredAcks: -1, origin: "client" }).acked;
      }
      const follower = world.brokers.find((node) => node !== leader)!;
      // A clean shutdown empties the journal, whose replay would overwrite the corruption.
      await follower.stop();
      await follower.start();
      follower.powerOff();
      const path = `${follower.options.logDirectory}/orders-0/00000000000000000000.log`;
      follower.disk.durable.openNow(path).writeNow([Buffer.from("corrupt")], 1_000);
      world.rpc.links.bitsPerSecond = 1_000_000;
      world.start(follower);
      const log = () => world.replica(follower, PARTITION)?.log;
      await until(
        world,
        () => log()?.corruptRanges.length === 1,
        "recovery to find the corruption",
      );
      await until(world, () => log()?.corruptRanges.length === 0, "the repair");
      expect(log()?.logEndOffset).toBe(2);
    });
  });
});
