import { type Cluster, startCluster } from "../../../../src/index.ts";
import {
  GROUP_METADATA_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../../src/protocol/topic-names.ts";
import type { ClientProgram } from "../../../support/client-program.ts";
import { START_TIMEOUT_MS } from "../../../support/clusters.ts";
import { until } from "../../../support/until.ts";
import { missingInputs } from "./audit.ts";
import { startLibrdkafka } from "./programs.ts";
import { readTransactionLog, type Transition } from "./transaction-log.ts";

export const TRANSACTION_TIMEOUT_MS = 5000;
/** How often the transaction coordinator looks for transactions that have timed out. */
export const SCAN_INTERVAL_MS = 1000;

const FAULTS = ["kill", "pause", "powerOff"] as const;
/** A fault strikes the leader of partition 0 of one of these topics. */
const TARGETS = [TRANSACTION_STATE_TOPIC, GROUP_METADATA_TOPIC, "output"] as const;
/** The client programs assume this number. */
const PARTITIONS = 2;
/** This many consecutive inputs have outputs in every partition. */
const INPUTS_PER_CYCLE = 10;
const WAIT = { timeoutMs: START_TIMEOUT_MS };

/**
 * Three nodes with the durable configuration, a producer that feeds numbers to the topic "input",
 * and a read_committed consumer that reads "output" throughout. A test adds the application between
 * the two topics.
 */
export class Pipeline implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly #feeder: ClientProgram;
  readonly #reader: ClientProgram;
  readonly #clients: ClientProgram[] = [];

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.#feeder = this.add(startLibrdkafka("feed", cluster.bootstrapServers));
    this.#reader = this.add(startLibrdkafka("read", cluster.bootstrapServers, "read_committed"));
  }

  static async start(): Promise<Pipeline> {
    const cluster = await startCluster({
      profile: "durable",
      config: {
        // With one partition each, all clients share the coordinator that a fault strikes.
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 1,
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": SCAN_INTERVAL_MS,
        // A paused node is replaced when its session expires.
        "broker.session.timeout.ms": 3000,
        "broker.heartbeat.interval.ms": 500,
      },
      topics: { input: { partitions: PARTITIONS }, output: { partitions: PARTITIONS } },
      ...WAIT,
    });
    return new Pipeline(cluster);
  }

  /** The number of inputs that have been sent so far. */
  get inputCount(): number {
    return Number(this.#feeder.lines.at(-1) ?? 0);
  }

  /** Adds a client, which is killed when the pipeline is disposed. */
  add(client: ClientProgram): ClientProgram {
    this.#clients.push(client);
    return client;
  }

  /** Waits until `condition` holds. Rejects as soon as a client fails. */
  until(condition: () => boolean, description: string): Promise<void> {
    const check = () => {
      for (const client of this.#clients) client.assertNotFailed();
      return condition();
    };
    return until(check, description, async () => {
      const { problems } = await this.cluster.status();
      return [...problems, ...this.#clients.map((client) => client.describe())].join("\n");
    });
  }

  /**
   * Waits for the output of the inputs that are sent next, and of all earlier ones. The consumer gets
   * that far only when every transaction that is open now has ended, so a later failover cannot hide
   * a hanging transaction by ending it.
   */
  catchUp(): Promise<void> {
    return this.#waitForOutputs(this.inputCount + INPUTS_PER_CYCLE);
  }

  /** Gives each target its own node. Failovers would otherwise gather them on one. */
  async spreadLeaders(): Promise<void> {
    for (const [index, topic] of TARGETS.entries()) {
      await this.cluster.moveLeader(topic, 0, { to: index + 1, ...WAIT });
    }
  }

  /**
   * Injects a round's fault, waits until the application works without the node, and brings the node
   * back. Three rounds cover each fault and each target, and nine cover all combinations.
   */
  async failOneNode(round: number): Promise<void> {
    const fault = FAULTS[round % FAULTS.length]!;
    const topic = TARGETS[(round + Math.floor(round / FAULTS.length)) % TARGETS.length]!;
    const node = await this.cluster.leaderOf(topic, 0, WAIT);
    await node[fault]();
    await this.catchUp();
    await (fault === "pause" ? node.resume() : node.start(WAIT));
    await this.cluster.waitUntilHealthy(WAIT);
  }

  /** Powers all nodes off at once, starts them, and waits until the application works again. */
  async powerOffAllNodes(): Promise<void> {
    await this.cluster.powerOff();
    await this.cluster.start(WAIT);
    await this.cluster.waitUntilHealthy(WAIT);
    await this.catchUp();
  }

  /** Ends the input, and returns all that the read_committed consumer has received. */
  async finish(): Promise<readonly string[]> {
    await this.#feeder.finish();
    await this.#waitForOutputs(this.inputCount);
    await this.#reader.finish();
    return this.#reader.lines;
  }

  /** Reads the whole output with a new consumer. */
  async readOutput(isolationLevel: "read_committed" | "read_uncommitted"): Promise<string[]> {
    const { bootstrapServers } = this.cluster;
    const reader = this.add(startLibrdkafka("read", bootstrapServers, isolationLevel));
    await reader.finish();
    return reader.lines;
  }

  async readTransactionLog(): Promise<Transition[]> {
    const coordinator = await this.cluster.leaderOf(TRANSACTION_STATE_TOPIC, 0, WAIT);
    // While the node runs, its newest records may be only in the journal and the emulated page cache.
    await coordinator.stop();
    const log = readTransactionLog(`${coordinator.dataDir}/${TRANSACTION_STATE_TOPIC}-0`);
    await coordinator.start(WAIT);
    return log;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.kill()));
    await this.cluster.close();
  }

  #waitForOutputs(inputCount: number): Promise<void> {
    const { lines } = this.#reader;
    return this.until(
      () => lines.length >= inputCount && missingInputs(inputCount, lines).length === 0,
      `each of the first ${inputCount} inputs has an output`,
    );
  }
}
