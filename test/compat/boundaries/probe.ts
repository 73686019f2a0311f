import { setTimeout as delay } from "node:timers/promises";
import type { Uuid } from "../../../src/base/ids.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { connectTo } from "../../support/connect.ts";
import { ConnectionError } from "../../../src/client/connection-error.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import type { Encodable, Infer, Message } from "../../../src/protocol/codec/schema.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";

/** The outcome of a request to which the broker reacts by closing the connection. */
export const CLOSED = "closed";

export interface Topic {
  readonly name: string;
  readonly topicId: Uuid;
}

const POLL_MS = 20;

/** Sends the cases to one broker, and records the outcomes in a form that is the same on any broker. */
export class Probe {
  /** The outcome of each case, by its name. */
  readonly outcomes = new Map<string, string>();
  readonly #port: number;
  #client: Connection | null = null;

  constructor(port: number) {
    this.#port = port;
  }

  record(name: string, outcome: unknown): void {
    if (this.outcomes.has(name)) throw new Error(`Two cases are named ${name}`);
    this.outcomes.set(name, JSON.stringify(outcome, comparable).replaceAll('"', ""));
  }

  /** Sends a request that the broker may reject by closing the connection. */
  async send<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res> | typeof CLOSED> {
    this.#client ??= await connectTo(this.#port);
    try {
      return await this.#client.request(api, version, body);
    } catch (error) {
      if (!(error instanceof ConnectionError && error.failure.kind === "closed")) throw error;
      this.close();
      return CLOSED;
    }
  }

  /** Sends a request that must get a response. */
  async request<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res>> {
    const response = await this.send(api, version, body);
    if (response === CLOSED) throw new Error(`The broker closed the connection after ${api.name}`);
    return response;
  }

  /** Creates a topic without retention, and waits until the broker leads its partitions. */
  async createTopic(
    name: string,
    configs: Record<string, string> = {},
    numPartitions = 1,
  ): Promise<Topic> {
    const entries = Object.entries({ "retention.ms": "-1", ...configs });
    const { topics } = await this.request(APIS.createTopics, 7, {
      topics: [
        {
          name,
          numPartitions,
          replicationFactor: 1,
          assignments: [],
          configs: entries.map(([key, value]) => ({ name: key, value })),
        },
      ],
      timeoutMs: 60_000,
      validateOnly: false,
    });
    const { errorCode, topicId } = topics[0]!;
    if (errorCode !== 0) throw new Error(`Failed to create ${name}: ${errorName(errorCode)}`);
    const topic = { name, topicId };
    for (let index = 0; index < numPartitions; index += 1) {
      while ((await this.listOffset(topic, -1n, index)).errorCode !== 0) await delay(POLL_MS);
    }
    return topic;
  }

  /** Waits until the group coordinator has loaded the only partition of the offsets topic. */
  async awaitCoordinator(): Promise<void> {
    for (;;) {
      await this.request(APIS.findCoordinator, 0, { key: "group", coordinatorKeys: [] });
      const query = { groupId: "group", topics: null, groups: [] };
      if ((await this.request(APIS.offsetFetch, 7, query)).errorCode === 0) return;
      await delay(POLL_MS);
    }
  }

  async listOffset({ name }: Topic, timestamp: bigint, partitionIndex = 0) {
    const { topics } = await this.request(APIS.listOffsets, 7, {
      replicaId: -1,
      isolationLevel: 0,
      topics: [{ name, partitions: [{ partitionIndex, timestamp }] }],
    });
    return topics[0]!.partitions[0]!;
  }

  close(): void {
    this.#client?.close();
    this.#client = null;
  }
}

/** Returns the values around zero and at the limits of a signed integer type. */
export function boundaries(bits: 8 | 16 | 32): number[] {
  const limit = 2 ** (bits - 1);
  return [-limit, -limit + 1, -3, -2, -1, 0, 1, 2, 3, limit - 2, limit - 1];
}

/** The int64 values around zero, and at the limits of int32, uint32, safe integers and int64. */
export const INT64_BOUNDARIES: readonly bigint[] = [
  ...[63n, 53n].flatMap((bits) => [-(2n ** bits), -(2n ** bits) + 1n]),
  ...[-(2n ** 53n) - 1n, -(2n ** 31n) - 1n, -7n, -6n, -5n, -4n, -3n, -2n, -1n, 0n, 1n, 2n, 3n, 4n],
  ...[31n, 32n, 53n].flatMap((bits) => [2n ** bits - 1n, 2n ** bits, 2n ** bits + 1n]),
  2n ** 63n - 2n,
  2n ** 63n - 1n,
];

/** A JSON replacer that drops the wording of error messages, and values that are random. */
function comparable(key: string, value: unknown): unknown {
  if (["errorMessage", "batchIndexErrorMessage", "topicId", "port"].includes(key)) return undefined;
  if (key === "errorCode") return errorName(Number(value));
  if (key === "sessionId") return value === 0 ? "none" : "some";
  if (typeof value === "bigint") return String(value);
  if (typeof value === "string" && value.length > 1000) return `${value.length} characters`;
  const { type, data } = (value ?? {}) as { type?: string; data?: number[] };
  return type === "Buffer" ? Buffer.from(data!).toString("hex") : value;
}
