// The application under test. It is plain kafkajs, and knows nothing of Holdfast.
import { setTimeout as delay } from "node:timers/promises";
import { Kafka, logLevel, Partitioners } from "kafkajs";

/** Limits each producer to 100 records per second. */
const SEND_INTERVAL_MS = 10;

/** Sends the numbers 0, 1, 2, … to a topic until it is stopped, and remembers each outcome. */
export class Writer {
  sentCount = 0;
  acknowledged = [];
  /** These records may or may not be stored. The application knows that, so they are never lost. */
  failed = [];
  #isStopped = false;
  #loops = [];

  static async start(brokers, { topic, acks, producers }) {
    const writer = new Writer();
    const request = { topic, acks: acks === "all" ? -1 : acks, timeout: 3000 };
    for (let index = 0; index < producers; index += 1) {
      const producer = await connectProducer(createClient(brokers, { retries: 1 }));
      writer.#loops.push(writer.#sendUntilStopped(producer, request));
    }
    return writer;
  }

  async stop() {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async #sendUntilStopped(producer, request) {
    while (!this.#isStopped) {
      const number = this.sentCount++;
      try {
        // One partition: if a leader changes, kafkajs can drop part of a send() to several (kafkajs#1303).
        await producer.send({ ...request, messages: [{ value: String(number) }] });
        this.acknowledged.push(number);
      } catch {
        this.failed.push(number);
      }
      await delay(SEND_INTERVAL_MS);
    }
    await producer.disconnect();
  }
}

/**
 * Returns the values in a topic with one partition. It appends a marker, and reads up to that.
 * This example compares brokers, so a stock client counts. Your own tests can use `cluster.readTopic()`.
 */
export async function readAll(brokers, topic) {
  const kafka = createClient(brokers, { retries: 30 });
  const producer = await connectProducer(kafka);
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  try {
    await producer.send({ topic, messages: [{ value: "end" }] });
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    return await new Promise((resolve, reject) => {
      const values = new Set();
      const eachMessage = async ({ message }) => {
        const value = message.value.toString();
        if (value === "end") resolve(values);
        else values.add(value);
      };
      consumer.run({ eachMessage }).catch(reject);
    });
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()]);
  }
}

function createClient(brokers, { retries }) {
  return new Kafka({
    brokers,
    logLevel: logLevel.NOTHING,
    connectionTimeout: 5000,
    requestTimeout: 8000,
    retry: { retries, maxRetryTime: 1000 },
  });
}

async function connectProducer(kafka) {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  return producer;
}
