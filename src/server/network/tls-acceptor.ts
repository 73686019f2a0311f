import { constants } from "node:crypto";
import type { Socket } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { must } from "../../base/assert.ts";
import type { Clock, Timer } from "../../base/clock.ts";
import type {
  Connection,
  ConnectionListener,
  ListenTls,
  OnSent,
  TlsContext,
} from "../../base/net.ts";
import { AUTHENTICATION_TIMEOUT_MS, MAX_UNAUTHENTICATED_BYTES } from "../security/sasl/session.ts";
import { subjectOf } from "../security/tls/subject.ts";
import { NodeConnection, withoutIPv4Mapping } from "./node-connection.ts";

/**
 * How often the age and size of each handshake are checked. OpenSSL reads a handshake without
 * raising events, and itself limits a message to about 128 KiB.
 */
const LIMIT_CHECK_MS = 100;

interface Handshake {
  /** The TCP socket. */
  readonly socket: Socket;
  readonly connection: TlsConnection;
  readonly deadlineMs: number;
}

/**
 * Runs the server side of TLS on the sockets that one listener accepts.
 *
 * Node verifies client certificates only on the sockets of a `tls.Server`, which reveals a socket
 * only after its handshake. The server here therefore does not listen: it is given the TCP sockets,
 * and its TLS sockets are matched to them by address.
 */
export class TlsAcceptor {
  readonly #tls: ListenTls;
  readonly #clock: Clock;
  /** One server per context. A reload creates a new context. */
  readonly #servers = new WeakMap<TlsContext, Server>();
  /** The handshakes in progress, by `addressKeyOf`. */
  readonly #handshakes = new Map<string, Handshake>();
  #limitTimer: Timer | null = null;

  constructor(tls: ListenTls, clock: Clock) {
    this.#tls = tls;
    this.#clock = clock;
  }

  /** Wraps a paused TCP socket. The handshake starts when the connection starts reading. */
  accept(socket: Socket): Connection {
    const deadlineMs = this.#clock.nowMs() + AUTHENTICATION_TIMEOUT_MS;
    const connection = new TlsConnection(socket, () =>
      this.#startHandshake({ socket, connection, deadlineMs }),
    );
    return connection;
  }

  #startHandshake(handshake: Handshake): void {
    const { socket } = handshake;
    const key = addressKeyOf(socket);
    // A client may have reset a connection and reused its port. The old one must not complete now.
    this.#handshakes.get(key)?.connection.destroy();
    this.#handshakes.set(key, handshake);
    socket.once("close", () => {
      if (this.#handshakes.get(key)?.socket === socket) this.#forget(key);
    });
    this.#watchLimits();
    const context = this.#tls.context();
    const server = this.#servers.get(context) ?? this.#createServer(context);
    this.#servers.set(context, server);
    server.emit("connection", socket);
  }

  #createServer({ clientAuth, ...options }: TlsContext): Server {
    // A resumed session skips certificate verification and gets a new ticket, so a client could keep
    // its principal forever after its certificate has expired. Without tickets, Node resumes nothing.
    const noResumption = clientAuth === "none" ? 0 : constants.SSL_OP_NO_TICKET;
    return createServer({
      requestCert: clientAuth !== "none",
      rejectUnauthorized: clientAuth === "required",
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION | noResumption,
      dhparam: "auto",
      ...options,
    })
      .on("secureConnection", (socket) => this.#onSecure(socket))
      .on("tlsClientError", (error, socket) => this.#fail(socket, failureOf(socket, error)));
  }

  #onSecure(socket: TLSSocket): void {
    const key = addressKeyOf(socket);
    const connection = this.#handshakes.get(key)?.connection;
    const certificate = socket.getPeerX509Certificate();
    // With `requested`, a client may omit its certificate but must not present an invalid one.
    if (connection === undefined || (certificate !== undefined && !socket.authorized)) {
      this.#fail(socket, failureOf(socket, null));
      return;
    }
    let subject;
    try {
      subject = certificate === undefined ? null : subjectOf(certificate);
    } catch {
      this.#fail(socket, "the client certificate is not valid DER");
      return;
    }
    const name = subject === null ? null : this.#tls.nameOf(subject);
    if (subject !== null && name === null) {
      this.#fail(socket, `no rule in ssl.principal.mapping.rules matches ${subject}`);
      return;
    }
    this.#forget(key);
    connection.becomeSecure(socket, name);
  }

  /** Closes a socket, and reports the reason if there is one. */
  #fail(socket: Socket, reason: string | null): void {
    const clientHost = withoutIPv4Mapping(socket.remoteAddress ?? "");
    if (reason !== null) this.#tls.onHandshakeFailure(reason, clientHost);
    socket.on("error", () => undefined).destroy();
  }

  #forget(key: string): void {
    this.#handshakes.delete(key);
    if (this.#handshakes.size > 0) return;
    this.#limitTimer?.cancel();
    this.#limitTimer = null;
  }

  #watchLimits(): void {
    this.#limitTimer ??= this.#clock.after(LIMIT_CHECK_MS, () => {
      this.#limitTimer = null;
      for (const { socket, deadlineMs } of this.#handshakes.values()) {
        if (socket.bytesRead > MAX_UNAUTHENTICATED_BYTES) {
          this.#fail(socket, `the client has sent more than ${MAX_UNAUTHENTICATED_BYTES} bytes`);
        } else if (this.#clock.nowMs() + LIMIT_CHECK_MS > deadlineMs) {
          this.#fail(socket, `it did not complete within ${AUTHENTICATION_TIMEOUT_MS} ms`);
        }
      }
      this.#watchLimits();
    });
  }
}

/**
 * A connection that exists from the TCP accept, so that connection limits, deadlines and shutdown
 * apply to its handshake too. After the handshake it delegates to the TLS socket.
 */
class TlsConnection implements Connection {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  peerName: string | null = null;
  readonly #socket: Socket;
  /** Null once it has been called. */
  #startHandshake: (() => void) | null;
  #secure: NodeConnection | null = null;
  #listener: ConnectionListener | null = null;
  #isPaused = false;

  constructor(socket: Socket, startHandshake: () => void) {
    this.#socket = socket.on("error", () => undefined);
    this.#startHandshake = startHandshake;
    this.remoteAddress = withoutIPv4Mapping(socket.remoteAddress ?? "");
    this.remotePort = socket.remotePort ?? 0;
    this.localAddress = withoutIPv4Mapping(socket.localAddress ?? "");
    this.localPort = socket.localPort ?? 0;
  }

  get queuedBytes(): number {
    return this.#secure?.queuedBytes ?? 0;
  }

  listen(listener: ConnectionListener): void {
    this.#listener = listener;
    this.#socket.once("close", () => {
      if (this.#secure === null) listener.onClose(null);
    });
    // The owner may pause at once to enforce the connection rate, which must delay the handshake.
    queueMicrotask(() => {
      if (!this.#isPaused) this.resume();
    });
  }

  becomeSecure(socket: TLSSocket, peerName: string | null): void {
    // Node reports a TLS error after the handshake, such as a corrupt record, but does not close.
    socket.on("error", () => socket.destroy());
    this.peerName = peerName;
    this.#secure = new NodeConnection(socket);
    this.#secure.listen(must(this.#listener, "the handshake starts after listen()"));
    if (this.#isPaused) this.#secure.pause();
  }

  write(buffers: readonly Uint8Array[], onSent?: OnSent): boolean {
    return must(this.#secure, "a server writes only after it has read").write(buffers, onSent);
  }

  pause(): void {
    this.#isPaused = true;
    this.#secure?.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#secure?.resume();
    if (!this.#socket.destroyed) this.#startHandshake?.();
    this.#startHandshake = null;
  }

  end(): void {
    if (this.#secure === null) this.destroy();
    else this.#secure.end();
  }

  destroy(): void {
    (this.#secure ?? this.#socket).destroy();
  }
}

/** Identifies a connection among those to one port. */
function addressKeyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

/** Explains a failed handshake. Returns null if the client just left, as a TCP health check does. */
function failureOf(socket: TLSSocket, error: Error | null): string | null {
  // Contrary to its declared type, this is null or the name of an OpenSSL verification error.
  const verificationError: unknown = socket.authorizationError;
  if (typeof verificationError === "string") {
    return `the client certificate was rejected (${verificationError})`;
  }
  if (error === null || !("reason" in error)) return null;
  return error.reason === "wrong version number"
    ? "the client does not use TLS; check its security.protocol"
    : String(error.reason);
}
