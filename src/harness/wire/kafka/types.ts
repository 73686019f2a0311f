// The interface between the proxy and the program that runs it.
import type { Address } from "../../../base/address.ts";
import type { Logger } from "../../../base/logger.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import type { RequestFaultHost } from "../../../intercept/faults/rules.ts";
import type { LedgerHost } from "../../../intercept/ledger/host.ts";

/** The options of a proxy in front of one Kafka cluster. */
export interface ProxyOptions {
  /** The addresses from which the proxy learns the cluster's brokers. Without any, call `addBroker`. */
  readonly bootstrapServers: readonly Address[];
  /**
   * `tls` secures all connections to the brokers. `sasl` is only for the proxy's own Metadata and DescribeConfigs
   * requests: a client's SASL exchange is relayed.
   */
  readonly security: ConnectionSecurity;
  /** The address on which the proxy accepts clients. */
  readonly host: string;
  /**
   * The key and certificate with which the proxy accepts clients. Without them, clients connect without TLS. With
   * `ca`, a client must present a certificate that this authority has issued.
   */
  readonly tls?: { readonly key: string; readonly cert: string; readonly ca?: string } | undefined;
  readonly logger: Logger;
  /**
   * Called once for each broker, before the first response that names it is relayed, and again if its port
   * could not be bound. A rejection counts like that error. `listener` is usable once the result has been applied.
   */
  readonly onBroker: (broker: UpstreamBroker, listener: ProxyListener) => Promise<ListenerOptions>;
  /** Whether the ledger follows all topics. By default, it follows those that clients of the proxy use. */
  readonly watchesAllTopics?: boolean | undefined;
  /** The time between two Metadata requests of the proxy, which go to the brokers in turn. Default: 250. */
  readonly pollIntervalMs?: number | undefined;
}

/** A broker as the cluster advertises it. Its address may change later. */
export interface UpstreamBroker extends Address {
  readonly nodeId: number;
}

/** The options of the listener that stands in for one broker. */
export interface ListenerOptions {
  /** 0 for a free port. */
  readonly port: number;
  /** The address that clients are given for the broker. Default: the one on which the listener accepts them. */
  readonly advertisedAddress?: Address | undefined;
  /** Opens the listener at once. Without it, the listener refuses connections until `open` is called. */
  readonly interceptor?: InterceptorHost | undefined;
}

/** The listener that stands in for one broker. */
export interface ProxyListener {
  readonly nodeId: number;
  /** The broker's own address, as last advertised. */
  readonly upstream: Address;
  /** The address on which the listener accepts clients, or last did. */
  readonly address: Address;
  /** Replaces `address` in the responses to clients. */
  advertisedAddress: Address | undefined;
  readonly isOpen: boolean;
  /**
   * Accepts clients, by default on the same port as before. An open listener closes first. Rejects if the
   * port cannot be bound.
   */
  open(host: InterceptorHost, options?: { readonly port?: number | undefined }): Promise<void>;
  /**
   * Drops all connections and refuses new ones. Once it returns, the requests in flight have been recorded
   * as unanswered and the host's ledger gets no more writes. The promise resolves when the port is free.
   */
  close(): Promise<void>;
  /** Whether a client's connection from this port is open. */
  isConnected(clientPort: number): boolean;
  /**
   * Makes Metadata and FindCoordinator keep reporting the state of this moment, or the current one again.
   * Rejects if the broker does not respond.
   */
  lagMetadata(isLagging: boolean): Promise<void>;
}

/** The services with which a listener hosts the interceptor, as a supervised broker has them. */
export interface InterceptorHost {
  readonly faults: RequestFaultHost;
  /** Undefined if nothing is recorded. */
  readonly ledger: LedgerHost | undefined;
}
