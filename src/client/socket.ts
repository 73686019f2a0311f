import { once } from "node:events";
import { isIP, Socket } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { type Clock, schedulePeerTimeout, SystemClock } from "../base/clock.ts";
import type { Address } from "../base/address.ts";
import { lookUpHost } from "../base/host-lookup.ts";
import { asTrustAnchors } from "../base/trust-anchors.ts";
import { ConnectionError, type ConnectionFailure } from "./connection-error.ts";
import type { SaslLogin } from "./sasl.ts";

/** How a client secures its connections. Without `tls` and `sasl`, they are PLAINTEXT. It is plain JSON. */
export interface ConnectionSecurity {
  /** Turns TLS on, with these options of Node's `tls.connect`. With `{}`, the client trusts the usual certificate authorities. */
  readonly tls?: Pick<ConnectionOptions, "ca" | "cert" | "key" | "rejectUnauthorized"> & {
    /** Whether a trusted certificate is accepted for any host name. */
    readonly acceptsAnyHost?: boolean;
  };
  /** Turns SASL on. */
  readonly sasl?: SaslLogin;
}

export interface SocketOptions {
  readonly security?: ConnectionSecurity;
  /** The time limit for connecting, including DNS and TLS, and then for each response. */
  readonly timeoutMs: number;
  /** Closes the socket when it aborts. */
  readonly signal?: AbortSignal;
  readonly clock?: Clock;
}

/** Resolves the host, connects, and completes the TLS handshake. Rejects with ConnectionError. */
export async function openSocket(address: Address, options: SocketOptions): Promise<Socket> {
  const { host, port } = address;
  const { security: { tls } = {}, timeoutMs, signal, clock = new SystemClock() } = options;
  const waiting = new AbortController();
  const timer = schedulePeerTimeout(clock, timeoutMs, () => waiting.abort());
  // An error without a listener would crash the process. The caller sees only the close that follows.
  let socket = new Socket().on("error", () => undefined);
  const abort = (): void => void socket.destroy(new Error("the client closed the connection"));
  signal?.addEventListener("abort", abort);
  socket.once("close", () => signal?.removeEventListener("abort", abort));
  let stage: ConnectionFailure["stage"] = isIP(host) === 0 ? "resolve" : "connect";
  socket.once("lookup", (error: Error | null) => (stage = error ? "resolve" : "connect"));
  try {
    signal?.throwIfAborted();
    await once(socket.connect({ host, port, lookup: lookUpHost }).setNoDelay(), "connect", waiting);
    if (tls === undefined) return socket;
    stage = "tls";
    socket = connectTls({
      socket,
      host,
      servername: isIP(host) === 0 ? host : "",
      ...tls,
      ...(tls.ca !== undefined && { ca: [tls.ca].flat().map(asTrustAnchors) }),
      ...(tls.acceptsAnyHost === true && { checkServerIdentity: () => undefined }),
    });
    socket.on("error", () => undefined);
    await once(socket, "secureConnect", waiting);
    return socket;
  } catch (cause) {
    socket.destroy();
    const failure = waiting.signal.aborted
      ? timeoutOf(timeoutMs)
      : ({ kind: "failed", reason: reasonOf(cause) } as const);
    throw new ConnectionError(address, { stage, ...failure }, cause);
  } finally {
    timer.cancel();
  }
}

export function timeoutOf(timeoutMs: number): Pick<ConnectionFailure, "kind" | "reason"> {
  return { kind: "timeout", reason: `no response within ${timeoutMs} ms` };
}

/** Returns an error's code, such as ECONNREFUSED, or else its message. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return "code" in error ? String(error.code) : error.message;
}
