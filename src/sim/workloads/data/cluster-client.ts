import { must } from "../../../base/assert.ts";
import type { Uuid } from "../../../base/ids.ts";
import { type Random, randomBelow } from "../../../base/random.ts";
import { type Api, APIS } from "../../../protocol/apis.ts";
import type { Encodable, Infer, Message } from "../../../protocol/codec/schema.ts";
import { ConnectionLostError, SimClient } from "../../clients/client.ts";
import type { SimClock } from "../../runtime/clock.ts";
import type { SimNet } from "../../runtime/net.ts";

/** Java's clients wait for 30 s; ours are less patient, so that more happens. */
const REQUEST_TIMEOUT_MS = 5_000;
/** As retry.backoff.ms. */
export const RETRY_BACKOFF_MS = 100;

export interface ClientWorld {
  readonly net: SimNet;
  readonly clock: SimClock;
  readonly random: Random;
  /** As bootstrap.servers. */
  readonly bootstrapPorts: readonly number[];
  readonly sleep: (ms: number) => Promise<void>;
  /** By name, where there are namesakes: others than these are not known. */
  readonly topicIds?: ReadonlyMap<string, Uuid>;
}

export interface KnownLeader {
  /** -1: nobody. */
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

export interface KnownTopic {
  readonly topicId: Uuid;
  readonly leaders: readonly KnownLeader[];
}

/** What Kafka's clients share: a connection to each broker that is needed, and what they know of who leads. */
export class ClusterClient {
  readonly #world: ClientWorld;
  readonly #name: string;
  readonly #ports = new Map<number, number>();
  readonly #connections = new Map<number, Promise<SimClient>>();
  readonly #topics = new Map<string, KnownTopic>();
  #refreshing: Promise<void> | null = null;

  constructor(world: ClientWorld, name: string) {
    this.#world = world;
    this.#name = name;
  }

  topic(name: string): KnownTopic | undefined {
    return this.#topics.get(name);
  }

  leaderOf(topic: string, partitionIndex: number): KnownLeader | null {
    const leader = this.#topics.get(topic)?.leaders[partitionIndex];
    return leader === undefined || !this.#ports.has(leader.leaderId) ? null : leader;
  }

  /** What an answer has said of another leader (KIP-951). Older news than what is known is none. */
  learn(topic: string, partitionIndex: number, leader: KnownLeader): boolean {
    const known = this.#topics.get(topic);
    const before = known?.leaders[partitionIndex];
    if (known === undefined || before === undefined) return false;
    if (leader.leaderId < 0 || leader.leaderEpoch <= before.leaderEpoch) return false;
    const leaders = known.leaders.with(partitionIndex, leader);
    this.#topics.set(topic, { ...known, leaders });
    return true;
  }

  /** The connection to the broker; opens one where there is none. Throws ConnectionLostError. */
  broker(brokerId: number): Promise<SimClient> {
    return this.#connection(must(this.#ports.get(brokerId), "the broker is known"));
  }

  /** To any broker. Throws ConnectionLostError. */
  any(): Promise<SimClient> {
    const { random, bootstrapPorts } = this.#world;
    const port = bootstrapPorts[randomBelow(random, bootstrapPorts.length)];
    return this.#connection(must(port, "there are brokers"));
  }

  /** An answer that does not come ends the connection. Throws ConnectionLostError. */
  async request<Req extends Message, Res extends Message>(
    client: SimClient,
    api: Api<Req, Res>,
    call: {
      readonly version: number;
      readonly body: Encodable<Req>;
      readonly timeoutMs?: number;
    },
  ): Promise<Infer<Res>> {
    const { version, body, timeoutMs = REQUEST_TIMEOUT_MS } = call;
    const timer = this.#world.clock.schedule("io", timeoutMs, () => client.close());
    try {
      return await client.request(api, client.version(api, version), body);
    } finally {
      timer.cancel();
    }
  }

  /** Asks for the leaders of these topics, until somebody has answered. One at a time. */
  refresh(topics: readonly string[]): Promise<void> {
    this.#refreshing ??= this.#refresh(topics).finally(() => (this.#refreshing = null));
    return this.#refreshing;
  }

  close(): void {
    for (const connecting of this.#connections.values()) {
      connecting.then(
        (client) => client.close(),
        () => undefined,
      );
    }
    this.#connections.clear();
  }

  async #refresh(names: readonly string[]): Promise<void> {
    for (;;) {
      try {
        const topics = names.map((name) => ({ name }));
        const body = {
          topics,
          allowAutoTopicCreation: false,
          includeTopicAuthorizedOperations: false,
        };
        const client = await this.any();
        const answer = await this.request(client, APIS.metadata, { version: 12, body });
        for (const { nodeId, port } of answer.brokers) this.#ports.set(nodeId, port);
        for (const { name, topicId, errorCode, partitions } of answer.topics) {
          if (errorCode !== 0 || name === null) continue;
          const leaders = partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex);
          this.#takeOver(name, { topicId, leaders });
        }
        return;
      } catch (error) {
        if (!(error instanceof ConnectionLostError)) throw error;
        await this.#world.sleep(RETRY_BACKOFF_MS);
      }
    }
  }

  /** A broker that lags behind does not make us forget what we know. */
  #takeOver(name: string, { topicId, leaders }: KnownTopic): void {
    const before = this.#topics.get(name);
    // The history would take both for one.
    if (topicId !== (this.#world.topicIds?.get(name) ?? topicId)) return;
    const newest = leaders.map(({ leaderId, leaderEpoch }, index) => {
      const known = before?.topicId === topicId ? before.leaders[index] : undefined;
      return known !== undefined && known.leaderEpoch > leaderEpoch
        ? known
        : { leaderId, leaderEpoch };
    });
    this.#topics.set(name, { topicId, leaders: newest });
  }

  #connection(port: number): Promise<SimClient> {
    const present = this.#connections.get(port);
    if (present !== undefined) return present;
    const forget = (): void => {
      if (this.#connections.get(port) === connecting) this.#connections.delete(port);
    };
    const connecting: Promise<SimClient> = this.#connect(port, forget);
    this.#connections.set(port, connecting);
    connecting.catch(forget);
    return connecting;
  }

  async #connect(port: number, onClose: () => void): Promise<SimClient> {
    const { net, clock } = this.#world;
    const connecting = SimClient.connect(net, port, this.#name, onClose);
    return await new Promise((resolve, reject) => {
      const timer = clock.schedule("io", REQUEST_TIMEOUT_MS, () => {
        reject(new ConnectionLostError("no answer in time"));
        // One that comes after all is of no use any more.
        connecting.then(
          (client) => client.close(),
          () => undefined,
        );
      });
      connecting.then(resolve, reject).finally(() => timer.cancel());
    });
  }
}
