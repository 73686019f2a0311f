import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { formatQuorumState } from "../../../src/raft/log/quorum-state.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import {
  CONTROL_SERVICE,
  type ControlResponse,
  decodeControlResponse,
} from "../../../src/server/peers/control-codec.ts";
import { DEFAULT_CLIENT_CONFIG } from "../../../src/sim/clients/cluster-client.ts";
import { SimConsumer } from "../../../src/sim/clients/consumer.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { SECOND_DIRECTORY } from "../../../src/sim/cluster/plan.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { ReplicaChecks } from "../../sim/workloads/data/replica-checks.ts";
import { checkKillIsDetected } from "../../sim/workloads/data/run.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";
import { batch } from "../../unit/replica/support.ts";

// Scenarios that random seeds once ran into. Each test scripts its scenario and asserts that it occurred,
// because the course of a seed changes with every change to the broker.

const { topic, partitionIndex } = PARTITION;

/** Brokers 1 to 3, and node 4 as the only controller. */
const SEPARATE_CONTROLLER = [1, 2, 3, 4].map((nodeId) => ({
  nodeId,
  isBroker: nodeId < 4,
  isController: nodeId === 4,
}));

/** The partition's leader, its replica there, and the other brokers. */
function leadership(world: ClusterWorld) {
  const leader = must(world.partitionLeader(PARTITION), "the partition has a leader");
  const partition = world.replica(leader, PARTITION);
  if (!(partition instanceof LeaderPartition))
    throw new Error("The leader has not opened the partition");
  return { leader, partition, followers: world.brokers.filter((node) => node !== leader) };
}

/** Appends one record on the current leader and waits for the acknowledgement. */
async function append(world: ClusterWorld, requiredAcks: -1 | 1 = -1): Promise<void> {
  await leadership(world).partition.appendAsLeader(batch(), { requiredAcks, origin: "client" })
    .acked;
}

describe("the broker", { timeout: 60_000 }, () => {
  test("finishes starting when a single-node cluster is stopped during startup", async () => {
    const random = new SeededRandom("stop during startup");
    const world = threeNodes(random, {
      nodes: [{ nodeId: 1, isBroker: true, isController: true }],
      topics: [],
      mayFailToStart: false,
      mayLogErrors: false,
    });
    await runScript(world, random, async () => {
      const node = world.node(1);
      node.kill();
      const started = node.start();
      const process = must(node.process, "the process exists");
      await world.sleep(0.01);
      expect(process.broker).not.toBeNull();
      expect(process.isStarted).toBe(false);
      await Promise.all([node.stop(), started]);
      expect(process.isStarted).toBe(true);
    });
  });

  test("responds NOT_CONTROLLER to requests that reach a controller before it has opened its log", async () => {
    const random = new SeededRandom("request during startup");
    const world = threeNodes(random, { nodes: SEPARATE_CONTROLLER });
    const controller = world.node(4);
    const earlyOutcomes: ControlResponse["outcome"][] = [];
    world.observer = {
      watchRpc: (_node, rpc) => ({
        listen: (address, services) => rpc.listen(address, services),
        open: (address, service, opening, listener) =>
          rpc.open(address, service, opening, {
            onOpen: (answer) => listener.onOpen?.(answer),
            onDrain: () => listener.onDrain?.(),
            onEnd: (end) => listener.onEnd(end),
            onMessage: (message) => {
              if (service === CONTROL_SERVICE && controller.process?.raft === null) {
                earlyOutcomes.push(decodeControlResponse(message).outcome);
              }
              listener.onMessage(message);
            },
          }),
      }),
    };
    await runScript(world, random, async () => {
      // Hide the crash from the brokers. After a refused connection they would stop sending to it.
      world.isolate(controller);
      controller.kill();
      world.start(controller);
      // The controller already listens while it reads its quorum state. The brokers keep sending heartbeats.
      const fault = { kind: "delay", ms: 5_000 } as const;
      controller.process!.faults.setRules([{ path: "quorum-state", fault }]);
      await world.sleep(200);
      world.rpc.links.healAll();
      await until(
        world,
        () => controller.process?.isStarted === true,
        "the controller has started",
      );
      await until(world, isInSync, "the cluster has recovered");
    });
    expect(earlyOutcomes).not.toEqual([]);
    for (const outcome of earlyOutcomes) {
      expect(outcome).toMatchObject({ error: "NOT_CONTROLLER", leader: { leaderId: null } });
    }
  });

  test("with its own metadata.log.dir rejoins the quorum from an epoch that the voters lack", async () => {
    const random = new SeededRandom("separate metadata directory");
    const world = threeNodes(random, {
      nodes: SEPARATE_CONTROLLER,
      topics: [],
      hasSecondDisk: true,
      config: { "log.dirs": SECOND_DIRECTORY, "metadata.log.dir": "/var/lib/holdfast" },
    });
    await runScript(world, random, async () => {
      const broker = world.node(1);
      const quorumEpoch = (): number => world.node(4).process!.raft!.leader.leaderEpoch;
      const leaderEpoch = quorumEpoch() + 5;
      await broker.stop();
      // The broker has learned this epoch from a candidate that then crashed.
      const state = formatQuorumState({
        leaderEpoch,
        leaderId: null,
        voted: null,
        hasOthers: true,
      });
      const path = `${broker.options.logDirectory}/__cluster_metadata-0/quorum-state`;
      broker.disk.durable.openNow(path).writeNow([Buffer.from(state.padEnd(256))], 0);
      world.start(broker);
      await until(world, () => broker.process?.isStarted === true, "the broker has started");
      expect(quorumEpoch()).toBeGreaterThanOrEqual(leaderEpoch);
    });
  });

  test("hands over a partition with a corrupt log as soon as a follower joins the ISR", async () => {
    const random = new SeededRandom("corrupt leader");
    const world = threeNodes(random, {
      nodes: SEPARATE_CONTROLLER,
      hasSecondDisk: false,
      // Only a member of the ISR may take over.
      isElrEnabled: false,
      topics: [
        {
          name: topic,
          partitionCount: 1,
          replicationFactor: 3,
          config: { "min.insync.replicas": "2" },
        },
      ],
      config: {
        "log.flush.interval.messages": "1",
        "replica.lag.time.max.ms": "800",
        "holdfast.tail.cache.bytes": "0",
      },
    });
    await runScript(world, random, async () => {
      const { leader, partition, followers } = leadership(world);
      const isr = (): readonly number[] => world.partition(PARTITION)!.isr;
      await append(world);
      world.rpc.links.partition([[leader.machine], followers.map(({ machine }) => machine)]);
      await until(world, () => isr().length === 1, "the leader is alone in the ISR");

      // Corrupt an uncommitted batch that no follower has, and let a read discover it.
      await append(world, 1);
      const { durable } = leader.disk;
      const path = `${leader.options.logDirectory}/${topic}-0/00000000000000000000.log`;
      durable.openNow(path).writeNow([Buffer.of(0xff)], durable.files().get(path)!.length - 2);
      const read = partition.log.read({
        offset: 1,
        endOffset: 2,
        maxBytes: 1_000,
        minOneBatch: true,
      });
      await expect(read).rejects.toThrow();
      expect(partition.log.corruptRanges).toHaveLength(1);

      // By now the leader's attempts to resign have backed off to intervals of more than 20 s.
      await world.sleep(27_000);
      expect(world.partitionLeader(PARTITION)).toBe(leader);
      world.rpc.links.healAll();
      await until(world, () => isr().some((id) => id !== leader.id), "a follower is in the ISR");
      const hasNewLeader = (): boolean => followers.includes(world.partitionLeader(PARTITION)!);
      await until(world, hasNewLeader, "a follower leads", 2_000);
    });
  });
});

describe("the simulator", { timeout: 60_000 }, () => {
  test("does not count a disk stall of the controller against fast failure detection", async () => {
    const random = new SeededRandom("stalled controller");
    const world = threeNodes(random, { nodes: SEPARATE_CONTROLLER });
    const stallMs = 3_000;
    let fencedAfterMs = 0;
    await runScript(world, random, async () => {
      const fault = { kind: "delay", ms: stallMs } as const;
      world.node(4).process!.faults.setRules([{ operations: ["datasync"], fault }]);
      const killedMs = world.clock.nowMs;
      world.observer = {
        onApplied: (_before, after) => {
          if (after.brokers.get(1)!.isFenced) fencedAfterMs ||= world.clock.nowMs - killedMs;
        },
      };
      await checkKillIsDetected(world, world.node(1));
    });
    expect(fencedAfterMs).toBeGreaterThanOrEqual(stallMs);
  });

  test("does not rewind a consumer when a former leader's fetch response arrives late", async () => {
    const random = new SeededRandom("late fetch response");
    const world = threeNodes(random, {
      nodes: SEPARATE_CONTROLLER,
      clients: { ...DEFAULT_CLIENT_CONFIG, requestTimeoutMs: 60_000 },
    });
    const polledOffsets = (): number[] =>
      world.history.polledBy("consumer", `${topic}-0`).map(({ offset }) => offset);
    // Only consumers check this invariant here, once for each batch that they receive.
    const receivedBatches = (): number => world.result.checkCounts.get("offsets-increase") ?? 0;
    await runScript(world, random, async () => {
      const { leader, followers } = leadership(world);
      await append(world);
      world.isolate(leader);
      leader.process!.gate.close();

      // The unknown topic makes the consumer refresh its metadata while its fetch waits at the paused leader.
      const topics = [topic, "unknown"].map((name) => ({ name, partitionCount: 1 }));
      const bootstrapPorts = followers.map(({ options }) => options.clientPort);
      const consumer = new SimConsumer(
        { ...world.clientWorld("consumer"), topics, bootstrapPorts },
        { name: "consumer" },
      );
      let isOver = false;
      const consuming = consumer.run(() => isOver);
      await until(
        world,
        () => polledOffsets().length === 1,
        "the next leader serves the first record",
      );
      await append(world);
      await until(
        world,
        () => polledOffsets().length === 2,
        "the next leader serves the second record",
      );

      expect(receivedBatches()).toBe(2);
      leader.process!.gate.open();
      await until(world, () => receivedBatches() > 2, "the former leader serves the first record");
      await world.sleep(2_000);
      isOver = true;
      await consuming;
    });
    expect(polledOffsets()).toEqual([0, 1]);
  });

  test("counts a record as committed if its leader resigns in the event that commits it", async () => {
    const random = new SeededRandom("commit and resign");
    const world = threeNodes(random);
    const checks = new ReplicaChecks(world);
    world.observer = checks;
    await runScript(world, random, async () => {
      const { leader, partition } = leadership(world);
      const { topicId } = partition;
      let checkedHighWatermark = -1;
      world.observer = {
        afterEvent: (nodes) => {
          checks.afterEvent(nodes);
          checkedHighWatermark = partition.highWatermark;
        },
      };
      await append(world);
      // The high watermark rose in this very event, and the checks have not run since.
      expect([checkedHighWatermark, partition.highWatermark]).toEqual([0, 1]);
      // Deleting the topic would make the leader resign in the same way.
      partition.resign();
      await world.sleep(1);
      checks.onAck({
        brokerId: leader.id,
        topicId,
        partitionIndex,
        endOffset: 1,
        acks: -1,
        maxAgeMs: 0,
      });
    });
    expect(world.result.checkCounts.get("no-deposed-leader-ack")).toBe(1);
  });
});
