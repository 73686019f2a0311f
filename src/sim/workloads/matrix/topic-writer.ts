import type { Random } from "../../../base/random.ts";
import { randomBelow } from "../../../base/random.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName } from "../../../protocol/errors/kafka-error.ts";
import { buildBatch } from "../../../protocol/records/batch-builder.ts";
import type { Acks } from "../../../lab/matrix/cells.ts";
import type { MatrixCluster } from "./cluster.ts";
import { ConnectionLostError, SimClient } from "../../clients/client.ts";

export interface WriterOptions {
  /** Its records are known by it. */
  readonly name: string;
  readonly topic: string;
  readonly acks: Acks;
}

/** An ack, with the broker that gave it. */
export interface Ack {
  readonly value: string;
  readonly offset: number;
  readonly ackedMs: number;
  readonly brokerId: number;
}

/** Nobody waits longer for an answer. */
const TIMEOUT_MS = 1_500;
const MAX_IN_FLIGHT = 4;

/**
 * Writes one record after the other to partition 0 of a topic, several on their way at once, and never the same one
 * twice: so an ack is all that speaks for a record. Stays with a leader as long as it answers.
 */
export class TopicWriter {
  readonly acks: Ack[] = [];
  /** Between two records. */
  paceMs = 50;
  sentCount = 0;
  #inFlightCount = 0;
  #isOver = false;
  readonly #cluster: MatrixCluster;
  readonly #random: Random;
  readonly #options: WriterOptions;
  readonly #onAck: (ack: Ack) => void;
  #connection: { readonly client: SimClient; readonly brokerId: number } | null = null;

  constructor(
    dependencies: {
      readonly cluster: MatrixCluster;
      readonly random: Random;
      readonly onAck: (ack: Ack) => void;
    },
    options: WriterOptions,
  ) {
    this.#cluster = dependencies.cluster;
    this.#random = dependencies.random;
    this.#onAck = dependencies.onAck;
    this.#options = options;
  }

  /** Whether anything is ever acked. */
  get isHeard(): boolean {
    return this.#options.acks !== 0;
  }

  async run(): Promise<void> {
    while (!this.#isOver) {
      const connection = this.#connection ?? (await this.#connect());
      if (connection !== null && this.#inFlightCount < MAX_IN_FLIGHT) void this.#write(connection);
      await this.#cluster.sleep(this.paceMs * (0.5 + this.#random.uint32() / 2 ** 32));
    }
    this.#drop();
  }

  stop(): void {
    this.#isOver = true;
  }

  /** To whoever leads now. */
  async #connect() {
    const brokerId = this.#cluster.leaderOf(this.#options.topic);
    if (brokerId === null) return null;
    try {
      const { clientPort } = this.#cluster.node(brokerId).options;
      const connecting = SimClient.connect(this.#cluster.net, clientPort, this.#options.topic);
      this.#connection = { client: await this.#inTime(connecting), brokerId };
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
    }
    return this.#connection;
  }

  async #write({ client, brokerId }: { client: SimClient; brokerId: number }): Promise<void> {
    const { name, topic, acks } = this.#options;
    const value = `${name}:${this.sentCount} ${"x".repeat(randomBelow(this.#random, 300))}`;
    this.sentCount += 1;
    this.#inFlightCount += 1;
    const request = {
      acks: acks === "all" ? -1 : acks,
      timeoutMs: TIMEOUT_MS,
      topicData: [{ name: topic, partitionData: [{ index: 0, records: this.#batch(value) }] }],
    };
    const version = client.version(APIS.produce, 9);
    try {
      if (acks === 0) {
        client.tell(APIS.produce, version, request);
        return;
      }
      const { responses } = await this.#inTime(client.request(APIS.produce, version, request));
      const [partition] = responses[0]?.partitionResponses ?? [];
      if (partition === undefined || errorName(partition.errorCode) !== "NONE") {
        this.#drop(client);
        return;
      }
      const { nowMs } = this.#cluster.clock;
      const ack = { value, offset: partition.baseOffset, ackedMs: nowMs, brokerId };
      this.acks.push(ack);
      this.#onAck(ack);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      this.#drop(client);
    } finally {
      this.#inFlightCount -= 1;
    }
  }

  #batch(value: string): Buffer {
    const record = { key: null, value: Buffer.from(value) };
    return buildBatch({ records: [record], timestampMs: this.#cluster.clock.wallMs });
  }

  /** Unless there is a newer connection already. */
  #drop(client = this.#connection?.client): void {
    client?.close();
    if (this.#connection?.client === client) this.#connection = null;
  }

  async #inTime<T>(promise: Promise<T>): Promise<T> {
    const late = this.#cluster.sleep(TIMEOUT_MS).then(() => {
      throw new ConnectionLostError("no answer in time");
    });
    late.catch(() => undefined);
    promise.catch(() => undefined);
    return Promise.race([promise, late]);
  }
}
