import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { failureHandlingOf, type Profile, PROFILES } from "../../../src/server/config/profiles.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import { DISK_FULL } from "../../../src/sim/cluster/disk-rules.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { expectEverywhere, leaderOf, logOf, offsetsOn, write } from "./support/three-brokers.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

// What loses records on Kafka must lose them with the kafka profile.

const FOLLOWERS = [2, 3];
/** Ample time for a leader to resign. */
const RESIGNATION_MS = 5_000;
/** The time between two attempts of a leader to resign. */
const RESIGNATION_BACKOFF_MS = 30_000;
/** Ample time for the controller to fence a broker that has exited. */
const SESSION_EXPIRY_MS = 12_000;

describe.for(PROFILES)("with the %s profile", { timeout: 60_000 }, (profile) => {
  const isKafka = profile === "kafka";

  test(`slow followers get ${isKafka ? "one response" : "all records"} per round trip`, () =>
    run(profile, async (world) => {
      await write(world, ["replicated"]);
      const leader = world.node(1);
      for (const id of FOLLOWERS)
        world.rpc.links.delay(leader.machine, world.node(id).machine, 500);
      for (const key of "abc") {
        await write(world, [key], 1);
        await world.sleep(10);
      }
      await world.sleep(750);
      world.isolate(leader);
      await untilSecondLeads(world);
      expect(await offsetsOn(world, leaderOf(world))).toEqual(isKafka ? [0, 1] : [0, 1, 2, 3]);
    }));

  test(`a leader whose disk is full ${isKafka ? "exits" : "hands over, and rejoins once it has space"}`, () =>
    run(profile, async (world) => {
      await write(world, ["a"]);
      const leader = world.node(1);
      const { faults } = leader.process!;
      faults.setRules(DISK_FULL.map((rule) => ({ ...rule, path: `${PARTITION.topic}-0/*.log` })));
      await expect(write(world, ["b"])).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
      expect(leader.isRunning).toBe(!isKafka);
      await untilSecondLeads(world);
      faults.setRules([]);
      if (isKafka) world.start(leader);
      await expectEverywhere(world, [0]);
    }));

  test(`a leader that cannot read its log ${isKafka ? "stays the leader" : "hands over"}`, () =>
    run(profile, async (world) => {
      await write(world, ["a"]);
      const { faults } = world.node(1).process!;
      const fault = { kind: "error", code: "EIO" } as const;
      const path = `${PARTITION.topic}-0/*.log`;
      faults.setRules([{ operations: ["read"], path, times: Infinity, fault }]);
      expect(await offsetsOn(world, world.node(1))).toEqual([]);
      await world.sleep(RESIGNATION_MS);
      expect(world.partition(PARTITION)!.leader).toBe(isKafka ? 1 : 2);
      faults.setRules([]);
      await expectEverywhere(world, [0]);
    }));

  describe("if unclean election is enabled, the last in-sync replica", () => {
    test("is replaced after its controlled shutdown", () =>
      run(profile, async (world) => {
        await writeAlone(world);
        await world.node(1).stop();
        await untilSecondLeads(world);
        expect(await offsetsOn(world, leaderOf(world))).toEqual([]);
      }));

    test(`${isKafka ? "is replaced" : "stays the leader"} when its disk is full`, () =>
      run(profile, async (world) => {
        await writeAlone(world);
        world.node(1).process!.faults.setRules(DISK_FULL);
        await expect(write(world, ["b"])).rejects.toMatchObject({
          errorName: "KAFKA_STORAGE_ERROR",
        });
        await world.sleep(SESSION_EXPIRY_MS);
        expect(world.partition(PARTITION)!.leader).toBe(isKafka ? 2 : 1);
        world.node(1).process?.faults.setRules([]);
        if (isKafka) world.start(world.node(1));
      }));

    test(`${isKafka ? "is replaced" : "is not replaced"} when it cannot open its log`, () =>
      run(profile, async (world) => {
        for (const id of FOLLOWERS) await world.node(id).stop();
        await write(world, ["a"]);
        const leader = world.node(1);
        await leader.stop();
        const starting = leader.start();
        const fault = { kind: "error", code: "EUCLEAN" } as const;
        const path = `${PARTITION.topic}-0/*.log`;
        leader.process!.faults.setRules([{ operations: ["open"], path, times: Infinity, fault }]);
        await starting;
        for (const id of FOLLOWERS) await world.node(id).start();
        await world.sleep(RESIGNATION_BACKOFF_MS + RESIGNATION_MS);
        expect(FOLLOWERS.includes(world.partition(PARTITION)!.leader)).toBe(isKafka);
        leader.process!.faults.setRules([]);
      }));

    test("stays the leader when a batch is corrupt", () =>
      run(profile, async (world) => {
        await writeAlone(world);
        const leader = world.node(1);
        const log = logOf(world, leader);
        const file = await leader.disk.process().open(`${log.directory}/${"0".repeat(20)}.log`);
        await file.writev([Buffer.of(0xff)], (await file.size()) - 1);
        await file.close();
        await offsetsOn(world, leader);
        expect(log.corruptRanges).toHaveLength(1);
        await world.sleep(RESIGNATION_MS);
        expect(world.partition(PARTITION)!.leader).toBe(1);
      }));
  });
});

/** Runs the script on brokers 1 to 3, of which the first is the leader. */
async function run(profile: Profile, script: (world: ClusterWorld) => Promise<void>) {
  const random = new SeededRandom("kafka profile");
  const config = { "min.insync.replicas": "1", "unclean.leader.election.enable": "true" };
  const topic = { partitionCount: 1, replicationFactor: 3, replicas: [1, 2, 3], config };
  const world = threeNodes(random, {
    nodes: [1, 2, 3, 4].map((id) => ({ nodeId: id, isBroker: id < 4, isController: id === 4 })),
    hasSecondDisk: false,
    mayLogErrors: true,
    mayLose: true,
    topics: [{ name: PARTITION.topic, ...topic }],
    config: {
      "holdfast.failure.handling": failureHandlingOf(profile),
      "holdfast.tail.cache.bytes": "0",
      "log.flush.interval.messages": "1",
      "replica.lag.time.max.ms": "3000",
    },
  });
  await runScript(world, random, () => script(world));
}

/** Writes an acks=all record, which the leader acknowledges once its followers have left the ISR. */
async function writeAlone(world: ClusterWorld): Promise<void> {
  const followers = FOLLOWERS.map((id) => world.node(id).machine);
  world.rpc.links.partition([[world.node(1).machine], followers]);
  await write(world, ["a"]);
}

function untilSecondLeads(world: ClusterWorld): Promise<unknown> {
  return until(world, () => world.partitionLeader(PARTITION)?.id === 2, "broker 2 is the leader");
}
