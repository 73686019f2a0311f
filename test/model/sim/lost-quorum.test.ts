import { expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { STANDARD_AUTHORIZER } from "../../../src/server/config/keys-authorizer.ts";
import { PERMISSION_TYPES } from "../../../src/server/security/acl/binding.ts";
import { SimClient } from "../../../src/sim/clients/client.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import { allow, errorsIn, grant } from "../../support/acls/clients.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

const OPTIONS = { timeout: 60_000 };

test("a former active controller lists reassignments without a quorum", OPTIONS, async () => {
  expect(await listWithoutQuorum({ isAllowed: true })).toMatchObject({
    errorCode: 0,
    topics: [{ name: PARTITION.topic, partitions: [{ addingReplicas: [expect.any(Number)] }] }],
  });
});

test("listing reassignments without a quorum needs Describe on the cluster", OPTIONS, async () => {
  const response = await listWithoutQuorum({ isAllowed: false });
  expect(errorsIn(response)).toEqual(["CLUSTER_AUTHORIZATION_FAILED"]);
  expect(response).toMatchObject({ topics: [] });
});

/**
 * Starts a reassignment to a dead node, so that it cannot complete, and kills a second node. Returns the response to
 * ListPartitionReassignments of the remaining node, which was the active controller.
 */
async function listWithoutQuorum({ isAllowed }: { readonly isAllowed: boolean }): Promise<unknown> {
  const random = new SeededRandom("lost quorum");
  const world = threeNodes(random, {
    config: {
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "allow.everyone.if.no.acl.found": "true",
    },
    topics: [{ name: PARTITION.topic, partitionCount: 1, replicationFactor: 1, config: {} }],
  });
  let response: unknown;
  await runScript(world, random, async () => {
    const metadataOf = (nodeId: number) => world.node(nodeId).process!.broker!.metadata!;
    const survivor = metadataOf(1).controllerId!;
    const { replicas } = world.reference.image.topicsByName.get(PARTITION.topic)!.partitions[0]!;
    const others = [1, 2, 3].filter((id) => id !== survivor);
    const target = others.find((id) => !replicas.includes(id))!;
    const client = await SimClient.connect(
      world.net,
      world.node(survivor).options.clientPort,
      "test",
    );

    world.node(target).kill();
    const partitions = [{ partitionIndex: 0, replicas: [...replicas, target] }];
    const request = { timeoutMs: 2000, topics: [{ name: PARTITION.topic, partitions }] };
    expect(errorsIn(await client.request(APIS.alterPartitionReassignments, 0, request))).toEqual(
      [],
    );
    if (!isAllowed) {
      await grant(client, {
        ...allow("*", "Describe Cluster"),
        permissionType: PERMISSION_TYPES.Deny,
      });
    }
    world.node(others.find((id) => id !== target)!).kill();
    await until(
      world,
      () => metadataOf(survivor).controllerId === null,
      "the controller has resigned",
    );
    response = await client.request(APIS.listPartitionReassignments, 0, {
      timeoutMs: 2000,
      topics: null,
    });
  });
  return response;
}
