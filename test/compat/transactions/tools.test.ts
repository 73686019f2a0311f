import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { BROKER_DEFAULTS, START_TIMEOUT_MS } from "../../support/clusters.ts";
import { runKafkaTool } from "../../support/java.ts";
import { KafkaTools, tableRows } from "../../support/kafka-tools.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { request, untilState } from "./requests.ts";

const TIMEOUT_MS = 900_000;
/** find-hanging examines only transactions whose last record is older than 15 minutes. */
const AN_HOUR_AGO_MS = Date.now() - 3_600_000;
const READ_COMMITTED = 1;
const LATEST = -1n;

let cluster: Cluster;
let tools: KafkaTools;

// Each transactional id writes one record to the partition of "orders" with its own index.
const OUTCOMES = { committed: "commit", aborted: "abort", open: null } as const;

beforeAll(async () => {
  cluster = await startCluster({
    profile: "durable",
    nodes: 3,
    timeoutMs: START_TIMEOUT_MS,
    topics: { orders: { partitions: 3 } },
    // Verification exists to prevent the hanging transaction that one of the tests needs.
    config: { ...BROKER_DEFAULTS, "transaction.partition.verification.enable": false },
  });
  tools = new KafkaTools({ bootstrap: cluster.bootstrapServers });
  for (const [partition, [transactionalId, outcome]] of Object.entries(OUTCOMES).entries()) {
    const options = { transactionalId, transactionTimeout: TIMEOUT_MS, idempotent: true };
    const producer = kafkaClient(...cluster.brokers).producer(options);
    await producer.connect();
    const transaction = await producer.transaction();
    const message = { partition, value: "order", timestamp: String(AN_HOUR_AGO_MS) };
    await transaction.send({ topic: "orders", messages: [message] });
    if (outcome !== null) await transaction[outcome]();
    await producer.disconnect();
  }
  await untilState(cluster, "committed", "CompleteCommit");
  await untilState(cluster, "aborted", "CompleteAbort");
});

afterAll(() => cluster.close());

async function kafkaTransactions(firstColumn: string, command: string) {
  return tableRows(await tools.run("kafka-transactions", command.split(" ")), firstColumn);
}

async function coordinatorIdOf(transactionalId: string): Promise<string> {
  return String((await cluster.coordinatorOf({ transactionalId })).id);
}

test("kafka-transactions list shows the transactions of all coordinators", async () => {
  const rows = await kafkaTransactions("TransactionalId", "list");
  const row = async (TransactionalId: string, TransactionState: string) => ({
    TransactionalId,
    TransactionState,
    Coordinator: await coordinatorIdOf(TransactionalId),
    ProducerId: expect.stringMatching(/^\d+$/) as unknown,
  });
  expect(
    rows.toSorted((a, b) => a["TransactionalId"]!.localeCompare(b["TransactionalId"]!)),
  ).toEqual([
    await row("aborted", "CompleteAbort"),
    await row("committed", "CompleteCommit"),
    await row("open", "Ongoing"),
  ]);
});

test("kafka-transactions describe shows an open transaction's partitions", async () => {
  expect(
    await kafkaTransactions("CoordinatorId", "describe --transactional-id open"),
  ).toMatchObject([
    {
      CoordinatorId: await coordinatorIdOf("open"),
      ProducerEpoch: "0",
      TransactionState: "Ongoing",
      TransactionTimeoutMs: String(TIMEOUT_MS),
      CurrentTransactionStartTimeMs: expect.stringMatching(/^\d{13}$/) as unknown,
      TopicPartitions: "orders-2",
    },
  ]);
});

test("kafka-transactions finds a hanging transaction, and aborts it", async () => {
  // Offsets 0 and 1 hold the committed record and its marker.
  const producerId = await writeAfterCommit();
  expect(await lastStableOffset()).toBe(2);

  // The transaction in partition 2 is as old, but it does not hang: its coordinator will end it.
  expect(await kafkaTransactions("Topic", "find-hanging --topic orders")).toMatchObject([
    { Topic: "orders", Partition: "0", ProducerId: String(producerId), StartOffset: "2" },
  ]);
  await tools.run(
    "kafka-transactions",
    "abort --topic orders --partition 0 --start-offset 2".split(" "),
  );
  expect(await lastStableOffset()).toBe(4);
});

test("kafka-dump-log decodes __transaction_state", async () => {
  const files = new Set<string>();
  const { partitions } = await cluster.status();
  for (const { topic, partition, leader } of partitions) {
    if (topic !== "__transaction_state") continue;
    const directory = join(cluster.dataDir, `node-${leader}`, `${topic}-${partition}`);
    for (const name of readdirSync(directory))
      if (name.endsWith(".log")) files.add(join(directory, name));
  }
  const args = ["--transaction-log-decoder", "--files", [...files].join(",")];
  const dump = await runKafkaTool("org.apache.kafka.tools.DumpLogSegments", args);
  expect(dump).toMatchObject({ exitCode: 0, stderr: "" });

  const records = Array.from(
    dump.stdout.matchAll(/ key: (.*) payload: (.*)$/gm),
    ([, key, value]) => ({
      ...(JSON.parse(key!) as { data: { transactionalId: string } }).data,
      ...(JSON.parse(value!) as { data: { transactionStatus: string } }).data,
    }),
  );
  const of = (id: string) => records.filter(({ transactionalId }) => transactionalId === id);
  const statesOf = (id: string) => of(id).map(({ transactionStatus }) => transactionStatus);
  expect(statesOf("committed")).toEqual(["Empty", "Ongoing", "PrepareCommit", "CompleteCommit"]);
  expect(statesOf("aborted")).toEqual(["Empty", "Ongoing", "PrepareAbort", "CompleteAbort"]);
  expect(of("open").at(-1)).toMatchObject({
    transactionStatus: "Ongoing",
    transactionTimeoutMs: TIMEOUT_MS,
    transactionPartitions: [{ topic: "orders", partitionIds: [2] }],
  });
});

/**
 * Delivers a record of the producer "committed" after its transaction has ended, as a slow network
 * could. The record opens a transaction that no coordinator knows. Returns the producer id.
 */
async function writeAfterCommit(): Promise<number> {
  const transactionalId = "committed";
  const coordinator = await cluster.coordinatorOf({ transactionalId });
  const described = await request(coordinator, APIS.describeTransactions, 0, {
    transactionalIds: [transactionalId],
  });
  const { producerId, producerEpoch } = described.transactionStates[0]!;
  const records = buildBatch({
    producerId,
    producerEpoch,
    baseSequence: 1,
    isTransactional: true,
    timestampMs: AN_HOUR_AGO_MS,
    records: [{ key: null, value: Buffer.from("late") }],
  });
  const { responses } = await request(await cluster.leaderOf("orders", 0), APIS.produce, 9, {
    transactionalId,
    acks: -1,
    timeoutMs: 60_000,
    topicData: [{ name: "orders", partitionData: [{ index: 0, records }] }],
  });
  expect(responses).toMatchObject([{ partitionResponses: [{ errorCode: 0 }] }]);
  return producerId;
}

async function lastStableOffset(): Promise<number | undefined> {
  const { topics } = await request(await cluster.leaderOf("orders", 0), APIS.listOffsets, 2, {
    replicaId: -1,
    isolationLevel: READ_COMMITTED,
    topics: [{ name: "orders", partitions: [{ partitionIndex: 0, timestamp: LATEST }] }],
  });
  return topics[0]?.partitions[0]?.offset;
}
