// The cluster, and the steps that all scenarios share.
import { randomUUID } from "node:crypto";
import { startCluster } from "holdfast-kafka";
import { afterAll, test as base, expect, vi } from "vitest";
import { readAll, Writer } from "./clients.js";

const TIMEOUT_MS = 180_000;
const WAIT = { timeoutMs: TIMEOUT_MS };

const { TARGET, PROFILE } = process.env;
export const isApacheKafka = TARGET === "kafka";

const BROKER = { roles: ["broker"] };
export const cluster = await startCluster({
  target: TARGET,
  profile: PROFILE,
  // With a controller of its own, a broker's failure is never also a controller's.
  nodes: [BROKER, BROKER, BROKER, { roles: ["controller"] }],
  // These only save time. Kafka's defaults are 30 seconds and 50 partitions.
  config: { "replica.lag.time.max.ms": 10_000, "offsets.topic.num.partitions": 3 },
});
afterAll(() => cluster.close());

/** Vitest's `test` with an `experiment`. Even a failed test leaves a healthy cluster to the next. */
export const test = base.extend({
  experiment: async ({ task, annotate }, use) => {
    const experiment = new Experiment(async (result) => {
      (task.meta.results ??= []).push(result); // For Vitest's JSON report.
      const note = result.assumed ? ` (assumed: ${result.assumed})` : "";
      await annotate(`${result.name}: lost ${result.lost} of ${result.acknowledged}${note}`);
    });
    await use(experiment);
    await experiment.recover();
  },
});

class Experiment {
  #cases = [];
  #report;

  constructor(report) {
    this.#report = report;
  }

  /** Creates a topic and a writer for each case, and waits until all have acknowledged records. */
  async start(cases) {
    for (const { acks, config = {}, producers = 1, onKafka, unless } of cases) {
      const configs = Object.entries({ acks, ...config }).map((entry) => entry.join("="));
      const topic = `orders-${randomUUID().slice(0, 8)}`;
      await cluster.createTopic(topic, { replicas: [1, 2, 3], config, ...WAIT });
      const writer = await Writer.start(cluster.brokers, { topic, acks, producers });
      this.#cases.push({ name: configs.join(", "), topic, acks, writer, onKafka, unless });
    }
    await this.#each(({ writer }) =>
      vi.waitUntil(() => writer.acknowledged.length >= 100, TIMEOUT_MS),
    );
  }

  async waitForIsr({ size }) {
    await this.#each(({ topic }) => cluster.waitForIsr(topic, 0, { size, ...WAIT }));
  }

  /** Waits until each topic has another leader, or none. */
  async waitUntilDeposed(node) {
    await this.#each(({ topic }) => cluster.waitForLeaderChange(topic, 0, { from: node, ...WAIT }));
  }

  /** Waits until each writer, or each with `only.acks`, has sent `count` new records or failed one. */
  async waitForWrites(count, only) {
    await this.#each(async ({ acks, writer }) => {
      if (only && acks !== only.acks) return;
      const next = writer.sentCount;
      const hasFailed = () => writer.failed.some((number) => number >= next);
      await vi.waitUntil(() => writer.sentCount > next + count || hasFailed(), TIMEOUT_MS);
    });
  }

  /**
   * Stops the writers, undoes all faults, and waits until all replicas are in sync. With
   * `forceElections`, it gives a leader to partitions that are still offline, as an operator would.
   */
  async recover({ forceElections = false } = {}) {
    const restart = cluster.heal().then(() => cluster.start(WAIT));
    await Promise.all([restart, this.#each(({ writer }) => writer.stop())]);
    if (forceElections) {
      for (const { topic, partition, leader } of (await cluster.status()).partitions) {
        if (leader === null) await cluster.electUnclean(topic, partition, WAIT);
      }
    }
    await cluster.waitUntilHealthy(WAIT);
  }

  /** Writes a little more under the faults, recovers, and looks for each acknowledged record. */
  async recoverAndCheck(options) {
    await this.waitForWrites(100);
    await this.recover(options);
    for (const result of await this.#each(measure)) {
      await this.#report(result);
      const { name, onKafka, lost, assumed } = result;
      if (onKafka === "keeps") expect.soft(lost, `lost with ${name}`).toBe(0);
      if (onKafka === "loses" && !assumed) expect.soft(lost, `lost with ${name}`).not.toBe(0);
    }
  }

  #each(action) {
    return Promise.all(this.#cases.map(action));
  }
}

async function measure({ name, topic, writer, onKafka, unless }) {
  const stored = await readAll(cluster.brokers, topic);
  const lost = writer.acknowledged.filter((number) => !stored.has(String(number))).length;
  const assumed = lost === 0 && unless && (await isAssumed(unless, topic)) ? unless : null;
  return { name, onKafka, acknowledged: writer.acknowledged.length, lost, assumed };
}

/** Whether the audit of a topic reports an assumption. Only the durable profile makes any. */
async function isAssumed(code, topic) {
  if (cluster.profile === "kafka") return false;
  const { assumptions } = await cluster.audit({ topics: [topic], ...WAIT });
  return assumptions.some((each) => each.code === code && each.topics.includes(topic));
}
