import type { Logger } from "../../base/logger.ts";
import type { RpcAdmission, RpcOpening, RpcService, RpcStream } from "../../base/rpc.ts";
import { encodeHello, type Hello, checkHello } from "../../rpc/hello.ts";
import { ReplicationSender, type ReplicationSenderDependencies } from "./replication-sender.ts";
import type { Follower } from "./replication-ports.ts";

export interface ReplicationSendersDependencies extends Pick<
  ReplicationSenderDependencies,
  "clock"
> {
  readonly logger: Logger;
}

export interface ReplicationSendersOptions extends Omit<ReplicationSenderDependencies, "clock"> {
  /** Returns this broker's handshake message. Called for each new stream. */
  readonly hello: () => Hello;
}

interface Connection {
  readonly key: string;
  readonly follower: Follower;
  readonly stream: RpcStream;
  readonly sender: ReplicationSender;
}

/**
 * The leader's side of replication. It accepts the streams that followers open, and owns one
 * ReplicationSender per follower broker.
 */
export class ReplicationSenders {
  /** The RPC handler to register as REPLICATION_SERVICE. */
  readonly service: RpcService = (opening) => this.#admit(opening);
  readonly #dependencies: ReplicationSendersDependencies;
  readonly #options: ReplicationSendersOptions;
  /**
   * The most recent stream from each follower, by broker id and directory id. A process that claims
   * a follower's broker id therefore cannot replace its stream or make its broker epoch look stale.
   */
  readonly #connections = new Map<string, Connection>();
  #lastRejection = "";
  #isClosed = false;

  constructor(dependencies: ReplicationSendersDependencies, options: ReplicationSendersOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** Closes all streams and their sessions, and rejects new streams. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const { stream, sender } of this.#connections.values()) {
      sender.end();
      stream.end();
    }
    this.#connections.clear();
  }

  #admit({ bytes, remote }: RpcOpening): RpcAdmission {
    if (this.#isClosed) return { kind: "rejected", message: "The broker is shutting down" };
    const self = this.#options.hello();
    const result = checkHello(bytes, self);
    if (result.kind === "rejected") return this.#reject(remote, result.message);
    const { nodeId, directoryId, brokerEpoch } = result.hello;
    if (brokerEpoch === null) {
      return this.#reject(remote, `Node ${nodeId} is not registered as a broker`);
    }
    const key = `${nodeId}:${directoryId}`;
    const newest = this.#connections.get(key)?.follower.brokerEpoch ?? -1;
    if (brokerEpoch < newest) {
      const message = `Broker epoch ${brokerEpoch} of broker ${nodeId} is stale; the broker has registered again`;
      return this.#reject(remote, message);
    }
    return {
      kind: "admitted",
      response: encodeHello(self),
      onStream: (stream) => this.#accept(key, { brokerId: nodeId, brokerEpoch }, stream),
    };
  }

  /** Rejects a stream. Rejected peers keep retrying, so a repeated message is logged only once. */
  #reject(remote: string, message: string): RpcAdmission {
    if (message !== this.#lastRejection) {
      this.#lastRejection = message;
      this.#dependencies.logger.warn({ remote }, `Rejected a replication stream: ${message}`);
    }
    return { kind: "rejected", message };
  }

  #accept(key: string, follower: Follower, stream: RpcStream) {
    const { clock, logger } = this.#dependencies;
    const sender = new ReplicationSender({ clock, ...this.#options }, follower, stream);
    const connection = { key, follower, stream, sender };
    // Replace any existing stream: the follower has restarted, or lost a connection that still
    // looks open here.
    this.#connections.get(key)?.stream.destroy();
    this.#remove(this.#connections.get(key));
    this.#connections.set(key, connection);
    return {
      onMessage: (bytes: Buffer) => {
        const violation = sender.onMessage(bytes);
        if (violation === null) return;
        const { brokerId } = follower;
        logger.warn(
          { brokerId },
          `Closing the replication stream: broker ${brokerId} ${violation}`,
        );
        stream.destroy();
        this.#remove(connection);
      },
      onDrain: () => sender.onDrain(),
      onEnd: () => this.#remove(connection),
    };
  }

  /** Ends all sessions on a follower's stream and removes it. */
  #remove(connection: Connection | undefined): void {
    if (connection === undefined) return;
    connection.sender.end();
    const { key } = connection;
    if (this.#connections.get(key) === connection) this.#connections.delete(key);
  }
}
