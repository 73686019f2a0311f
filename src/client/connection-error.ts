import { type Address, addressText } from "../base/address.ts";

/** The kind of a connection's failure, and the step at which it occurred. */
export interface ConnectionFailure {
  /** The steps of a connection, in order. `versions` is the first ApiVersions request. */
  readonly stage: "resolve" | "connect" | "tls" | "versions" | "sasl" | "request";
  /** `failed` is an error of the operating system or TLS, or a rejection by the broker. */
  readonly kind: "timeout" | "closed" | "malformed" | "unsupported" | "failed";
  /** An error code such as ECONNREFUSED, or a short phrase. */
  readonly reason: string;
  /** The name of the request's API, if the failure concerns a request. */
  readonly apiName?: string;
  /** The first bytes that the server sent on the connection, which may reveal another protocol. */
  readonly firstBytes?: Buffer | undefined;
}

/** The error of a connection or request that got no usable response. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly failure: ConnectionFailure;

  constructor(address: Address, failure: ConnectionFailure, cause?: unknown) {
    super(`${summaryOf(`the broker at ${addressText(address)}`, failure)} (${failure.reason}).`, {
      cause,
    });
    this.failure = failure;
  }
}

function summaryOf(broker: string, { stage, apiName }: ConnectionFailure): string {
  if (stage === "resolve") return `Cannot resolve the host name of ${broker}`;
  if (stage === "connect") return `Cannot connect to ${broker}`;
  if (stage === "tls") return `The TLS handshake with ${broker} failed`;
  if (stage === "sasl") return `Cannot authenticate to ${broker}`;
  return `The ${String(apiName)} request to ${broker} failed`;
}
