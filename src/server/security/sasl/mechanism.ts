/**
 * The server side of a SASL mechanism at one point of an exchange: it evaluates the client's next
 * message. A mechanism with several round trips returns its continuation with each challenge, so no
 * step can be skipped or repeated.
 */
export type SaslExchange = (message: string) => SaslStep | Promise<SaslStep>;

export type SaslStep = SaslChallenge | SaslSuccess | SaslFailure;

export interface SaslChallenge {
  readonly kind: "challenge";
  readonly message: string;
  readonly next: SaslExchange;
  /** A problem to log now, because the client may disconnect instead of responding. */
  readonly warning?: string;
}

export interface SaslSuccess {
  readonly kind: "success";
  readonly message: string;
  /** The user whose credential was verified. It becomes the principal. */
  readonly user: string;
  /** The wall-clock time at which the credential expires, if it does. */
  readonly expiresAtMs?: number;
}

export interface SaslFailure {
  readonly kind: "failure";
  /** The cause, for the broker's log. It never quotes the client's message, which holds secrets. */
  readonly reason: string;
  /** The error message for the client. Null selects Kafka's generic "invalid credentials". */
  readonly errorMessage: string | null;
}

export function failure(reason: string, errorMessage: string | null = null): SaslFailure {
  return { kind: "failure", reason, errorMessage };
}

/** The failure of a client that proves one identity and requests another (CVE-2017-12610). */
export const IMPERSONATION = failure(
  "the authorization id differs from the user name",
  "Authentication failed: Client requested an authorization id that is different from username",
);
