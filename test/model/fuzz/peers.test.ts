import { describe, expect, test, vi } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { uuidFromBytes } from "../../../src/base/ids.ts";
import type { Ports } from "../../../src/base/ports.ts";
import { type Random, SeededRandom } from "../../../src/base/random.ts";
import type { RpcService } from "../../../src/base/rpc.ts";
import type { ReplicaKey } from "../../../src/raft/core/voters.ts";
import { RAFT_SERVICE } from "../../../src/raft/transport/peer-transport.ts";
import { encodeRaftMessage } from "../../../src/raft/transport/raft-codec.ts";
import { encodeHello } from "../../../src/rpc/hello.ts";
import { CONTROL_SERVICE } from "../../../src/server/peers/control-codec.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { createWorld } from "../../../src/sim/cluster/drive.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { CLUSTER_ID, DEFAULT_PLAN } from "../../../src/sim/cluster/plan.ts";
import { PARTITION, runScript } from "../sim/support/three-nodes.ts";
import { pick } from "./mutate.ts";
import { PeerMessages } from "./peer-messages.ts";

// Sends messages with a valid handshake to the services on the controller port of a simulated cluster.

const OUTSIDER_DIRECTORY = uuidFromBytes(Buffer.alloc(16, 99));
const OUTSIDER: ReplicaKey = { nodeId: 99, directoryId: OUTSIDER_DIRECTORY };
const MESSAGE_COUNT = 3_000;
const RUNS = ["first", "second", "third"];

/** Creates three voters and a broker-only node, whose services the test can call directly. */
function setUp(random: Random) {
  const services = new Map<string, ReadonlyMap<string, RpcService>>();
  const wrapPorts = (ports: Ports): Ports => ({
    ...ports,
    openRpc: async (options) => {
      const rpc = await ports.openRpc(options);
      return {
        open: (...call) => rpc.open(...call),
        listen: (address, served) => {
          services.set(address.host, served);
          return rpc.listen(address, served);
        },
      };
    },
  });
  const plan = {
    ...DEFAULT_PLAN,
    nodes: [...DEFAULT_PLAN.nodes, { nodeId: 4, isBroker: true, isController: false }],
    topics: [{ name: PARTITION.topic, partitionCount: 1, replicationFactor: 3, config: {} }],
    mayFailToStart: false,
    stallOneIn: null,
  };
  const world = createWorld(plan, random, { offload: new InlineOffload(), wrapPorts });

  const send = (node: ClusterNode, service: string, from: ReplicaKey, message: Buffer): void => {
    const brokerEpoch = world.reference.image.brokers.get(from.nodeId)?.brokerEpoch ?? 1;
    const bytes = encodeHello({ ...from, clusterId: CLUSTER_ID, brokerEpoch, address: null });
    const admission = services.get(node.machine)!.get(service)!({ bytes, remote: "fuzzer" });
    if (admission.kind !== "admitted") return;
    const stream = { remote: "fuzzer", queuedBytes: 0, send: ignore, end: ignore, destroy: ignore };
    const listener = admission.onStream(stream);
    listener.onMessage(message);
    listener.onEnd({ kind: "ended", message: "ended" });
  };

  const fuzz = async (
    isTarget: (service: string) => boolean,
    senderOf: (voters: readonly ReplicaKey[]) => ReplicaKey,
  ): Promise<void> => {
    for (let count = 0; count < MESSAGE_COUNT; count += 1) {
      const node = pick(random, world.nodes);
      const { quorum } = node.process!.raft!;
      const service = pick(random, [...services.get(node.machine)!.keys()].filter(isTarget));
      const message = new PeerMessages(random, quorum, world.reference.image).for(service);
      send(node, service, senderOf(quorum.voters), message);
      await world.sleep(5);
    }
  };

  const restartAll = (): void => {
    for (const node of world.nodes) node.kill();
    for (const node of world.nodes) world.start(node);
  };
  return { world, send, fuzz, restartAll };
}

describe("the controller port", { timeout: 120_000 }, () => {
  test.each(RUNS)(
    "keeps its leader and epoch whatever a non-member sends (%s run)",
    async (run) => {
      const random = new SeededRandom(`non-member ${run}`);
      const { world, fuzz } = setUp(random);
      await runScript(world, random, async () => {
        const leaders = () => world.nodes.map(({ process }) => process!.raft!.leader);
        const before = leaders();
        // Control requests are left out, because they include legal changes of the voter set.
        await fuzz(
          (service) => service !== CONTROL_SERVICE,
          () => OUTSIDER,
        );
        expect(leaders()).toEqual(before);
        await until(world, isInSync, "all replicas are still in sync");
      });
    },
  );

  test("elects a leader, also after a restart, when a forged vote carries the last epoch", async () => {
    const random = new SeededRandom("last epoch");
    const { world, send, restartAll } = setUp(random);
    await runScript(world, random, async () => {
      const leader = world.leader!;
      const { voters, leaderEpoch } = leader.process!.raft!.quorum;
      const from = voters.find(({ nodeId }) => nodeId !== leader.id)!;
      const message = { epoch: 2 ** 31 - 1, isPreVote: false, lastEpoch: 0, endOffset: 0 };
      const vote = encodeRaftMessage({ kind: "vote", voter: from, ...message });
      send(leader, RAFT_SERVICE, from, vote);
      expect(leader.process!.raft!.leader.leaderEpoch).toBeGreaterThan(leaderEpoch);
      await until(world, isInSync, "the cluster has recovered");
      restartAll();
      await until(world, isInSync, "the cluster has restarted");
    });
  });

  describe.each([
    ["Raft messages", (service: string) => service === RAFT_SERVICE],
    ["control requests", (service: string) => service === CONTROL_SERVICE],
    ["replication messages", (service: string) => service.includes("Replication")],
    ["transaction requests", (service: string) => service.includes("Transactions")],
    ["share requests", (service: string) => service.includes("Shares")],
  ])("under %s that claim to come from a voter", (name, isTarget) => {
    test.each(RUNS)("lets no node crash or fail to restart (%s run)", async (run) => {
      const random = new SeededRandom(`${name} ${run}`);
      const { world, fuzz, restartAll } = setUp(random);
      await runScript(world, random, async () => {
        // The invariants assume honest voters, so only crashes count from here on.
        vi.spyOn(world.result, "check").mockImplementation(ignore);
        vi.spyOn(world.images, "onRecord").mockImplementation(ignore);
        vi.spyOn(world.images, "onApplied").mockImplementation(ignore);
        world.afterEvent = ignore;
        await fuzz(isTarget, (voters) => pick(random, voters));
        await world.sleep(10_000);
        restartAll();
        await world.sleep(10_000);
        expect(world.nodes.filter(({ process }) => !process?.raft)).toEqual([]);
        expect(world.result.events.filter((event) => event.includes("Unexpected"))).toEqual([]);
      });
    });
  });
});
