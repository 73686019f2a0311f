import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { LogManager } from "../../../src/storage/manager/log-manager.ts";
import { ReplicaManager } from "../../../src/replica/manager.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { driveWorld } from "../../../src/sim/cluster/drive.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { formCluster } from "../../sim/cluster/formation.ts";
import {
  expectEverywhere,
  leaderOf,
  logOf,
  run as runOnThreeBrokers,
  write,
} from "./support/three-brokers.ts";
import { checkReplicas, PARTITION, threeNodes } from "./support/three-nodes.ts";
import { assignmentOf, batch, LOG_CONFIG } from "../../unit/replica/support.ts";
import { diskWorld, LOG_DIRECTORY } from "../../support/sim-world.ts";

// Disable retention: the test records have timestamps from 1970.
const CONFIG = { ...LOG_CONFIG, flushMessages: 1, segmentBytes: 500, retentionMs: Infinity };

test.each(Array.from({ length: 20 }, (_, seed) => seed))(
  "an acknowledged DeleteRecords survives power loss: seed %i",
  async (seed) => {
    const world = diskWorld(seed, 50);
    const { run } = world;
    const start = async () => {
      const process = world.startProcess();
      const { clock, logger } = process;
      const logs = await run(
        LogManager.open(
          { ...process, random: new SeededRandom(seed) },
          { logDirs: [LOG_DIRECTORY], nodeId: 1, clusterId: null },
        ),
      );
      const replicas = new ReplicaManager({ nodeId: 1, clock, logger, logs });
      const partition = await run(replicas.becomeLeader(assignmentOf({ config: CONFIG })));
      const powerOff = (): void => world.losePower();
      return { replicas, partition, powerOff };
    };
    let ackedStartOffset = 0;
    for (let restart = 0; restart < 4; restart += 1) {
      const { replicas, partition, powerOff } = await start();
      expect(partition.logStartOffset).toBeGreaterThanOrEqual(ackedStartOffset);
      for (let i = 0; i < 6; i += 1) {
        const options = { requiredAcks: -1, origin: "client" } as const;
        await run(partition.appendAsLeader(batch(3, { valueBytes: 40 }), options).acked);
      }
      const offset = partition.logStartOffset + 5 + (seed % 3);
      const deletion = replicas.deletions.deleteBefore(partition, offset, 1_000);
      ackedStartOffset = (await run(deletion)).lowWatermark;
      expect(ackedStartOffset).toBe(offset);
      // This deletion is still in flight at the power loss, so it may or may not take effect.
      replicas.deletions.deleteBefore(partition, -1, 1_000).catch(() => undefined);
      powerOff();
    }
    const { partition } = await start();
    expect(partition.logStartOffset).toBeGreaterThanOrEqual(ackedStartOffset);
    expect(partition.logEndOffset).toBe(4 * 18);
  },
);

test.each([
  ["all nodes lose power", 1],
  ["all nodes lose power", 2],
  ["the leader crashes", 3],
  ["the leader crashes", 4],
])(
  "an acknowledged DeleteRecords survives when %s and another broker becomes leader: seed %i",
  async (fault, seed) => {
    const world = threeNodes(new SeededRandom(`deletions-${seed}`));
    let startOffset = -1;
    await driveWorld(world, new SeededRandom(seed), async () => {
      await formCluster(world, new SeededRandom(seed));
      await new TopicAdmin(world, "admin").createAll();
      await until(world, isInSync, "all replicas are in sync");
      const leader = must(world.partitionLeader(PARTITION), "the partition has a leader");
      const replicas = must(leader.process?.replicas, "the leader is running");
      const partition = must(
        replicas.partition(PARTITION.topic, 0),
        "the leader has opened the partition",
      );
      await partition.appendAsLeader(batch(10), { requiredAcks: -1, origin: "client" }).acked;
      const outcome = await replicas.deletions.deleteBefore(partition, 7, 10_000);
      expect(outcome).toEqual({ lowWatermark: 7, isTimedOut: false });
      const others = world.brokers.filter((node) => node !== leader);
      if (fault === "the leader crashes") leader.kill();
      else for (const node of world.brokers) node.powerOff();
      for (const node of others) world.start(node);
      const newLeaderPartitions = () =>
        others.flatMap(({ process }) => process?.replicas?.partition(PARTITION.topic, 0) ?? []);
      await until(world, () => newLeaderPartitions().length > 0, "another broker is the leader");
      startOffset = must(newLeaderPartitions()[0], "the partition has a new leader").logStartOffset;
    });
    expect(world.result.findings).toEqual([]);
    expect(startOffset).toBe(7);
  },
);

test(
  "a deposed leader fetches the records again that it alone has deleted",
  { timeout: 60_000 },
  () =>
    runOnThreeBrokers({ "min.insync.replicas": "2" }, async (world) => {
      checkReplicas(world);
      await write(world, ["a", "b"]);
      const deposed = leaderOf(world);
      const replicas = must(deposed.process?.replicas, "the leader is running");
      const partition = must(replicas.partition(PARTITION.topic, 0), "the partition is open");
      world.isolate(deposed);
      // Truncating this segment will leave the log without records, and without a leader epoch.
      logOf(world, deposed).rollSegment();
      await write(world, ["uncommitted"], 1);
      expect((await replicas.deletions.deleteBefore(partition, 2, 1_000)).isTimedOut).toBe(true);
      // This write checkpoints the new start of the epoch.
      await write(world, ["uncommitted"], 1);
      await world.sleep(20_000);
      expect(logOf(world, deposed).logStartOffset).toBe(2);
      await write(world, ["c"]);

      world.rpc.links.healAll();
      await expectEverywhere(world, [0, 1, 2]);
    }),
);
