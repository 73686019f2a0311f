import { execFile } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { promisify } from "node:util";
import type { ISocketFactory, KafkaConfig, Producer, ProducerConfig } from "kafkajs";
import { vi } from "vitest";
import type { Cluster, ClusterNode } from "../../../src/index.ts";
import { disconnectConsumer, kafkaClientWith } from "../../support/kafkajs-log.ts";

/** Retries `check` until it no longer throws, for up to two minutes. */
export function eventually<T>(check: () => T | Promise<T>): Promise<T> {
  return vi.waitFor(check, { timeout: 120_000, interval: 500 });
}

/** Sends one batch with acks=all. Each value is also its record's key. */
export async function send(sender: Pick<Producer, "send">, topic: string, ...values: string[]) {
  await sender.send({ topic, messages: values.map((value) => ({ key: value, value })) });
}

/** Stock clients of one cluster, which `close` disconnects. */
export class Clients {
  readonly #cluster: Cluster;
  readonly #cleanups: (() => Promise<void>)[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  async admin() {
    const admin = this.#kafka().admin();
    this.#cleanups.push(() => admin.disconnect());
    await admin.connect();
    return admin;
  }

  async producer(config: ProducerConfig = {}, client: Partial<KafkaConfig> = {}) {
    const producer = this.#kafka(client).producer({ transactionTimeout: 900_000, ...config });
    this.#cleanups.push(() => producer.disconnect());
    await producer.connect();
    return producer;
  }

  /** Joins a group. The values that the consumer receives are appended to `seen`. */
  async consumer(groupId: string, topic: string, { autoCommit = true } = {}) {
    const consumer = this.#kafka().consumer({ groupId, maxWaitTimeInMs: 500 });
    const stop = () => disconnectConsumer(consumer);
    this.#cleanups.push(stop);
    const seen: string[] = [];
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({
      autoCommit,
      eachMessage: ({ message }) => {
        seen.push(String(message.value));
        return Promise.resolve();
      },
    });
    const waitFor = (value: string) =>
      eventually(() => {
        if (!seen.includes(value)) throw new Error(`No "${value}" in ${JSON.stringify(seen)}`);
      });
    return { consumer, seen, waitFor, stop };
  }

  /** Returns the keys that librdkafka reads from a topic, including those of tombstones. */
  async read(topic: string, isolation = "read_committed"): Promise<string[]> {
    const source = ["-b", this.#cluster.bootstrapServers, "-t", topic, "-o", "beginning"];
    const options = ["-m", "30", "-f", "%k\n", "-X", `isolation.level=${isolation}`];
    const { stdout } = await promisify(execFile)("kcat", ["-Ceq", ...source, ...options], {
      timeout: 60_000,
      killSignal: "SIGKILL",
    });
    return stdout.split("\n").filter((key) => key !== "");
  }

  async close(): Promise<void> {
    await Promise.all(this.#cleanups.map((cleanup) => cleanup()));
  }

  #kafka(config: Partial<KafkaConfig> = {}) {
    const timeouts = { connectionTimeout: 30_000, requestTimeout: 90_000 };
    return kafkaClientWith({ brokers: this.#cluster.brokers, ...timeouts, ...config });
  }
}

const API_KEYS = { Produce: 0, EndTxn: 26 };

/**
 * Records a client's latest request of one API, so that `resend` can deliver it again on a new
 * connection. The broker sees what it would after a retry, but the test decides when.
 */
export function recordRequest(api: keyof typeof API_KEYS) {
  let request: Buffer | undefined;
  const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
    const socket = connect({ host, port }, onConnect);
    const write = socket.write.bind(socket);
    // kafkajs writes each request in one call. The API key follows the 4-byte size.
    socket.write = (frame: Buffer) => {
      if (frame.readInt16BE(4) === API_KEYS[api]) request = frame;
      return write(frame);
    };
    return socket;
  };
  async function resend(node: ClusterNode): Promise<void> {
    const { hostname, port } = new URL(`tcp://${node.address}`);
    const socket = connect(Number(port), hostname);
    socket.write(request!);
    await once(socket, "data").finally(() => socket.destroy());
  }
  return { socketFactory, resend };
}
