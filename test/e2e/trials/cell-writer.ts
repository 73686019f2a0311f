import { setTimeout as pause } from "node:timers/promises";
import kafkajs, { type Producer } from "kafkajs";
import { must } from "../../../src/base/assert.ts";
import { type Acks, REPLICAS } from "../../../src/lab/matrix/cells.ts";
import type { AckedRecord } from "../../../src/lab/matrix/check-run.ts";
import type { CellCluster } from "./cell-cluster.ts";

const PACE_MS = 10;
/** Who is silent for longer is asked no more. */
const PATIENCE_MS = 1_500;
/** Without an ack for so long a client is replaced by one that asks another broker who leads. */
const RENEWAL_MS = 2_000;

/**
 * Writes 0, 1, 2, … to a topic with kafkajs, each value once: who repeated one would find it twice. kafkajs asks whom it
 * is connected to who leads, which may be a leader that was deposed and has not heard of it; so a client is not kept for ever.
 */
export class CellWriter {
  readonly acked: AckedRecord[] = [];
  onAck: () => void = () => undefined;
  readonly #topic: string;
  readonly #acks: Acks;
  readonly #addresses: readonly string[];
  readonly #done: Promise<void>;
  #client: Client | null = null;
  #clientCount = 0;
  #value = 0;
  #isOver = false;

  constructor({ bootstrap }: CellCluster, topic: string, acks: Acks) {
    [this.#topic, this.#acks, this.#addresses] = [topic, acks, bootstrap];
    this.#done = this.#run();
  }

  /** Resolves when one more record has been acked by all: what is below it can be read. */
  async end(): Promise<void> {
    this.#isOver = true;
    await this.#done;
    while (!(await this.#write("all"))) await pause(PACE_MS);
    await this.stop();
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#done;
    await this.#client?.producer.disconnect();
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      if (await this.#write(this.#acks)) this.onAck();
      await pause(PACE_MS);
    }
  }

  async #write(acks: Acks): Promise<boolean> {
    const value = String(this.#value++);
    try {
      this.#client ??= await this.#connect();
      const [sent] = await this.#client.producer.send({
        ...{ topic: this.#topic, acks: acks === "all" ? -1 : acks, timeout: PATIENCE_MS },
        messages: [{ partition: 0, value }],
      });
      const ackedMs = performance.now();
      const offset = Number(must(sent?.baseOffset, "one partition was written to"));
      const ackedBy = REPLICAS[this.#addresses.indexOf(this.#client.answeredBy)];
      this.acked.push({ value, offset, ackedMs, ackedBy: must(ackedBy, "one of three") });
      this.#client.lastAckMs = ackedMs;
      return true;
    } catch {
      // Nobody knows whether it is there, and nobody was told that it is.
      if (this.#client !== null && performance.now() - this.#client.lastAckMs > RENEWAL_MS) {
        void this.#client.producer.disconnect().catch(() => undefined);
        this.#client = null;
      }
      return false;
    }
  }

  async #connect(): Promise<Client> {
    const first = must(this.#addresses[this.#clientCount++ % this.#addresses.length], "a broker");
    const kafka = new kafkajs.Kafka({
      ...{ brokers: [first], logLevel: kafkajs.logLevel.NOTHING },
      ...{ requestTimeout: PATIENCE_MS, connectionTimeout: PATIENCE_MS },
      retry: { initialRetryTime: 50, maxRetryTime: 200, retries: 2 },
    });
    const producer = kafka.producer({ retry: { retries: 0 }, metadataMaxAge: 1_000 });
    const client: Client = { producer, answeredBy: "", lastAckMs: performance.now() };
    producer.on(producer.events.REQUEST, ({ payload }) => {
      if (payload.apiName === "Produce") client.answeredBy = payload.broker;
    });
    await producer.connect();
    return client;
  }
}

interface Client {
  readonly producer: Producer;
  /** Who has answered the last Produce. */
  answeredBy: string;
  lastAckMs: number;
}
