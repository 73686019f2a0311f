// The share consumers of three libraries on three nodes, of Holdfast and of Apache Kafka.
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { SHARE_GROUP_STATE_TOPIC } from "../../../src/protocol/topic-names.ts";
import { START_TIMEOUT_MS, startNodes } from "../../support/clusters.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { checkAcknowledgements, checkAudit } from "./acknowledgements.ts";
import { BROKER_CONFIG, createQueue, LIBRARIES, untilFinished, Worker } from "./workers.ts";

const GROUP = "orders";
const PARTITION_COUNT = 3;
const SLOW = { timeoutMs: START_TIMEOUT_MS };

describe.each([
  ["the durable profile", { profile: "durable" }],
  ["the kafka profile", { profile: "kafka" }],
  ["Apache Kafka", { target: "kafka" }],
] as const)("%s", (_name, options) => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await startCluster({ ...options, nodes: 3, config: BROKER_CONFIG, ...SLOW });
    return () => cluster.close();
  });

  test.each(LIBRARIES)("%s accepts, releases and rejects records", async (library) => {
    await checkAcknowledgements(cluster, library);
    await checkAudit(cluster, `jobs-${library}`);
  });

  test("one group of all libraries gets every record, and none after its accept, while a leader and both coordinators are killed", async () => {
    // No record may reach the limit of deliveries, after which the group would rightly give it up.
    const config = { "share.record.lock.duration.ms": "15000", "share.delivery.count.limit": "10" };
    await createQueue(cluster, GROUP, config, { partitions: PARTITION_COUNT });
    await using stack = new AsyncDisposableStack();
    const workers = LIBRARIES.map((library) => stack.use(new Worker(library, cluster, GROUP)));
    const producer = kafkaClient(...cluster.brokers).producer();
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    const send = (id: string) =>
      producer.send({ topic: GROUP, messages: [{ key: id, value: "accept" }] });
    const traffic = cluster.keepSending(GROUP, send, { ratePerSecond: 50 });
    const untilAllWork = async (): Promise<void> => {
      await traffic.waitForAcks(50, SLOW);
      for (const worker of workers) {
        const count = worker.printed("done").length;
        await worker.until(
          () => worker.printed("done").length > count,
          `${worker.name} accepts a record`,
        );
      }
    };

    await untilAllWork();
    for (const findVictim of [
      () => cluster.leaderOf(GROUP, 0, SLOW),
      () => cluster.leaderOf(SHARE_GROUP_STATE_TOPIC, 0, SLOW),
      () => cluster.coordinatorOf({ group: GROUP, ...SLOW }),
    ]) {
      const victim = await findVictim();
      await victim.kill();
      await untilAllWork();
      await startNodes([victim]);
      await cluster.waitUntilHealthy(SLOW);
    }
    expect((await traffic.stop(SLOW)).lost).toEqual([]);
    await untilFinished(cluster, GROUP, workers, PARTITION_COUNT);
    for (const worker of workers) await worker.leave();

    const stored = (await cluster.readTopic(GROUP)).map(
      ({ partition, offset }) => `${partition}@${offset}`,
    );
    const delivered = workers
      .flatMap((worker) => worker.printed("got"))
      .map((line) => line.split(" ")[0]);
    expect(new Set(delivered)).toEqual(new Set(stored));
    // A worker accepts each delivery, so a delivery after a confirmed accept would be confirmed again.
    const done = workers.flatMap((worker) => worker.printed("done"));
    expect(done.filter((id, index) => done.indexOf(id) !== index)).toEqual([]);
  });
});
