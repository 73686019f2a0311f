import { expect, test } from "vitest";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import { STANDARD_AUTHORIZER } from "../../../src/server/config/keys-authorizer.ts";
import { PERMISSION_TYPES } from "../../../src/server/security/acl/binding.ts";
import { SimClient } from "../../../src/sim/clients/client.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { ANY_ACL } from "../../../src/kit/targets/security/acls.ts";
import { allow, type Client, errorsIn, grant } from "../../support/acls/clients.ts";
import { Requests } from "../../support/acls/requests.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

const OPTIONS = { timeout: 60_000 };

test(
  "a broker that has not learned of a revocation cannot change the metadata for the client",
  OPTIONS,
  () =>
    run(async (world) => {
      const stale = await connect(world, 1);
      expect(await send(stale, APIS.createTopics, "before")).toEqual([]);
      const { options, process } = world.node(1);
      const path = `${options.logDirectory}/__cluster_metadata-0/*.log`;
      process!.faults.setRules([{ path, times: Infinity, fault: { kind: "delay", ms: 60_000 } }]);
      // The broker stops fetching once it waits for this write.
      await send(await connect(world, 2), APIS.deleteTopics, "before");
      await denyEverything(world);

      expect(await send(stale, APIS.deleteAcls, "")).toEqual(["CLUSTER_AUTHORIZATION_FAILED"]);
      await send(stale, APIS.createTopics, "explicit");
      await send(stale, APIS.metadata, "automatic");
      await send(stale, APIS.deleteTopics, PARTITION.topic);
      expect(process!.broker!.metadata!.image.acls.size).toBe(0);
      expect([...world.reference.image.topicsByName.keys()]).toEqual([PARTITION.topic]);
    }),
);

test(
  "a restarting broker enforces the ACLs that it has missed from its first response",
  OPTIONS,
  () =>
    run(async (world) => {
      const node = world.node(1);
      node.kill();
      await denyEverything(world);
      await until(world, () => world.reference.image.brokers.get(1)!.isFenced, "it is fenced");
      world.start(node);
      let client = null;
      while (client === null)
        client = await connect(world, 1).catch(() => world.sleep(1).then(() => null));
      expect(await send(client, APIS.metadata, PARTITION.topic)).toEqual([
        "TOPIC_AUTHORIZATION_FAILED",
      ]);
    }),
);

/** Runs the script on brokers 1 to 3, which have a separate controller and allow everything at first. */
async function run(script: (world: ClusterWorld) => Promise<void>): Promise<void> {
  const random = new SeededRandom("stale ACLs");
  const world = threeNodes(random, {
    nodes: [1, 2, 3, 4].map((id) => ({ nodeId: id, isBroker: id < 4, isController: id === 4 })),
    config: {
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "allow.everyone.if.no.acl.found": "true",
      "auto.create.topics.enable": "true",
    },
  });
  await runScript(world, random, () => script(world));
}

function connect(world: ClusterWorld, nodeId: number): Promise<SimClient> {
  return SimClient.connect(world.net, world.node(nodeId).options.clientPort, "test");
}

async function denyEverything(world: ClusterWorld): Promise<void> {
  const acls = [allow("*", "All Topic"), allow("*", "All Cluster")];
  await grant(
    await connect(world, 2),
    ...acls.map((acl) => ({ ...acl, permissionType: PERMISSION_TYPES.Deny })),
  );
}

async function send(client: Client, api: Api, topic: string): Promise<string[]> {
  const values = { topicId: ZERO_UUID, timeoutMs: 2000, filters: [ANY_ACL] };
  return errorsIn(await new Requests().send(client, { api, values }, api.maxVersion, [topic]));
}
