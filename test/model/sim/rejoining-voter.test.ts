import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { ClusterClient } from "../../../src/sim/clients/cluster-client.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { CLUSTER_ID, DEFAULT_PLAN } from "../../../src/sim/cluster/plan.ts";
import { Triggers } from "../../sim/cluster/triggers.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

// Rule `quorum-bootstrap`, for a node of controller.quorum.voters whose disk is replaced.

const LAYOUTS = [
  { name: "with both roles", nodes: DEFAULT_PLAN.nodes },
  {
    name: "that is only a controller",
    nodes: [1, 2, 3, 4].map((id) => ({ nodeId: id, isBroker: id === 4, isController: id < 4 })),
  },
];

async function run(
  config: Record<string, string>,
  script: (world: ClusterWorld, node: ClusterNode) => Promise<void>,
  nodes = DEFAULT_PLAN.nodes,
): Promise<void> {
  const random = new SeededRandom("rejoining voter");
  const world = threeNodes(random, { topics: [], config, nodes });
  await runScript(world, random, () => script(world, world.node(2)));
}

function replaceDisk(world: ClusterWorld, node: ClusterNode): void {
  world.corruptedNodes.add(node.id);
  node.wipe();
  world.start(node);
}

const isVoter = ({ voters }: ClusterWorld, node: ClusterNode): boolean =>
  voters.committed.some(({ directoryId }) => directoryId === node.directoryId);

const failedChecksOf = ({ process }: ClusterNode) =>
  process?.broker?.health().flatMap(({ name, status }) => (status === "failed" ? name : []));

const untilReady = (world: ClusterWorld, node: ClusterNode) =>
  until(world, () => failedChecksOf(node)?.length === 0, `node ${node.id} to be ready`);

async function removeVoter(world: ClusterWorld, { id, directoryId }: ClusterNode): Promise<void> {
  const client = new ClusterClient(world.clientWorld("operator"), "operator");
  const { errorCode } = await client.request(await client.any(), APIS.removeRaftVoter, {
    version: 0,
    body: { clusterId: CLUSTER_ID, voterId: id, voterDirectoryId: directoryId! },
  });
  client.close();
  expect(errorCode).toBe(0);
}

async function expectReadyObserver(world: ClusterWorld, node: ClusterNode): Promise<void> {
  await untilReady(world, node);
  await world.sleep(5_000);
  expect(isVoter(world, node)).toBe(false);
}

/** Starts to collect all warnings. `when` resolves right after the event that makes a condition true. */
function observe(world: ClusterWorld) {
  const triggers = new Triggers(world.clock);
  const warnings: string[] = [];
  world.observer = {
    afterEvent: () => triggers.afterEvent(),
    onWarning: (text) => warnings.push(text),
  };
  return {
    warnings,
    when: async (condition: () => boolean) =>
      expect(await triggers.whenTrue(condition, 30_000)).toBe(true),
    untilWarned: (pattern: RegExp) =>
      until(world, () => warnings.splice(0).some((text) => pattern.test(text)), `${pattern}`),
  };
}

/** Returns a function that restarts the node on the disk that it has now. */
function keepDisk(world: ClusterWorld, node: ClusterNode): () => void {
  const { disk, durableLog, directoryId } = node;
  return () => {
    node.wipe();
    Object.assign(node, { disk, durableLog, directoryId });
    world.start(node);
  };
}

/** Kills one follower and replaces the other's disk, which reaches the leader before it resigns. */
async function replaceDiskWithoutMajority(world: ClusterWorld) {
  const [down, node] = world.controllers.filter((each) => each !== world.leader);
  down!.kill();
  await world.sleep(15_000);
  const restoreDisk = keepDisk(world, node!);
  replaceDisk(world, node!);
  await world.sleep(10_000);
  expect(node!.process?.raft?.nextOffset).toBeGreaterThan(0);
  return { down: down!, node: node!, restoreDisk };
}

describe.each(LAYOUTS)("a static voter $name", { timeout: 60_000 }, ({ nodes }) => {
  const runLayout = (script: Parameters<typeof run>[1]) => run({}, script, nodes);

  test("rejoins after its disk was replaced twice while no majority ran", () =>
    runLayout(async (world) => {
      const { down, node } = await replaceDiskWithoutMajority(world);
      replaceDisk(world, node);
      world.start(down);
      await untilReady(world, node);
      expect(isVoter(world, node)).toBe(true);
    }));

  test("restores the majority when it gets its old disk back", () =>
    runLayout(async (world) => {
      const { node, restoreDisk } = await replaceDiskWithoutMajority(world);
      const { endOffset } = world.reference;
      restoreDisk();
      await until(world, () => world.reference.endOffset > endOffset, "a commit");
      await untilReady(world, node);
    }));

  test("warns at every start if it lost another disk between the removal and the addition", () =>
    runLayout(async (world, node) => {
      const { when, untilWarned } = observe(world);
      const warning = /^node 2.* will not join the quorum by itself/;
      replaceDisk(world, node);
      await when(() => world.leader?.process?.raft?.quorum.voters.length === 2);
      replaceDisk(world, node);
      await untilWarned(warning);
      await node.stop();
      world.start(node);
      await untilWarned(warning);
    }));

  test("warns that it cannot register while no majority runs", () =>
    runLayout(async (world) => {
      const { untilWarned } = observe(world);
      const { node } = await replaceDiskWithoutMajority(world);
      await untilWarned(RegExp(`^node ${node.id} .*Failed to register as a controller.*: \\w`));
    }));

  test("warns once of an error that keeps it from joining, and joins when that ends", () =>
    runLayout(async (world, node) => {
      const { warnings } = observe(world);
      replaceDisk(world, node);
      const fault = { kind: "error", code: "ENOSPC" } as const;
      node.process!.faults.setRules([
        { operations: ["create"], path: "*joining-quorum", times: 20, fault },
      ]);
      await untilReady(world, node);
      expect(isVoter(world, node)).toBe(true);
      expect(warnings.filter((text) => text.includes("Failed to join"))).toEqual([
        expect.stringMatching(/^node 2 warn: Failed to join the controller quorum.*ENOSPC/),
      ]);
    }));

  test("is not ready while it replays an earlier replacement", () =>
    run(
      { "controller.quorum.fetch.max.bytes": "1" },
      async (world, node) => {
        const { when } = observe(world);
        for (let round = 0; round < 2; round++) {
          replaceDisk(world, node);
          await when(() => failedChecksOf(node)?.length === 0);
          expect(isVoter(world, node)).toBe(true);
        }
      },
      nodes,
    ));
});

describe("a static voter whose disk was replaced", { timeout: 60_000 }, () => {
  test.each(["holdfast", "kafka"])("is a voter again once it is ready (%s)", (name) =>
    run(name === "kafka" ? { "holdfast.profile": name } : {}, async (world) => {
      for (const node of world.nodes) {
        replaceDisk(world, node);
        await untilReady(world, node);
        expect(isVoter(world, node)).toBe(true);
        world.corruptedNodes.delete(node.id);
      }
      const leader = must(world.leader, "the quorum has a leader");
      leader.kill();
      await until(world, () => (world.leader ?? leader) !== leader, "another leader");
    }),
  );

  test("registers as a controller, then votes, and only then is unfenced and serves", () =>
    run({}, async (world) => {
      const { when } = observe(world);
      for (const node of [...world.nodes, ...world.nodes]) {
        const broker = () => world.reference.image.brokers.get(node.id)!;
        const controller = () => world.reference.image.controllers.get(node.id)!;
        const oldEpoch = broker().brokerEpoch;
        const oldIncarnationId = controller().incarnationId;
        const oldVoters = world.voters.committed;
        replaceDisk(world, node);
        await when(() => controller().incarnationId !== oldIncarnationId);
        expect(world.voters.committed).toEqual(oldVoters);
        await when(
          () => (broker().brokerEpoch > oldEpoch && !broker().isFenced) || node.process!.isStarted,
        );
        expect(isVoter(world, node)).toBe(true);
        await when(() => node.process!.isStarted);
      }
    }));

  test("votes again while its old broker session still holds the broker id", () =>
    run({ "holdfast.profile": "kafka" }, async (world) => {
      const { when } = observe(world);
      const followers = world.nodes.filter((node) => node !== world.leader);
      for (const node of [...followers, world.leader!]) {
        const { brokerEpoch } = world.reference.image.brokers.get(node.id)!;
        replaceDisk(world, node);
        await when(() => isVoter(world, node));
        expect(world.reference.image.brokers.get(node.id)).toMatchObject({ brokerEpoch });
        expect(node.process!.isStarted).toBe(false);
      }
      for (const node of world.nodes) await untilReady(world, node);
    }));

  test("joins together with another one, in a quorum of five", () =>
    run(
      {},
      async (world) => {
        const replaced = [world.node(1), world.node(2)];
        for (const node of replaced) replaceDisk(world, node);
        for (const node of replaced) await untilReady(world, node);
        expect(world.nodes.filter((node) => isVoter(world, node))).toHaveLength(5);
      },
      [1, 2, 3, 4, 5].map((nodeId) => ({ nodeId, isBroker: true, isController: true })),
    ));

  test("does not serve, and stops on SIGTERM, if the majority fails in the middle of the change", () =>
    run({}, async (world, node) => {
      const { when } = observe(world);
      replaceDisk(world, node);
      await when(() => world.leader?.process?.raft?.quorum.voters.length === 2);
      world.node(1).kill();
      await world.sleep(10_000);
      expect(node.process?.isStarted).toBe(false);
      await node.stop();
      world.start(node);
      world.start(world.node(1));
      await untilReady(world, node);
      expect(isVoter(world, node)).toBe(true);
    }));

  test("finishes the change after a power loss between the removal and the addition", () =>
    run({}, async (world, node) => {
      const { when } = observe(world);
      replaceDisk(world, node);
      await when(() => world.leader?.process?.raft?.quorum.voters.length === 2);
      expect(failedChecksOf(node)).toContain("voter");
      node.powerOff();
      await world.sleep(5_000);
      expect(world.voters.committed).toHaveLength(2);
      world.start(node);
      await untilReady(world, node);
      expect(isVoter(world, node)).toBe(true);
    }));

  test("waits for a majority of the old voters", () =>
    run({}, async (world, node) => {
      world.node(1).kill();
      replaceDisk(world, node);
      await world.sleep(15_000);
      expect(world.leader?.id).toBeUndefined();
      expect(failedChecksOf(node)).toContain("voter");
      world.start(world.node(1));
      await untilReady(world, node);
      expect(isVoter(world, node)).toBe(true);
    }));

  test("stays an observer if auto-join is explicitly off", () =>
    run({ "controller.quorum.auto.join.enable": "false" }, async (world, node) => {
      replaceDisk(world, node);
      await expectReadyObserver(world, node);
    }));

  // With one batch per fetch, the node passes through the voter sets that still have its id.
  test("stays removed through a restart and another replacement", () =>
    run({ "controller.quorum.fetch.max.bytes": "1" }, async (world, node) => {
      replaceDisk(world, node);
      await untilReady(world, node);
      await removeVoter(world, node);
      node.powerOff();
      world.start(node);
      await expectReadyObserver(world, node);
      replaceDisk(world, node);
      await expectReadyObserver(world, node);
    }));
});
