import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import kafkajs from "kafkajs";
import type { Cluster } from "../../../src/index.ts";
import { ClientProgram } from "../../support/client-program.ts";
import { KafkaTools } from "../../support/kafka-tools.ts";
import { spawnPython } from "../../support/python.ts";
import { until } from "../../support/until.ts";

/** The topic and the client id of the application under audit. */
export const TOPIC = "orders";
export const CLIENT_ID = "application";
export const PARTITIONS = [0, 1] as const;

const SEND_INTERVAL_MS = 10;

/** A record at the position that a client was told. */
export interface SeenRecord {
  readonly partition: number;
  readonly offset: number;
  readonly value: string;
}

/** A stock client that runs in the background and keeps its own record of what it has seen. */
export interface RecordingClient extends AsyncDisposable {
  /** Returns the records acknowledged to a producer or delivered to a consumer. Throws if the client has failed. */
  records(): readonly SeenRecord[];
  /** Stops the client after its last acknowledgement or commit. */
  finish(): Promise<void>;
}

/** The configuration of a producer. Every producer retries without limit. */
export interface ProducerOptions {
  readonly acks: 1 | -1;
  readonly idempotent: boolean;
}

export const IDEMPOTENT: ProducerOptions = { acks: -1, idempotent: true };

/** Waits until each client has seen `count` more records in each partition. */
export async function waitForProgress(
  clients: readonly RecordingClient[],
  count = 10,
): Promise<void> {
  const waits = clients.flatMap((client) =>
    PARTITIONS.map((partition) => {
      const seen = () => client.records().filter((each) => each.partition === partition).length;
      const target = seen() + count;
      return until(
        () => seen() >= target,
        `client ${clients.indexOf(client)} has seen ${target} records in partition ${partition}`,
      );
    }),
  );
  await Promise.all(waits);
}

/** Starts a librdkafka producer of the values 0, 1, 2, …, each of which is also the key. */
export function librdkafkaProducer(cluster: Cluster, options: ProducerOptions): RecordingClient {
  const config = [
    `acks=${options.acks}`,
    `enable.idempotence=${options.idempotent}`,
    "compression.type=gzip",
    // A batch behind a rejected one is out of sequence. librdkafka then bumps its epoch, and stores a retry twice (librdkafka#4953).
    ...(options.idempotent ? ["max.in.flight.requests.per.connection=1"] : []),
  ];
  return startLibrdkafka("produce", cluster, config);
}

/** Starts a librdkafka consumer with auto-commit and `auto.offset.reset=earliest`. */
export function librdkafkaConsumer(
  cluster: Cluster,
  group: string,
  ...config: string[]
): RecordingClient {
  return startLibrdkafka("consume", cluster, [`group.id=${group}`, ...config]);
}

/** Starts Kafka's Java producer, which sends the values 0, 1, 2, … without keys. */
export function javaProducer(cluster: Cluster, options: ProducerOptions): RecordingClient {
  const configFile = join(cluster.dataDir, "producer.properties");
  const config = [
    `client.id=${CLIENT_ID}`,
    `acks=${options.acks}`,
    `enable.idempotence=${options.idempotent}`,
    "retries=2147483647",
    "delivery.timeout.ms=2147483647",
    "max.block.ms=2147483647",
    "linger.ms=20",
    "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner",
  ];
  writeFileSync(configFile, config.join("\n"));
  const tool = new KafkaTools({ bootstrap: cluster.bootstrapServers }).start(
    "kafka-verifiable-producer",
    ["--topic", TOPIC, "--throughput", "200", "--command-config", configFile],
    cluster.dataDir,
  );
  return {
    records: () =>
      tool.named("producer_send_success").map(({ partition, offset, value }) => ({
        partition: Number(partition),
        offset: Number(offset),
        value: String(value),
      })),
    finish: () => tool.stop(),
    [Symbol.asyncDispose]: () => tool.kill(),
  };
}

/** The key and value of a record to send. A null value is a tombstone. */
export interface Payload {
  readonly key?: string;
  readonly value: string | null;
}

/**
 * Starts a kafkajs producer of `payloadOf(0)`, `payloadOf(1)`, … It alternates between a batch for
 * a fixed partition and a single record, which kafkajs partitions again on a retry if it has no key.
 */
export function kafkajsProducer(
  cluster: Cluster,
  { acks, idempotent }: ProducerOptions,
  payloadOf = (index: number): Payload => ({ value: String(index) }),
): RecordingClient {
  const records: SeenRecord[] = [];
  let isStopping = false;
  let failure: Error | null = null;
  const retry = { initialRetryTime: 50, maxRetryTime: 200, retries: 1000 };
  const producer = new kafkajs.Kafka({
    clientId: CLIENT_ID,
    brokers: cluster.brokers,
    logLevel: kafkajs.logLevel.NOTHING,
    retry,
  }).producer({ idempotent, retry, createPartitioner: kafkajs.Partitioners.DefaultPartitioner });

  const send = async (count: number, partition?: number) => {
    const payloads = Array.from({ length: count }, (_, index) => payloadOf(records.length + index));
    const messages = payloads.map((each) =>
      partition === undefined ? each : { partition, ...each },
    );
    const [ack] = await producer.send({ topic: TOPIC, acks, messages });
    for (const [index, { value }] of payloads.entries()) {
      const offset = Number(ack!.baseOffset) + index;
      records.push({ partition: ack!.partition, offset, value: value ?? "" });
    }
    await pause(SEND_INTERVAL_MS);
  };
  const run = async () => {
    await producer.connect();
    for (let round = 0; !isStopping; round += 1) {
      await send(3, round % PARTITIONS.length);
      await send(1);
    }
  };
  const running = run().catch((cause: unknown) => {
    failure = new Error("The kafkajs producer failed", { cause });
  });

  return {
    records() {
      if (failure !== null) throw failure;
      return records;
    },
    async finish() {
      isStopping = true;
      await running;
      if (failure !== null) throw failure;
    },
    async [Symbol.asyncDispose]() {
      isStopping = true;
      await producer.disconnect();
    },
  };
}

function startLibrdkafka(role: string, cluster: Cluster, config: string[]): RecordingClient {
  const args = [role, cluster.bootstrapServers, TOPIC, `client.id=${CLIENT_ID}`, ...config];
  const program = new ClientProgram(role, spawnPython("test/e2e/audit/clients.py", ...args));
  return {
    records() {
      program.assertNotFailed();
      return program.lines.map((line) => {
        const [partition, offset, value = ""] = line.split(" ");
        return { partition: Number(partition), offset: Number(offset), value };
      });
    },
    finish: () => program.finish(),
    [Symbol.asyncDispose]: () => program.kill(),
  };
}
