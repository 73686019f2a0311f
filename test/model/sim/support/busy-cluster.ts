import { expect } from "vitest";
import { SeededRandom } from "../../../../src/base/random.ts";
import { type Api, APIS } from "../../../../src/protocol/apis.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import type { Struct } from "../../../../src/protocol/requests/layout.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/server/config/keys-authorizer.ts";
import { SimClient } from "../../../../src/sim/clients/client.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import { allow, errorsIn, grant } from "../../../support/acls/clients.ts";
import { Requests } from "../../../support/acls/requests.ts";
import { runScript, threeNodes } from "./three-nodes.ts";

/** The name of the topic, the group and the transactional id that have much state. */
export const NAME = "busy";
export const BROKER_ID = 1;
export const CONTROLLER_ID = 2;

const INDEXES = Array.from({ length: 200 }, (_, index) => index);

export interface BusyCluster {
  readonly world: ClusterWorld;
  readonly requests: Requests;
  readonly connect: () => Promise<SimClient>;
}

/**
 * Runs a script on a broker with a separate controller. They have 200 each of partitions, offsets,
 * producers, partitions in a transaction, group configs and ACLs.
 */
export async function withBusyCluster(
  script: (cluster: BusyCluster) => Promise<void>,
): Promise<void> {
  const random = new SeededRandom("busy cluster");
  const world = threeNodes(random, {
    nodes: [
      { nodeId: BROKER_ID, isBroker: true, isController: false },
      { nodeId: CONTROLLER_ID, isBroker: false, isController: true },
    ],
    topics: [],
    config: {
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "allow.everyone.if.no.acl.found": "true",
      "auto.create.topics.enable": "false",
      "min.insync.replicas": "1",
      "offsets.topic.num.partitions": "1",
      "offsets.topic.replication.factor": "1",
      "transaction.state.log.num.partitions": "1",
      "transaction.state.log.replication.factor": "1",
      "transaction.state.log.min.isr": "1",
      "log.retention.ms": "-1",
    },
  });
  const connect = () =>
    SimClient.connect(world.net, world.node(BROKER_ID).options.clientPort, "test");
  const cluster = { world, requests: new Requests(), connect };
  await runScript(world, random, async () => {
    await createState(cluster);
    await script(cluster);
  });
}

async function createState({ world, requests, connect }: BusyCluster): Promise<void> {
  const client = await connect();
  const send = async (api: Api, version: number, values: Struct, names = [NAME]) => {
    const response = await requests.send(client, { api, values }, version, names);
    expect(errorsIn(response), api.name).toEqual([]);
    return response;
  };
  await requests.createResources(client, [NAME], async (isDone) => {
    while (!(await isDone())) await world.sleep(100);
  });
  await send(APIS.createPartitions, 3, { count: INDEXES.length, assignments: null });
  const committedMetadata = "m".repeat(4096);
  const offsets = INDEXES.map((partitionIndex) => ({
    partitionIndex,
    committedOffset: 0,
    committedMetadata,
  }));
  await send(APIS.offsetCommit, 8, { memberId: "", partitions: offsets });
  for (const batch of INDEXES.map(firstBatchOf)) {
    await send(APIS.produce, 9, { transactionalId: null, partitionData: [batch] });
  }
  const producer = await send(APIS.initProducerId, 4, { producerId: -1, producerEpoch: -1 });
  await send(APIS.addPartitionsToTxn, 4, { ...producer, partitions: INDEXES });
  const configs = [{ name: "consumer.session.timeout.ms", value: "50000", configOperation: 0 }];
  const groups = INDEXES.map((index) => `name-${index}`);
  await send(APIS.incrementalAlterConfigs, 1, { resourceType: 32, configs }, groups);
  await grant(client, ...INDEXES.map((index) => allow("other", "Read Topic", `other-${index}`)));
}

/** Adds 200 members to the group, which then rejects offsets from other clients. */
export async function joinMembers({ requests, connect }: BusyCluster): Promise<void> {
  const protocols = [{ name: "range", metadata: Buffer.alloc(6) }];
  const values = {
    memberId: "",
    sessionTimeoutMs: 600_000,
    rebalanceTimeoutMs: 600_000,
    protocols,
  };
  const joined = INDEXES.map(async () =>
    requests.send(await connect(), { api: APIS.joinGroup, values }, 3, [NAME]),
  );
  expect(errorsIn(await Promise.all(joined))).toEqual([]);
}

function firstBatchOf(producerId: number): Struct {
  const producer = { producerId: 1000 + producerId, producerEpoch: 0, baseSequence: 0 };
  const records = [{ key: null, value: null }];
  return { index: 0, records: buildBatch({ records, timestampMs: 0, ...producer }) };
}
