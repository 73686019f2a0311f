import { type Clock, schedulePeerTimeout } from "../base/clock.ts";
import { ClusterError } from "./errors.ts";
import { AuthenticationError } from "./sasl.ts";
import type { SendRequest } from "./send-request.ts";
import { type ConnectionSecurity, TcpClient } from "./connection.ts";
import { type Api, APIS } from "../protocol/apis.ts";

/** The address of a broker. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** A broker, and the function that sends it a request. */
export interface Broker {
  readonly nodeId: number;
  readonly send: SendRequest;
}

export interface KafkaClientOptions {
  readonly clientId: string;
  readonly security: ConnectionSecurity;
  /** The time limit of a request, including the time to connect. */
  readonly timeoutMs: number;
}

/** A connection, and the API versions that its broker supports. */
interface Connection {
  readonly client: TcpClient;
  readonly maxVersions: ReadonlyMap<number, number>;
  /** Closes the socket, and rejects the request in flight. */
  readonly aborter: AbortController;
}

/** Max connections to one broker that stay open between requests. */
const MAX_IDLE_CONNECTIONS = 6;

/**
 * Sends requests to any broker. Each request has a connection to itself, so one that a paused broker
 * never serves delays no other. There are no retries.
 */
export class KafkaClient {
  readonly #clock: Clock;
  readonly #options: KafkaClientOptions;
  readonly #idle = new Map<string, Connection[]>();
  readonly #inFlight = new Set<AbortController>();
  #isClosed = false;

  constructor(clock: Clock, options: KafkaClientOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /**
   * Returns the function that sends requests to `address`. It uses the given version of an API, or
   * the broker's latest if that is older. It rejects with TIMEOUT if there is no response.
   */
  senderTo(address: Address): SendRequest {
    return (api, version, body) =>
      this.#withConnection(address, api, ({ client, maxVersions }) => {
        const maxVersion = maxVersions.get(api.key);
        if (maxVersion === undefined) {
          throw new ClusterError("INVALID_STATE", `The cluster does not support ${api.name}.`);
        }
        return client.request(api, Math.min(version, maxVersion), body);
      });
  }

  /** Closes the connections that carry no request. */
  disconnect(): void {
    for (const { client } of [...this.#idle.values()].flat()) client.close();
    this.#idle.clear();
  }

  /** Closes all connections, and rejects the requests in flight and all later ones. */
  close(): void {
    this.#isClosed = true;
    this.disconnect();
    for (const aborter of this.#inFlight) aborter.abort();
  }

  async #withConnection<T>(
    address: Address,
    api: Api,
    use: (connection: Connection) => Promise<T>,
  ): Promise<T> {
    if (this.#isClosed) throw new ClusterError("CLOSED", "The console has been closed.");
    const { timeoutMs } = this.#options;
    const name = textOf(address);
    const reused = this.#takeIdle(name);
    const aborter = reused?.aborter ?? new AbortController();
    const timer = schedulePeerTimeout(this.#clock, timeoutMs, () => aborter.abort());
    this.#inFlight.add(aborter);
    try {
      const connection = reused ?? (await this.#connect(address, aborter));
      const result = await use(connection);
      this.#release(name, connection);
      return result;
    } catch (cause) {
      const reason = aborter.signal.aborted ? `timed out after ${timeoutMs} ms` : reasonOf(cause);
      aborter.abort();
      if (cause instanceof ClusterError) throw cause;
      const message =
        cause instanceof AuthenticationError
          ? `Cannot authenticate to the broker at ${name} (${reason}).`
          : `The broker at ${name} did not respond to ${api.name} (${reason}).`;
      throw new ClusterError("TIMEOUT", message, { cause });
    } finally {
      timer.cancel();
      this.#inFlight.delete(aborter);
    }
  }

  async #connect({ host, port }: Address, aborter: AbortController): Promise<Connection> {
    const { clientId, security } = this.#options;
    const client = await TcpClient.connect({
      host,
      port,
      clientId,
      security,
      signal: aborter.signal,
    });
    const { apiKeys } = await client.request(APIS.apiVersions, 0, {});
    const maxVersions = new Map(apiKeys.map(({ apiKey, maxVersion }) => [apiKey, maxVersion]));
    return { client, maxVersions, aborter };
  }

  #takeIdle(name: string): Connection | undefined {
    const open = this.#idle.get(name)?.filter(({ client }) => !client.isClosed) ?? [];
    this.#idle.set(name, open);
    return open.pop();
  }

  #release(name: string, connection: Connection): void {
    const idle = this.#idle.get(name) ?? [];
    if (this.#isClosed || idle.length >= MAX_IDLE_CONNECTIONS) connection.client.close();
    else this.#idle.set(name, [...idle, connection]);
  }
}

/** Returns an address as `host:port`. */
export function textOf({ host, port }: Address): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** Returns an error's code, such as ECONNREFUSED, or else its message. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return "code" in error ? String(error.code) : error.message;
}
