/** Write completion callback. It receives an error if the bytes will never be sent. */
export type OnSent = (error?: Error | null) => void;

/** A TCP connection, accepted or outgoing. Its owner sets exactly one listener, once. */
export interface Connection {
  readonly remoteAddress: string;
  readonly remotePort: number;
  /** The local address that the peer connected to. */
  readonly localAddress: string;
  readonly localPort: number;
  /**
   * The name that the peer's verified TLS certificate maps to, or null if the peer has presented no
   * certificate. It is final once `onData` has been called.
   */
  readonly peerName: string | null;
  /**
   * Bytes that were written but are still queued in this process, because the peer is not reading
   * fast enough.
   */
  readonly queuedBytes: number;
  /** Sets the event listener. Must be called synchronously when the connection is handed over. */
  listen(listener: ConnectionListener): void;
  /**
   * Queues the buffers in order, without copying. Returns false if the queue is above its
   * high-water mark; the caller should then wait for `onDrain`.
   *
   * The buffers must not be modified until `onSent` is called. It is called once: after they are
   * sent, or with an error if the connection closes first.
   */
  write(buffers: readonly Uint8Array[], onSent?: OnSent): boolean;
  /** Stops reading until `resume`. One chunk that was already read may still reach `onData`. */
  pause(): void;
  resume(): void;
  /** Sends the queued bytes, then closes the connection. */
  end(): void;
  /** Closes the connection immediately and discards queued bytes. `onClose` is still called. */
  destroy(): void;
}

export interface ConnectionListener {
  /** Receives bytes. `chunk` is valid only during the call. */
  onData(chunk: Buffer): void;
  /** Called when the write queue has emptied after `write` returned false. */
  onDrain(): void;
  /** Called when the peer has closed its sending side. */
  onEnd(): void;
  /** Called exactly once, as the last event of the connection. */
  onClose(error: Error | null): void;
}

/** A listening socket. */
export interface Listener {
  readonly host: string;
  /** The bound port. If port 0 was requested, this is the one that the system assigned. */
  readonly port: number;
  /** Stops accepting connections and leaves existing ones open. Resolves once the port is free. */
  close(): Promise<void>;
}

export interface ListenOptions {
  readonly host: string;
  readonly port: number;
  /**
   * Serves TLS. A connection is handed over before its handshake, and delivers no data until the
   * handshake has succeeded.
   */
  readonly tls?: ListenTls | undefined;
}

export interface ListenTls {
  /** Returns the context for a new connection: the same object until the context is reloaded. */
  context(): TlsContext;
  /** Maps a certificate subject in RFC 2253 form to a `peerName`. Null rejects the client. */
  nameOf(subject: string): string | null;
  /** Reports a failed handshake. `clientHost` is empty if the socket had already closed. */
  onHandshakeFailure(reason: string, clientHost: string): void;
}

/** A TLS server's credentials and parameters. All but `clientAuth` are options of `node:tls`. */
export interface TlsContext {
  readonly key: string;
  readonly cert: string;
  readonly ca: string[];
  readonly clientAuth: "none" | "requested" | "required";
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  readonly maxVersion: "TLSv1.2" | "TLSv1.3";
  readonly ciphers?: string;
}

/**
 * The network interface for client connections, injected so that the simulator can replace it
 * (docs/internals/architecture.md).
 */
export interface Net {
  /**
   * Binds the address. Rejects with an Error whose `code` is EADDRINUSE, EACCES, EADDRNOTAVAIL, …
   */
  listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener>;
}

/**
 * Returns the `host` option for Node's `server.listen`. As in Kafka, an empty host and 0.0.0.0 both
 * bind all IPv4 and IPv6 interfaces, which Node does only if it is given no host.
 */
export function bindHostOf(host: string): { readonly host?: string } {
  return host === "" || host === "0.0.0.0" ? {} : { host };
}
