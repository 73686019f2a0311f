import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Kafka } from "kafkajs";
import { beforeAll, expect } from "vitest";
import { must } from "../../../src/base/assert.ts";
import type { Config } from "../../../src/index.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { readMetrics } from "../../support/metrics.ts";
import { type SharedBroker, sharedBroker } from "../../support/shared-broker.ts";
import { until } from "../../support/until.ts";

/**
 * Max number of attackers that may be disconnected at a time, to free slots for well-behaved
 * clients.
 */
const MAX_DISCONNECTED = 50;
const ROUNDS = 20;
const PER_ROUND = 20;

export const MIB = 1024 * 1024;

/** Whether this process and its children may open `count` files. Prints a warning if not. */
export function canOpenFiles(count: number): boolean {
  const limits = readFileSync("/proc/self/limits", "utf8");
  // Node raises the soft limit to the hard limit at startup.
  const limit = /^Max open files\s+\d+\s+(\d+|unlimited)/m.exec(limits)![1]!;
  const isEnough = limit === "unlimited" || Number(limit) >= count;
  if (!isEnough)
    console.warn(`Skipping a test: it needs ${count} open files, but ulimit -Hn is ${limit}`);
  return isEnough;
}

/**
 * The broker that the tests of one `describe` block attack, plus a well-behaved client. Construct
 * it in the `describe` body.
 */
export class Target {
  readonly #broker: SharedBroker;
  #kafka: Kafka | null = null;

  /** `fill` creates the topics that the attackers request. */
  constructor(config: Config, fill?: (kafka: Kafka) => Promise<void>) {
    this.#broker = sharedBroker(config);
    beforeAll(async () => {
      this.#kafka = kafkaClient(this.#broker.bootstrap);
      await fill?.(this.#kafka);
      // Warm up, so that one-time growth (compiled code, pools, the offsets topic) is not measured.
      await this.produceAndConsume("warm-up");
    });
  }

  /** The broker's log output so far. */
  logs(): Promise<string> {
    return this.#broker.node.logs();
  }

  connections(): Promise<number> {
    return this.#metric("kafka_server_socket_server_metrics_connection_count");
  }

  /** Returns the bytes in use from the memory budget that all clients share. */
  usedBytes(): Promise<number> {
    return this.#metric("holdfast_memory_budget_used_bytes");
  }

  residentBytes(field: "VmRSS" | "VmHWM" = "VmRSS"): number {
    const status = readFileSync(`/proc/${this.#broker.node.pid}/status`, "utf8");
    return Number(new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(status)![1]) * 1024;
  }

  /** Resets the broker's peak resident size (VmHWM) to its current size. */
  resetPeakMemory(): void {
    writeFileSync(`/proc/${this.#broker.node.pid}/clear_refs`, "5");
  }

  /**
   * Runs `use` while attack.mjs holds `count` connections, then asserts that the broker releases
   * their connections and memory.
   */
  async underAttack(kind: string, count: number, use: () => Promise<void>): Promise<void> {
    const child = spawn(
      process.execPath,
      ["test/e2e/hostile/attack.mjs", String(this.#broker.port), kind, String(count)],
      { stdio: ["pipe", "pipe", "inherit"] },
    );
    const exited = once(child, "exit");
    try {
      const [line] = (await once(createInterface({ input: child.stdout }), "line")) as [string];
      const { connected } = JSON.parse(line) as { connected: number };
      // The other kinds are continually disconnected and reconnect, so their count varies.
      if (kind === "silent" || kind === "known-trickle") {
        expect(connected).toBeGreaterThan(count - MAX_DISCONNECTED);
      }
      await use();
    } finally {
      child.stdin.end();
      await exited;
    }
    await until(async () => (await this.connections()) === 0, "all connections are closed");
    await until(async () => (await this.usedBytes()) === 0, "the memory budget is fully released");
  }

  /**
   * Produces and consumes with kafkajs, and asserts that every acknowledged record is read exactly
   * once and in order.
   */
  async produceAndConsume(topic: string): Promise<void> {
    const kafka = must(this.#kafka, "the client is created in beforeAll");
    const producer = kafka.producer({ idempotent: true });
    const consumer = kafka.consumer({ groupId: `of-${topic}` });
    const found = new Map<string, string[]>();
    await Promise.all([producer.connect(), consumer.connect()]);
    await producer.send({ topic, messages: [{ key: "0", value: "first" }] });
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({
      eachMessage: ({ message }) => {
        const key = message.key!.toString();
        found.set(key, [...(found.get(key) ?? []), message.value!.toString()]);
        return Promise.resolve();
      },
    });
    for (let round = 0; round < ROUNDS; round += 1) {
      const messages = Array.from({ length: PER_ROUND }, (_, index) => ({
        key: String(1 + index),
        value: String(round),
      }));
      await producer.send({ topic, acks: -1, messages });
    }
    const count = () => [...found.values()].reduce((sum, values) => sum + values.length, 0);
    await until(() => count() >= ROUNDS * PER_ROUND + 1, "all produced records are consumed");
    const inOrder = Array.from({ length: ROUNDS }, (_, round) => String(round));
    for (let index = 1; index <= PER_ROUND; index += 1) {
      expect(found.get(String(index))).toEqual(inOrder);
    }
    await Promise.all([producer.disconnect(), consumer.disconnect()]);
  }

  /** Returns the value of a metric, summed over all labels. */
  async #metric(name: string): Promise<number> {
    const text = await readMetrics(this.#broker.node);
    return text
      .split("\n")
      .filter((line) => line.startsWith(name))
      .reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" ") + 1)), 0);
  }
}
