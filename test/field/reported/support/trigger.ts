// Shows a reported bug on a plain broker, without the feed, the faults or the audit.
import { Kafka, logLevel } from "kafkajs";
import { withTemporaryFolder } from "../../../support/broker-process.ts";
import { startBroker } from "../../../support/clusters.ts";
import { outputOf, RunningProgram } from "../../../support/programs.ts";
import { retryUntilSuccess, until } from "../../../support/until.ts";
import { idsInText } from "../../support/application.ts";
import type { Output } from "../../support/outputs.ts";
import type { Command } from "./cases.ts";

/** The content of the topic `orders` before the application starts. */
export interface Trigger {
  readonly partitions: number;
  readonly write: (topic: OrdersTopic) => Promise<void>;
  /** How long the buggy twin runs after it has joined its group, unless it commits all input earlier. */
  readonly observeMs: number;
}

class OrdersTopic {
  readonly kafka: Kafka;
  readonly #brokers: string;
  #lastId = 0;

  constructor(brokers: string) {
    this.#brokers = brokers;
    this.kafka = new Kafka({ brokers: [brokers], logLevel: logLevel.NOTHING });
  }

  /** Appends `count` valid orders to a partition. `flags` are those of kcat. */
  appendOrders(count: number, partition = 0, ...flags: string[]): Promise<void> {
    const values = Array.from({ length: count }, () => `{"id":${++this.#lastId}}`);
    return this.append(values.join("\n"), partition, ...flags);
  }

  /** Appends a record for each line. */
  async append(lines: string, partition = 0, ...flags: string[]): Promise<void> {
    const target = ["-b", this.#brokers, "-t", "orders", "-p", String(partition)];
    await outputOf("kcat", ["-P", ...target, ...flags], `${lines}\n`);
  }

  /** Appends a batch for each value to the first partition, in a transaction that it aborts. */
  async appendAborted(values: readonly string[]): Promise<void> {
    const producer = this.kafka.producer({ transactionalId: "shop" });
    await producer.connect();
    const transaction = await retryUntilSuccess(() => producer.transaction());
    for (const value of values)
      await transaction.send({ topic: "orders", messages: [{ value, partition: 0 }] });
    await transaction.abort();
    await producer.disconnect();
  }
}

/** Runs the application until it has committed all input, or for `limitMs` in its group. Returns the fate of the orders. */
export async function playTrigger(
  { command, env }: Command,
  { partitions, write }: Trigger,
  { observe }: Output,
  limitMs = Infinity,
): Promise<Record<"accepted" | "missing" | "duplicated", number>> {
  await using broker = await startBroker(
    {},
    { ledger: false, topics: { orders: { partitions }, invoices: {} } },
  );
  const brokers = broker.bootstrapServers;
  const topic = new OrdersTopic(brokers);
  await write(topic);

  return await withTemporaryFolder(async (folder) => {
    const observer = await observe(folder);
    const variables = Object.entries({ ...env, KAFKA_BOOTSTRAP_SERVERS: brokers }).map((each) =>
      each.join("="),
    );
    const application = new RunningProgram(folder, "env", ["-C", folder, ...variables, ...command]);
    await waitForCommits(topic.kafka, limitMs, application).finally(() => application.stop());

    const { accepted, arrived } = await observer.read(async (name) =>
      idsInText(await outputOf("kcat", ["-C", "-e", "-b", brokers, "-t", name])),
    );
    const distinct = new Set(arrived).size;
    return {
      accepted: accepted.length,
      missing: accepted.length - distinct,
      duplicated: arrived.length - distinct,
    };
  });
}

async function waitForCommits(
  kafka: Kafka,
  limitMs: number,
  application: RunningProgram,
): Promise<void> {
  const output = () => Promise.resolve((application.stdout + application.stderr).slice(-2000));
  const admin = kafka.admin();
  await admin.connect();
  try {
    const ends = await admin.fetchTopicOffsets("orders");
    const hasJoined = async () => {
      const { groups } = await retryUntilSuccess(() => admin.describeGroups(["billing"]));
      return groups[0]?.state === "Stable";
    };
    const hasCommittedAll = async () => {
      const [committed] = await admin.fetchOffsets({ groupId: "billing", topics: ["orders"] });
      return committed!.partitions.every(({ partition, offset }) =>
        ends.some((end) => end.partition === partition && end.offset === offset),
      );
    };
    await until(hasJoined, "the application has joined its group", output);
    const deadlineMs = performance.now() + limitMs;
    const isOver = async () => performance.now() > deadlineMs || (await hasCommittedAll());
    await until(isOver, "the application has committed all input", output);
  } finally {
    await admin.disconnect();
  }
}
