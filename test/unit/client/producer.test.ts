import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../../src/client/cluster-client.ts";
import { PartitionProducer } from "../../../src/client/producer.ts";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { codecFor } from "../../../src/protocol/codec/codec.ts";
import { errorCode, type ErrorName } from "../../../src/protocol/errors/kafka-error.ts";
import { decodeRequestHeader } from "../../../src/protocol/header.ts";
import { batchBaseSequence, batchProducerId } from "../../../src/protocol/records/batch.ts";
import { FakeBroker } from "./fake-broker.ts";

const record = { key: null, value: Buffer.from("a") };

/** Starts a broker that handles the Produce requests as `script` says, and lists them as "producer id/sequence". */
async function start(script: readonly (ErrorName | "disconnect")[]) {
  const broker = await FakeBroker.start();
  const attempts: string[] = [];
  let producerId = 0;
  broker.on(APIS.metadata, ({ respond }) => {
    const partitions = [
      {
        errorCode: 0,
        partitionIndex: 0,
        leaderId: 1,
        replicaNodes: [1],
        isrNodes: [1],
        offlineReplicas: [],
      },
    ];
    respond({
      brokers: [{ nodeId: 1, ...broker.address }],
      topics: [{ errorCode: 0, name: "in", topicId: ZERO_UUID, partitions }],
    });
  });
  broker.on(APIS.initProducerId, ({ respond }) =>
    respond({ throttleTimeMs: 0, errorCode: 0, producerId: ++producerId, producerEpoch: 0 }),
  );
  broker.on(APIS.produce, ({ frame, socket, respond }) => {
    const { apiVersion, bodyOffset } = decodeRequestHeader(frame);
    const { topicData } = codecFor(APIS.produce.request, apiVersion).decode(frame, bodyOffset);
    const batch = topicData[0]!.partitionData[0]!.records!;
    const action = script[attempts.length] ?? "NONE";
    const baseOffset = 10 * attempts.push(`${batchProducerId(batch)}/${batchBaseSequence(batch)}`);
    if (action === "disconnect") socket.destroy();
    else
      respond({
        responses: [
          {
            name: "in",
            partitionResponses: [
              { index: 0, errorCode: errorCode(action), baseOffset, recordErrors: [] },
            ],
          },
        ],
        nodeEndpoints: [],
      });
  });
  const client = new ClusterClient({
    bootstrapServers: [broker.address],
    clientId: "test",
    timeoutMs: 30_000,
  });
  onTestFinished(() => client.close());
  const producer = new PartitionProducer(
    client,
    { topic: "in", partition: 0 },
    new AbortController().signal,
  );
  return { attempts, producer };
}

test("retries a batch with the same sequence number before it sends the next", async () => {
  const { attempts, producer } = await start(["disconnect", "NOT_LEADER_OR_FOLLOWER"]);
  const first = producer.send(record);
  await setImmediate();
  // The records of one tick share a batch.
  expect(await Promise.all([first, producer.send(record), producer.send(record)])).toEqual([
    30, 40, 41,
  ]);
  await producer.send(record);
  expect(attempts).toEqual(["1/0", "1/0", "1/0", "1/1", "1/3"]);
});

test("fails a batch whose sequence the log has lost, and goes on with a new producer id", async () => {
  const { attempts, producer } = await start(["OUT_OF_ORDER_SEQUENCE_NUMBER"]);
  const first = producer.send(record);
  const second = setImmediate().then(() => producer.send(record));
  const results = await Promise.allSettled([first, second]);
  expect(results.map(({ status }) => status)).toEqual(["rejected", "fulfilled"]);
  expect(attempts).toEqual(["1/0", "2/0"]);
});
