// The interface between the proxy and the program that runs it.
import type { Address } from "../../../base/address.ts";
import type { Logger } from "../../../base/logger.ts";
import type { RequestFaultHost } from "../../../intercept/faults/rules.ts";
import type { LedgerHost } from "../../../intercept/ledger/host.ts";

/** The options of a proxy in front of one Kafka cluster, which has neither TLS nor SASL. */
export interface ProxyOptions {
  /** The address on which the proxy accepts clients. */
  readonly host: string;
  readonly logger: Logger;
  /** The time between two Metadata requests of the proxy, which go to the brokers in turn. Default: 250. */
  readonly pollIntervalMs?: number | undefined;
}

/** A broker as the cluster advertises it. */
export interface UpstreamBroker extends Address {
  readonly nodeId: number;
}

/** The listener that stands in for one broker. */
export interface ProxyListener {
  readonly nodeId: number;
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
