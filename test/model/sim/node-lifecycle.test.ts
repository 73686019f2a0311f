import { describe, expect, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { type Broker, createBroker } from "../../../src/server/broker.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { ClusterClient } from "../../../src/sim/clients/cluster-client.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { ProcessClock } from "../../../src/sim/runtime/clock.ts";
import { FaultyDisk } from "../../../src/storage/disk/faulty-disk.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

describe("a node of a multi-node cluster", { timeout: 60_000 }, () => {
  test("logs no warning when all brokers create __consumer_offsets at once", async () => {
    const random = new SeededRandom("concurrent creation");
    const world = threeNodes(random);
    const warnings: string[] = [];
    await runScript(world, random, async () => {
      const cluster = new ClusterClient(world.clientWorld("finder"), "finder");
      await cluster.refresh([]);
      const clients = await Promise.all(world.brokers.map(({ id }) => cluster.broker(id)));
      expect(world.reference.image.topicsByName.has("__consumer_offsets")).toBe(false);
      world.observer = { onWarning: (text) => warnings.push(text) };
      const request = { key: "group", keyType: 0, coordinatorKeys: [] };
      const responses = await Promise.all(
        clients.map((client) => client.request(APIS.findCoordinator, 3, request)),
      );
      expect(responses.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0]);
      world.observer = {};
      cluster.close();
    });
    expect(warnings).toEqual([]);
  });

  test("does not warn of a controlled shutdown that is disabled", async () => {
    const random = new SeededRandom("uncontrolled shutdown");
    const world = threeNodes(random, { config: { "controlled.shutdown.enable": "false" } });
    const warnings: string[] = [];
    await runScript(world, random, async () => {
      world.observer = { onWarning: (text) => warnings.push(text) };
      await world.node(3).stop();
      world.observer = {};
      await world.node(3).start();
      await until(world, isInSync, "all replicas are in sync again");
    });
    expect(warnings.join("\n")).not.toContain("Controlled shutdown");
  });

  test("can be closed by its host after its metadata log has failed", async () => {
    const random = new SeededRandom("embedded broker");
    const nodes = [1, 2, 3, 4].map((nodeId) => ({
      nodeId,
      isBroker: nodeId < 4,
      isController: nodeId === 4,
    }));
    const world = threeNodes(random, { nodes });
    const offload = new InlineOffload();
    await runScript(world, random, async () => {
      const node = world.node(3);
      node.kill();
      node.cleanStarts.push(false);
      const clock = new ProcessClock(world.clock);
      const disk = new FaultyDisk({ disk: node.disk.process(), clock });
      const rpc = world.rpc.host(node.machine);
      const ports = { clock, disk, offload, net: world.net.host(), logger: SILENT_LOGGER };
      const broker: Broker = await createBroker(
        { ...ports, random: random.fork("embedded"), openRpc: () => Promise.resolve(rpc) },
        node.options.config,
        { onMetadataLost: () => void broker.close().catch(ignore) },
      );
      await broker.start();
      const fault = { kind: "error", code: "EIO" } as const;
      disk.setRules([{ path: "__cluster_metadata-0/*", times: Infinity, fault }]);
      // Fencing this broker writes to the metadata log.
      world.node(2).kill();
      await world.sleep(30_000);
      // The node can start again only if the embedded broker has released its ports and directories.
      await Promise.all([node.start(), world.node(2).start()]);
      await until(world, isInSync, "all replicas are in sync again");
    });
  });
});
