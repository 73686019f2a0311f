import { describe, expect, test } from "vitest";
import { type Uuid, ZERO_UUID } from "../../../../src/base/ids.ts";
import { randomBelow } from "../../../../src/base/random.ts";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import type { RaftClient, RaftListener } from "../../../../src/raft/raft-client.ts";
import { ProducerIdManager } from "../../../../src/server/lifecycle/producer-id-manager.ts";
import { clusterOverrides, topicOverrides } from "../../../../src/server/metadata/image.ts";
import { TopicConfigs } from "../../../../src/server/metadata/topic-configs.ts";
import { breakable, fillable, SimWorld } from "../../../support/sim-world.ts";
import { topic, uuid } from "../controller/cluster-image.ts";
import { createTopics, deleteTopics } from "../controller/fake-controller.ts";
import { openManager, startNode } from "./sim-node.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { volume } from "../../../support/volume.ts";

const NOW = { validateOnly: false, timeoutMs: 30_000 };
const byName = (name: string) => ({ name, topicId: ZERO_UUID });

describe("a controller command", () => {
  test("survives any power loss once acknowledged, with the same topic id", async () => {
    for (let seed = 0; seed < volume(40); seed += 1) {
      const world = new SimWorld(seed);
      /** The acknowledged id of each topic by name, or null if its deletion was acknowledged. */
      const acknowledged = new Map<string, Uuid | null>();
      const unknown = new Set<string>();
      for (let round = 0; round < 3; round += 1) {
        const { manager } = await startNode(world);
        check(manager.image.topicsByName, acknowledged, unknown);
        for (let index = 0; index < 6; index += 1) {
          const name = `t${randomBelow(world.random, 8)}`;
          const isThere = manager.image.topicsByName.has(name);
          unknown.add(name);
          const done = isThere
            ? deleteTopics(manager, [byName(name)], NOW)
            : createTopics(manager, [topic(name)], NOW);
          void done.then(([result]) => {
            if (result?.errorCode !== 0) return;
            acknowledged.set(name, isThere ? null : result.topicId);
            unknown.delete(name);
          });
          await world.steps(randomBelow(world.random, 25));
        }
        world.losePower();
      }
      const { manager } = await startNode(world);
      check(manager.image.topicsByName, acknowledged, unknown);
      expect(acknowledged.size).toBeGreaterThan(0);
    }
  });

  test("never reuses a producer id across crashes and power losses", async () => {
    const seen = new Set<number>();
    const world = new SimWorld(1);
    let largest = -1;
    for (let round = 0; round < 12; round += 1) {
      const { lifecycle } = await startNode(world);
      const ids = new ProducerIdManager(() => lifecycle.allocateProducerIds());
      const given: number[] = [];
      for (let index = 0; index < 1_500; index += 1) {
        void ids.next().then(
          (id) => given.push(id),
          () => undefined,
        );
      }
      await world.steps(randomBelow(world.random, 40));
      for (const id of given) {
        expect(seen.has(id)).toBe(false);
        seen.add(id);
        expect(id).toBeGreaterThan(largest);
      }
      largest = given.reduce((a, b) => Math.max(a, b), largest);
      if (round % 2 === 0) world.kill();
      else world.losePower();
    }
    expect(seen.size).toBeGreaterThan(1_500);
  });

  test("never allocates a producer id that occurs in a log from another cluster", async () => {
    const world = new SimWorld(4);
    const { manager, lifecycle } = await startNode(world);
    let known = -1;
    const ids = new ProducerIdManager(
      () => lifecycle.allocateProducerIds(known),
      () => (known < manager.image.nextProducerId ? -1 : known),
    );
    expect(await world.run(ids.next())).toBe(0);
    known = 700;
    expect(await world.run(ids.next())).toBe(1);
    known = 123_456;
    expect(await world.run(ids.next())).toBe(123_457);
    expect(await world.run(ids.next())).toBe(123_458);
    expect(manager.image.nextProducerId).toBeGreaterThan(123_458);
  });

  test("responds only after this broker has applied it", async () => {
    const world = new SimWorld(2);
    const { manager, host } = await startNode(world);
    const create = async () => {
      const results = await createTopics(manager, [topic("x", { numPartitions: 40 })], NOW);
      expect(host.led.size).toBe(40);
      expect(manager.image.topicsByName.get("x")?.partitions).toHaveLength(40);
      return results;
    };
    const [created] = await world.run(create());
    expect(created?.errorCode).toBe(0);
    const remove = async () => {
      const results = await deleteTopics(manager, [byName("x")], NOW);
      expect(host.led.size).toBe(0);
      expect(manager.image.topicsByName.has("x")).toBe(false);
      return results;
    };
    expect((await world.run(remove()))[0]?.errorCode).toBe(0);
  });

  test("returns REQUEST_TIMED_OUT after its timeout, but still takes effect", async () => {
    const world = new SimWorld(3);
    const { manager } = await startNode(world);
    const [result] = await world.run(createTopics(manager, [topic("x")], { ...NOW, timeoutMs: 0 }));
    expect(errorName(result!.errorCode)).toBe("REQUEST_TIMED_OUT");
    const again = await world.run(createTopics(manager, [topic("x")], NOW));
    expect(errorName(again[0]!.errorCode)).toBe("TOPIC_ALREADY_EXISTS");
    expect((await world.run(manager.ensureTopics(["x"], NOW, UNRESTRICTED))).size).toBe(0);
    expect(manager.image.topicsByName.has("x")).toBe(true);
  });

  test("sees the uncommitted effects of earlier commands", async () => {
    const world = new SimWorld(4);
    const { manager } = await startNode(world);
    const results = await world.run(
      Promise.all([
        createTopics(manager, [topic("x")], NOW),
        createTopics(manager, [topic("x")], NOW),
        deleteTopics(manager, [byName("x")], NOW),
        createTopics(manager, [topic("x")], NOW),
      ]),
    );
    expect(results.map(([result]) => errorName(result!.errorCode))).toEqual([
      "NONE",
      "TOPIC_ALREADY_EXISTS",
      "NONE",
      "NONE",
    ]);
  });
});

describe("ensureTopics", () => {
  test("creates a topic once for concurrent callers, and resolves once it has a leader", async () => {
    const world = new SimWorld(5);
    const { manager, host } = await startNode(world);
    const requests = Array.from({ length: 5 }, async () => {
      const errors = await manager.ensureTopics(["x", "a b"], NOW, UNRESTRICTED);
      expect([...errors.keys()]).toEqual(["a b"]);
      expect(host.led.has("x-0")).toBe(true);
      expect(manager.image.topicsByName.has("x")).toBe(true);
    });
    await world.run(Promise.all(requests));
    expect(host.events.filter((event) => event.startsWith("lead x-0"))).toHaveLength(1);
  });

  test("creates __transaction_state compacted, with its own min ISR and no unclean elections", async () => {
    const world = new SimWorld(6);
    const { manager } = await startNode(world);
    await world.run(manager.ensureInternalTopic("__transaction_state"));
    expect(manager.image.topicsByName.get("__transaction_state")?.partitions).toHaveLength(2);
    expect(Object.fromEntries(topicOverrides(manager.image, "__transaction_state"))).toEqual({
      "cleanup.policy": "compact",
      "compression.type": "uncompressed",
      "segment.bytes": "104857600",
      "min.insync.replicas": "1",
      "unclean.leader.election.enable": "false",
    });
  });

  test("creates __consumer_offsets with its own config and starts the coordinator on it", async () => {
    const world = new SimWorld(6);
    const { manager, host } = await startNode(world);
    await world.run(manager.ensureInternalTopic("__consumer_offsets"));
    const offsets = manager.image.topicsByName.get("__consumer_offsets");
    expect(offsets?.partitions).toHaveLength(3);
    expect([...topicOverrides(manager.image, "__consumer_offsets")]).toEqual([
      ["cleanup.policy", "compact"],
      ["compression.type", "producer"],
      ["segment.bytes", "104857600"],
    ]);
    expect(host.events.filter((event) => event.startsWith("coordinate")).sort()).toEqual([
      "coordinate 0 0",
      "coordinate 1 0",
      "coordinate 2 0",
    ]);
    await world.run(manager.ensureInternalTopic("__consumer_offsets"));
    await world.run(deleteTopics(manager, [byName("__consumer_offsets")], NOW));
    expect(host.events.slice(-6).sort()).toEqual([
      "remove __consumer_offsets-0",
      "remove __consumer_offsets-1",
      "remove __consumer_offsets-2",
      "resign 0",
      "resign 1",
      "resign 2",
    ]);
  });
});

describe("broker startup", () => {
  test("bumps the broker epoch and every leader epoch after a kill", async () => {
    const world = new SimWorld(7);
    const first = await startNode(world);
    await world.run(createTopics(first.manager, [topic("x", { numPartitions: 2 })], NOW));
    world.kill();
    const second = await startNode(world);
    expect(second.brokerEpoch).toBeGreaterThan(first.brokerEpoch);
    // Each partition is opened once, in the current leader epoch.
    expect(second.host.events.sort()).toEqual(["lead x-0 2", "lead x-1 2"]);
  });

  test("keeps the leader epochs after a clean shutdown", async () => {
    const world = new SimWorld(8);
    const first = await startNode(world);
    await world.run(createTopics(first.manager, [topic("x")], NOW));
    expect(first.lifecycle.brokerEpoch).toBe(first.brokerEpoch);
    await world.run(first.manager.close());
    world.kill();
    const second = await startNode(world, { previousBrokerEpoch: first.brokerEpoch });
    expect(second.host.events).toEqual(["lead x-0 0"]);
  });

  test("keeps the first controller's min.insync.replicas in a multi-node cluster, whatever the static config says later", async () => {
    const world = new SimWorld(14);
    const alone = (value: string | null) => ({
      topicConfigs: new TopicConfigs((key) => (key === "min.insync.replicas" ? value : null)),
    });
    const having = (value: string | null) => ({
      ...alone(value),
      fetchLogEnds: () => Promise.reject(new Error("connection refused")),
    });
    for (const settings of [alone("1"), having(null)]) {
      const { manager } = await startNode(world, settings);
      expect(clusterOverrides(manager.image).size).toBe(0);
      world.kill();
    }
    const first = await startNode(world, having("2"));
    await world.run(createTopics(first.manager, [topic("x")], NOW));
    expect(first.host.led.get("x-0")).toMatchObject({ minInsyncReplicas: 2 });
    world.kill();
    const second = await startNode(world, having("1"));
    expect(second.host.led.get("x-0")).toMatchObject({ minInsyncReplicas: 2 });
  });

  test("deletes leftovers of deleted topics but keeps unknown partitions", async () => {
    const world = new SimWorld(9);
    const { manager } = await startNode(world);
    const [created] = await world.run(createTopics(manager, [topic("gone")], NOW));
    await world.run(createTopics(manager, [topic("kept")], NOW));
    const kept = manager.image.topicsByName.get("kept")!.topicId;
    await world.run(deleteTopics(manager, [byName("gone")], NOW));
    world.kill();
    const deleted: string[] = [];
    await startNode(world, {
      storedPartitions: {
        partitionsOnDisk: () => [
          { topic: "gone", partitionIndex: 0, topicId: created!.topicId },
          { topic: "kept", partitionIndex: 0, topicId: kept },
          { topic: "strange", partitionIndex: 0, topicId: uuid() },
        ],
        deleteLog: (name, partitionIndex) => {
          deleted.push(`${name}-${partitionIndex}`);
          return Promise.resolve();
        },
        setAside: () => Promise.resolve(),
      },
    });
    expect(deleted).toEqual(["gone-0"]);
  });

  test("commits a partition's log directory before acknowledging its topic", async () => {
    const world = new SimWorld(10);
    const directories = [uuid(), uuid()];
    const logDirs = directories;
    const directoryOf = (_topic: string, index: number) => directories[index % 2]!;
    const { manager } = await startNode(world, { logDirs, directoryOf });
    await world.run(createTopics(manager, [topic("x", { numPartitions: 2 })], NOW));
    world.losePower();
    const again = await startNode(world, { logDirs: [directories[0]!, uuid()], directoryOf });
    const { partitions } = again.manager.image.topicsByName.get("x")!;
    expect(partitions.map(({ leader }) => leader)).toEqual([1, -1]);
  });

  test("retries a directory assignment that failed because the metadata disk was full", async () => {
    const world = new SimWorld(13);
    const logDirs = [uuid(), uuid()];
    const disks: ReturnType<typeof fillable>[] = [];
    const { manager, raft } = await startNode(world, {
      logDirs,
      directoryOf: () => logDirs[1]!,
      wrapDisk: (disk) => {
        disks.push(fillable(disk));
        return disks[0]!.disk;
      },
    });
    const creating = createTopics(manager, [topic("x")], NOW);
    const { highWatermark } = raft;
    while (raft.highWatermark === highWatermark) await world.steps(1);
    disks[0]!.setFull(true);
    while (raft.log.failure === null) await world.steps(1);
    disks[0]!.setFull(false);
    await world.run(raft.log.recover());
    expect(errorName((await world.run(creating))[0]!.errorCode)).toBe("KAFKA_STORAGE_ERROR");
    await world.steps(1_000);
    const [partition] = manager.image.topicsByName.get("x")!.partitions;
    expect(partition?.directories).toEqual([logDirs[1]]);
  });

  test("rejects pending and new commands after the metadata log has failed", async () => {
    const world = new SimWorld(11);
    let breakSyncs: (() => void) | null = null;
    const { manager, lifecycle } = await startNode(world, {
      wrapDisk: (disk) => {
        const bent = breakable(disk);
        ({ breakSyncs } = bent);
        return bent.disk;
      },
    });
    breakSyncs!();
    const [created] = await world.run(createTopics(manager, [topic("x")], NOW));
    expect(errorName(created!.errorCode)).toBe("KAFKA_STORAGE_ERROR");
    const [rejected] = await world.run(createTopics(manager, [topic("y")], NOW));
    expect(errorName(rejected!.errorCode)).toBe("NOT_CONTROLLER");
    await expect(world.run(lifecycle.allocateProducerIds())).rejects.toMatchObject({
      errorName: "NOT_CONTROLLER",
    });
    expect(manager.image.topicsByName.size).toBe(0);
  });

  test("waits for commits again after the metadata log recovers, even as a follower", async () => {
    const world = new SimWorld(12);
    const listeners: RaftListener[] = [];
    const raft = { start: (listener: RaftListener) => Promise.resolve(listeners.push(listener)) };
    const process = world.startProcess();
    const manager = await world.run(openManager(process, raft as unknown as RaftClient));
    const listener = listeners[0]!;
    listener.onFailure(new Error("no space left on device"));
    await expect(manager.whenCommitted(7)).rejects.toMatchObject({
      errorName: "KAFKA_STORAGE_ERROR",
    });
    listener.onLeaderChange({ leaderId: 2, leaderEpoch: 3 });
    const committed = manager.whenCommitted(7);
    const batch = { baseOffset: 0, lastOffset: 7, leaderEpoch: 3, timestampMs: 0, records: [] };
    listener.onCommitted([batch]);
    await committed;
  });
});

function check(
  topics: ReadonlyMap<string, { readonly topicId: Uuid }>,
  acknowledged: ReadonlyMap<string, Uuid | null>,
  unknown: Set<string>,
): void {
  for (const [name, topicId] of acknowledged) {
    if (unknown.has(name)) continue;
    expect(topics.get(name)?.topicId ?? null).toBe(topicId);
  }
  // An unacknowledged command may or may not have taken effect. Adopt whichever state survived.
  for (const name of unknown) {
    (acknowledged as Map<string, Uuid | null>).set(name, topics.get(name)?.topicId ?? null);
  }
  unknown.clear();
}
