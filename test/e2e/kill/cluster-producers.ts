import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { KafkaTools, type ToolEvent, type VerifiableTool } from "../../support/kafka-tools.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { spawnPython } from "../../support/python.ts";
import { until } from "../../support/until.ts";
import { type AckedRun, AckLog, nowMs, type ProducerTotals } from "./ack-log.ts";
import type { Servers } from "./servers.ts";

/**
 * An unmodified Kafka client that produces 0, 1, 2, … to its own topic, with idempotence, acks=all
 * and unlimited retries.
 */
export interface StockProducer {
  readonly topic: string;
  /** Each value goes to the partition `value % partitionCount`. */
  readonly partitionCount: number;
  /** Number of values acknowledged so far. */
  readonly count: number;
  readonly runs: readonly AckedRun[];
  /** Stops producing and resolves when every outstanding request has completed. */
  end(): Promise<Omit<ProducerTotals, "sent">>;
  /** Stops producing without waiting for outstanding requests. */
  stop(): void;
}

export const LIBRDKAFKA = "from-librdkafka";
const KAFKAJS = "from-kafkajs";
const JAVA = "from-java";
export const TOPICS: readonly string[] = [LIBRDKAFKA, KAFKAJS, JAVA];

/** Resolves when every producer has received at least one more acknowledgement. */
export async function waitForProgress(
  producers: readonly StockProducer[],
  when: string,
): Promise<void> {
  await Promise.all(
    producers.map(async (producer) => {
      const before = producer.count;
      await until(() => producer.count > before, `records in ${producer.topic} are acked ${when}`);
    }),
  );
}

export class LibrdkafkaProducer implements StockProducer {
  readonly topic = LIBRDKAFKA;
  readonly partitionCount: number;
  readonly acks: AckLog;
  readonly #child: ChildProcessWithoutNullStreams;

  constructor({ bootstrap }: Servers, recordsPerSecond: number, partitionCount: number) {
    this.partitionCount = partitionCount;
    const keyCount = 0;
    const args = [recordsPerSecond, keyCount, partitionCount].map(String);
    this.#child = spawnPython("test/e2e/kill/producer.py", bootstrap, this.topic, ...args);
    this.acks = new AckLog(this.#child);
  }

  get count(): number {
    return this.acks.count;
  }

  get runs(): readonly AckedRun[] {
    return this.acks.runs;
  }

  async end(): Promise<ProducerTotals> {
    this.#child.stdin.end();
    const totals = await this.acks.finished;
    if (totals.failed > 0) console.error("librdkafka:", this.acks.errors.slice(0, 10));
    return totals;
  }

  stop(): void {
    this.#child.kill("SIGKILL");
  }
}

/** Kafka's Java client, run through kafka-verifiable-producer as in Kafka's system tests. */
export class JavaProducer implements StockProducer {
  readonly topic = JAVA;
  readonly partitionCount = 1;
  readonly #tool: VerifiableTool;

  constructor(nodes: Servers) {
    this.#tool = new KafkaTools(nodes).start(
      "kafka-verifiable-producer",
      [
        // At this rate a batch is always in flight, and several are after a leader change.
        ...["--topic", this.topic, "--throughput", "100"],
        ...["--command-config", "test/e2e/kill/java-producer.properties"],
      ],
      nodes.dataDirectoryOf(nodes.ids[0]!),
    );
  }

  get count(): number {
    return this.#acked.length;
  }

  /** The tool timestamps acks with a different clock, so use the current time as an upper bound. */
  get runs(): readonly AckedRun[] {
    const endedMs = nowMs();
    return this.#acked.map(({ value, offset }) => ({
      first: Number(value),
      last: Number(value),
      offset: Number(offset),
      endedMs,
    }));
  }

  async end(): Promise<Omit<ProducerTotals, "sent">> {
    await this.#tool.stop();
    // Ignore the send that the client itself rejects because it is being closed.
    const failed = this.#tool
      .named("producer_send_error")
      .filter(({ message }) => !/producer (has been )?closed/i.test(message ?? ""));
    for (const { exception, message } of failed) console.error("Java:", exception, message);
    return { failed: failed.length, isCrashed: this.#tool.named("tool_data").length === 0 };
  }

  stop(): void {
    void this.#tool.stop();
  }

  get #acked(): readonly ToolEvent[] {
    return this.#tool.named("producer_send_success");
  }
}

/** A kafkajs producer that waits for each acknowledgement before it sends the next value. */
export class KafkaJsProducer implements StockProducer {
  readonly topic = KAFKAJS;
  readonly partitionCount = 1;
  readonly runs: AckedRun[] = [];
  #failedCount = 0;
  #isOver = false;
  readonly #done: Promise<void>;

  constructor({ bootstrap }: Servers) {
    this.#done = this.#run(bootstrap.split(","));
  }

  get count(): number {
    return this.runs.length;
  }

  async end(): Promise<Omit<ProducerTotals, "sent">> {
    this.stop();
    await this.#done;
    return { failed: this.#failedCount, isCrashed: false };
  }

  stop(): void {
    this.#isOver = true;
  }

  async #run(bootstrap: readonly string[]): Promise<void> {
    const producer = kafkaClient(...bootstrap).producer({
      idempotent: true,
      maxInFlightRequests: 1,
      // About three minutes, matching the timeout of `until`.
      retry: { retries: 1000 },
    });
    await producer.connect();
    let value = 0;
    while (!this.#isOver) {
      try {
        const [sent] = await producer.send({
          topic: this.topic,
          acks: -1,
          messages: [{ partition: 0, value: String(value) }],
        });
        const offset = Number(sent!.baseOffset);
        this.runs.push({ first: value, last: value, offset, endedMs: nowMs() });
        value += 1;
      } catch (error) {
        console.error("kafkajs:", error);
        // kafkajs also gives up on errors of its own while brokers come and go. It rolls the
        // sequence number back, so sending the same value again cannot duplicate it.
        if (isBrokerError(error)) this.#failedCount += 1;
      }
    }
    await producer.disconnect();
  }
}

/** Whether a broker's error code has caused the error. */
function isBrokerError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return error.name === "KafkaJSProtocolError" || isBrokerError(error.cause);
}
