import { expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import type { Encodable, Message } from "../../../src/protocol/codec/schema.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { ClusterClient } from "../../../src/sim/clients/cluster-client.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

const { topic: topicName, partitionIndex } = PARTITION;

test(
  "an operator sets, describes and deletes the offsets of share groups on every coordinator",
  { timeout: 120_000 },
  async () => {
    const random = new SeededRandom("share group admin");
    const world = threeNodes(random, {
      config: {
        "offsets.topic.num.partitions": "3",
        "share.coordinator.state.topic.num.partitions": "3",
      },
    });
    await runScript(world, random, async () => {
      const client = new ClusterClient(world.clientWorld("operator"), "operator");
      await client.refresh([topicName]);
      const sendTo = async <Req extends Message, Res extends Message>(
        nodeId: number,
        api: Api<Req, Res>,
        version: number,
        body: Encodable<Req>,
      ) => client.request(await client.broker(nodeId), api, { version, body, timeoutMs: 30_000 });
      const records = buildBatch({
        records: Array.from({ length: 5 }, () => ({ key: null, value: Buffer.from("order") })),
        timestampMs: world.clock.wallMs,
      });
      await sendTo(client.leaderOf(topicName, partitionIndex)!.leaderId, APIS.produce, 9, {
        transactionalId: null,
        acks: -1,
        timeoutMs: 5_000,
        topicData: [{ name: topicName, partitionData: [{ index: partitionIndex, records }] }],
      });

      const { coordinators } = await sendTo(1, APIS.findCoordinator, 6, {
        keyType: 0,
        coordinatorKeys: ["a", "b", "c"],
      });
      expect(new Set(coordinators.map(({ nodeId }) => nodeId)).size).toBe(3);
      for (const { key: groupId, nodeId } of coordinators) {
        const describe = async () => {
          const groups = [{ groupId, topics: [{ topicName, partitions: [partitionIndex] }] }];
          const response = await sendTo(nodeId, APIS.describeShareGroupOffsets, 1, { groups });
          return response.groups[0]!.topics[0]!.partitions[0];
        };
        const alter = async (startOffset: number) => {
          const topics = [{ topicName, partitions: [{ partitionIndex, startOffset }] }];
          const response = await sendTo(nodeId, APIS.alterShareGroupOffsets, 0, {
            groupId,
            topics,
          });
          expect(response).toMatchObject({
            errorCode: 0,
            responses: [{ partitions: [{ errorCode: 0 }] }],
          });
          expect(await describe()).toMatchObject({
            errorCode: 0,
            startOffset,
            lag: 5 - startOffset,
          });
        };
        await alter(3);
        await alter(1);
        await sendTo(nodeId, APIS.deleteShareGroupOffsets, 0, { groupId, topics: [{ topicName }] });
        expect(await describe()).toMatchObject({ errorCode: 0, startOffset: -1, lag: -1 });
        await alter(2);
        const deleted = await sendTo(nodeId, APIS.deleteGroups, 2, { groupsNames: [groupId] });
        expect(deleted.results).toMatchObject([{ errorCode: 0 }]);
        expect(await describe()).toMatchObject({ errorCode: 0, startOffset: -1, lag: -1 });
        await alter(4);
      }
      client.close();
    });
  },
);
