import { setMaxListeners } from "node:events";
import { type Clock, SystemClock } from "../base/clock.ts";
import { ZERO_UUID } from "../base/ids.ts";
import { APIS } from "../protocol/apis.ts";
import { errorName, KafkaError, ProtocolError } from "../protocol/errors/kafka-error.ts";
import type { MetadataResponse } from "../protocol/messages/03-metadata.ts";
import { type Address, addressText } from "../base/address.ts";
import { ConnectionError } from "./connection-error.ts";
import { Connection, type ConnectionOptions } from "./connection.ts";
import { ClusterError } from "./errors.ts";
import type { SendRequest } from "./send-request.ts";
import { type Deadline, firstSuccess, Pending } from "./wait.ts";

/** A broker, and the function that sends it a request. */
export interface Broker {
  readonly nodeId: number;
  readonly send: SendRequest;
}

export interface ClusterClientOptions extends Omit<ConnectionOptions, "signal"> {
  /** Unnecessary for a client that uses only `senderTo`. */
  readonly bootstrapServers?: readonly Address[];
  /** Addresses by node id that replace the advertised ones, which may be valid only outside a container. */
  readonly directAddresses?: Pick<ReadonlyMap<number, Address>, "get">;
  /** Whether the broker at an address is known to have no power. A request to it fails at once, instead of timing out. */
  readonly isPoweredOff?: (address: Address) => boolean;
}

/** An attempt with a broker. Return Pending to have the broker looked up again and the attempt repeated. */
type Attempt<T> = (broker: Broker) => Promise<T | Pending>;

/** Max connections to one broker that stay open between requests. */
const MAX_IDLE_CONNECTIONS = 6;
const KEY_TYPES = { group: 0, transaction: 1 };

/**
 * Sends requests to the brokers of a cluster. Each request has a connection to itself, so one that a
 * paused broker never serves delays no other. All methods reject with ClusterError.
 */
export class ClusterClient {
  readonly #options: ClusterClientOptions;
  readonly #clock: Clock;
  readonly #closed = new AbortController();
  readonly #idle = new Map<string, Connection[]>();
  /** The brokers in the latest metadata. */
  #brokers: ReadonlyMap<number, Address> = new Map();
  /** The broker with which `withAnyBroker` last succeeded. */
  #preferred: Address | null = null;

  constructor(options: ClusterClientOptions) {
    this.#options = options;
    this.#clock = options.clock ?? new SystemClock();
    // Each open connection listens to the signal.
    setMaxListeners(0, this.#closed.signal);
  }

  /** The brokers in the latest metadata. */
  get brokers(): readonly Broker[] {
    return [...this.#brokers].map(([nodeId, address]) => this.#brokerAt(nodeId, address));
  }

  /** The broker that `withAnyBroker` tries first. Its id is null if the metadata lacks its address. */
  get preferredBroker(): { readonly nodeId: number | null; readonly address: Address } | null {
    if (this.#preferred === null) return null;
    const text = addressText(this.#preferred);
    const found = [...this.#brokers].find(([, address]) => addressText(address) === text);
    return { nodeId: found?.[0] ?? null, address: this.#preferred };
  }

  /** Returns a broker's direct address, or else the one in the latest metadata. */
  addressOf(nodeId: number): Address | undefined {
    return this.#options.directAddresses?.get(nodeId) ?? this.#brokers.get(nodeId);
  }

  /**
   * Returns the function that sends requests to `address`, without retries. It rejects with TIMEOUT if
   * there is no valid response, and with INVALID_STATE if the broker does not support the request.
   */
  senderTo(address: Address): SendRequest {
    return async (api, versions, body) => {
      const { signal } = this.#closed;
      const name = addressText(address);
      signal.throwIfAborted();
      if (this.#options.isPoweredOff?.(address) === true)
        throw new ClusterError("TIMEOUT", `The broker at ${name} is powered off.`);
      let connection = this.#idleTo(name).pop();
      try {
        connection ??= await Connection.open(address, { ...this.#options, signal });
        return await connection.send(api, versions, body);
      } catch (error) {
        signal.throwIfAborted();
        throw clusterErrorOf(error);
      } finally {
        const idle = this.#idleTo(name);
        if (connection !== undefined && idle.length < MAX_IDLE_CONNECTIONS) idle.push(connection);
        else connection?.close();
      }
    };
  }

  /**
   * Runs `read` on the preferred broker and, if that fails or is slow, on all others at once. Resolves
   * with the first success. Rejects with CLOSED if there is none.
   */
  async withAnyBroker<T>(read: (send: SendRequest) => Promise<T>): Promise<T> {
    const preferred = this.#preferred;
    const all = [
      preferred ?? [],
      [...this.#brokers.values()],
      this.#options.bootstrapServers ?? [],
    ];
    const candidates = new Map(all.flat().map((address) => [addressText(address), address]));
    const { address, result } = await firstSuccess(
      this.#clock,
      [...candidates.values()].map((each) => async () => ({
        address: each,
        result: await read(this.senderTo(each)),
      })),
    );
    // A success of the old choice must not undo the choice of a concurrent call.
    if (preferred === null || addressText(address) !== addressText(preferred)) {
      this.#preferred = address;
    }
    return result;
  }

  /** Requests the metadata of some topics, or of all for null, and updates the brokers. Creates no topic. */
  async metadata(topics: readonly string[] | null): Promise<MetadataResponse> {
    const response = await this.withAnyBroker((send) => requestMetadata(send, topics));
    this.updateBrokers(response);
    return response;
  }

  /** Replaces the known brokers with those of a Metadata response. */
  updateBrokers({ brokers }: MetadataResponse): void {
    const { directAddresses } = this.#options;
    this.#brokers = new Map(
      brokers.map((each) => [each.nodeId, directAddresses?.get(each.nodeId) ?? each]),
    );
  }

  /** Repeats `attempt` with a partition's current leader, also after a request without a response. */
  withLeader<T>(
    deadline: Deadline,
    { topic, partition }: { readonly topic: string; readonly partition: number },
    attempt: Attempt<T>,
  ): Promise<T> {
    return this.#retry(deadline, `the leader of ${topic}-${partition}`, async () => {
      const { errorCode = 0, partitions = [] } = (await this.metadata([topic])).topics[0] ?? {};
      if (errorCode !== 0) throw new KafkaError(errorName(errorCode));
      const leaderId = partitions.find((each) => each.partitionIndex === partition)?.leaderId;
      const leader = this.brokers.find(({ nodeId }) => nodeId === leaderId);
      return leader ? attempt(leader) : new Pending("The metadata lists no leader.");
    });
  }

  /** Like `withLeader`, with the coordinator of a group id or transactional id. */
  withCoordinator<T>(
    deadline: Deadline,
    { type, key }: { readonly type: keyof typeof KEY_TYPES; readonly key: string },
    attempt: Attempt<T>,
  ): Promise<T> {
    const request = { key, keyType: KEY_TYPES[type], coordinatorKeys: [] };
    return this.#retry(deadline, `the ${type} coordinator of ${key}`, async () => {
      const found = await this.withAnyBroker((send) => send(APIS.findCoordinator, 3, request));
      if (found.errorCode !== 0) throw new KafkaError(errorName(found.errorCode));
      const address = this.#options.directAddresses?.get(found.nodeId) ?? found;
      return attempt(this.#brokerAt(found.nodeId, address));
    });
  }

  /** Closes the connections that carry no request. */
  disconnect(): void {
    for (const connection of [...this.#idle.values()].flat()) connection.close();
    this.#idle.clear();
  }

  /** Closes all connections, and rejects the requests in flight and all later ones with CLOSED. */
  close(): void {
    this.#closed.abort(new ClusterError("CLOSED", "The Kafka client has been closed."));
  }

  #retry<T>(deadline: Deadline, goal: string, attempt: () => Promise<T | Pending>): Promise<T> {
    return deadline.until<T>(goal, () =>
      attempt().catch((cause: unknown) => {
        this.#closed.signal.throwIfAborted();
        if (cause instanceof KafkaError && !cause.retriable) {
          throw new ClusterError("INVALID_STATE", `Cannot use ${goal}: ${cause.message}`, {
            cause,
          });
        }
        const isSilent =
          cause instanceof ClusterError && ["TIMEOUT", "CLOSED"].includes(cause.code);
        if (isSilent || cause instanceof KafkaError) return new Pending(cause.message);
        throw cause;
      }),
    );
  }

  #brokerAt(nodeId: number, address: Address): Broker {
    return { nodeId, send: this.senderTo(address) };
  }

  #idleTo(name: string): Connection[] {
    const open = this.#idle.get(name)?.filter(({ isClosed }) => !isClosed) ?? [];
    this.#idle.set(name, open);
    return open;
  }
}

/** Requests one broker's metadata of some topics, or of all for null. Creates no topic. */
export function requestMetadata(
  send: SendRequest,
  topics: readonly string[] | null,
): Promise<MetadataResponse> {
  return send(APIS.metadata, 10, {
    topics: topics?.map((name) => ({ name, topicId: ZERO_UUID })) ?? null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  });
}

function clusterErrorOf(cause: unknown): unknown {
  if (cause instanceof ProtocolError) {
    const message = `Cannot encode the request: ${cause.message}`;
    return new ClusterError("INVALID_ARGUMENT", message, { cause });
  }
  if (!(cause instanceof ConnectionError)) return cause;
  const code = cause.failure.kind === "unsupported" ? "INVALID_STATE" : "TIMEOUT";
  return new ClusterError(code, cause.message, { cause });
}
