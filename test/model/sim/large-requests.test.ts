import { expect, test } from "vitest";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import { ANY_ACL } from "../../../src/kit/targets/security/acls.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import type { Struct } from "../../../src/protocol/requests/layout.ts";
import { ConnectionLostError } from "../../../src/sim/clients/client.ts";
import { allow, errorsIn, grant } from "../../support/acls/clients.ts";
import { BROKER_ID, CONTROLLER_ID, NAME, withBusyCluster } from "./support/busy-cluster.ts";

const listOf = <T>(length: number, entryAt: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => entryAt(index));

test("OffsetFetch returns the offsets of a group that it names 40,000 times once", () =>
  withBusyCluster(async ({ connect }) => {
    const client = await connect();
    const groups = listOf(40_000, (index) => ({
      groupId: index < 20_000 ? NAME : "another-consumer-group",
      topics: null,
    }));
    const response = await client.request(APIS.offsetFetch, 8, { groups, requireStable: false });
    expect(response.groups.map(({ topics }) => topics[0]?.partitions.length)).toEqual([
      200,
      undefined,
    ]);
  }));

test("a response beyond the size limit closes its connection", () =>
  withBusyCluster(async ({ connect, requests }) => {
    // Each entry returns 4 KiB of offset metadata.
    const usage = { api: APIS.offsetFetch, values: { partitionIndexes: listOf(30_000, () => 0) } };
    await expect(requests.send(await connect(), usage, 7, [NAME])).rejects.toThrow(
      ConnectionLostError,
    );
  }));

test("a request that is too large to forward closes its connection, and the broker stays active", () =>
  withBusyCluster(async ({ world, connect }) => {
    const client = await connect();
    // The names are within the limits, but the forwarded version adds a topic id to each.
    const topicNames = listOf(16_700, () => "x".repeat(1_000));
    const request = { topicNames, topics: [], timeoutMs: 2 ** 31 - 1 };
    await expect(client.request(APIS.deleteTopics, 1, request)).rejects.toThrow(
      ConnectionLostError,
    );
    await world.sleep(20_000);
    expect(world.reference.image.brokers.get(BROKER_ID)!.isFenced).toBe(false);
  }));

test("the controller replaces a response that is too large to forward with an error", () =>
  withBusyCluster(async ({ connect, requests }) => {
    // The error message of each partition repeats the name.
    const usage = { api: APIS.electLeaders, values: { partitions: listOf(2_000, Number) } };
    const response = await requests.send(await connect(), usage, 2, ["\ufffd".repeat(5_000)]);
    expect(new Set(errorsIn(response))).toEqual(new Set(["UNKNOWN_SERVER_ERROR"]));
  }));

test("a broker retries a forwarded request only while its client is connected", () =>
  withBusyCluster(async ({ world, connect, requests }) => {
    const gone = await connect();
    const patient = await connect();
    world.node(CONTROLLER_ID).kill();
    const usage = { api: APIS.createTopics };
    const abandoned = requests.send(gone, usage, 7, ["abandoned"]);
    const awaited = requests.send(patient, usage, 7, ["awaited"]);
    await world.sleep(500);
    gone.close();
    await expect(abandoned).rejects.toThrow(ConnectionLostError);
    await world.sleep(500);
    world.start(world.node(CONTROLLER_ID));
    expect(errorsIn(await awaited)).toEqual([]);
    await world.sleep(1_000);
    expect(world.reference.image.topicsByName.has("abandoned")).toBe(false);
  }));

test("DeleteAcls rejects more filters than it can compare with every ACL", () =>
  withBusyCluster(async ({ connect }) => {
    const client = await connect();
    await grant(client, ...listOf(800, (index) => allow("more", "Read Topic", `t${index}`)));
    const filters = listOf(25_001, () => ({ ...ANY_ACL, principalFilter: "User:unknown" }));
    const { filterResults } = await client.request(APIS.deleteAcls, 3, { filters });
    expect(errorsIn(filterResults[0])).toEqual(["POLICY_VIOLATION"]);
  }));

test("a Fetch that repeats a partition lists a limited number of aborted transactions", () =>
  withBusyCluster(async ({ connect, requests }) => {
    const client = await connect();
    const send = (api: Api, version: number, values: Struct) =>
      requests.send(client, { api, values }, version, [NAME]);
    const producers = [];
    for (const transactionalId of listOf(100, String)) {
      const ids = await send(APIS.initProducerId, 4, {
        transactionalId,
        producerId: -1,
        producerEpoch: -1,
      });
      const producer = { transactionalId, ...ids };
      const batch = { records: [{ key: null, value: null }], timestampMs: 0, baseSequence: 0 };
      const records = buildBatch({ ...batch, ...ids, isTransactional: true });
      await send(APIS.produce, 12, { ...producer, index: 1, records });
      producers.push(producer);
    }
    for (const producer of producers) await send(APIS.endTxn, 5, producer);
    // All 100 transactions were open at this offset.
    const partitions = listOf(4_000, () => ({
      partition: 1,
      fetchOffset: 99,
      partitionMaxBytes: 100,
    }));
    const { responses } = await client.request(APIS.fetch, 4, {
      maxWaitMs: 10_000,
      minBytes: 1,
      isolationLevel: 1,
      topics: [{ topic: NAME, topicId: ZERO_UUID, partitions }],
      forgottenTopicsData: [],
    });
    const aborted = responses[0]!.partitions.flatMap((each) => each.abortedTransactions ?? []);
    expect(aborted.length).toBe(100_000);
  }));

test("DeleteRecords acts only on the last entry of a repeated partition", () =>
  withBusyCluster(async ({ connect }) => {
    const client = await connect();
    const topics = [9, 5].map((offset) => ({
      name: NAME,
      partitions: [{ partitionIndex: 0, offset }],
    }));
    const response = await client.request(APIS.deleteRecords, 2, { topics, timeoutMs: 5_000 });
    expect(response.topics).toMatchObject([{ partitions: [{ lowWatermark: 5, errorCode: 0 }] }]);
  }));
