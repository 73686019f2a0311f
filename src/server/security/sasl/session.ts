import type { Clock } from "../../../base/clock.ts";
import type { Logger } from "../../../base/logger.ts";
import { APIS, apiByKey } from "../../../protocol/apis.ts";
import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import { ANONYMOUS, type Principal, userPrincipal } from "../principal.ts";
import { failure, type SaslExchange, type SaslFailure, type SaslSuccess } from "./mechanism.ts";

/** Max memory for the frames of a client that has not authenticated (CVE-2022-34917). */
export const MAX_UNAUTHENTICATED_BYTES = 64 * 1024;

/** Max time from accepting a connection to its authentication. */
export const AUTHENTICATION_TIMEOUT_MS = 10_000;

/** Min interval between re-authentications, as in Kafka. They cost CPU that no quota limits. */
const MIN_REAUTHENTICATION_INTERVAL_MS = 1_000;

/** A mechanism that a listener offers. */
export interface EnabledMechanism {
  readonly name: string;
  readonly start: SaslExchange;
  /** `connections.max.reauth.ms`, or Infinity if sessions last as long as their credentials. */
  readonly maxSessionMs: number;
}

/** The session counters of one listener, counted since the broker started. */
export interface AuthenticationStats {
  readonly authentication: { successful: number; failed: number };
  readonly reauthentication: { successful: number; failed: number };
  /** Connections closed because they sent a request after their session had expired. */
  expired: number;
}

/** The state that all sessions of one listener share. */
export interface SaslListener {
  readonly mechanisms: readonly EnabledMechanism[];
  /** `connection.failed.authentication.delay.ms`. */
  readonly failureDelayMs: number;
  readonly stats: AuthenticationStats;
}

export interface SaslSessionDependencies {
  readonly listener: SaslListener;
  readonly clock: Clock;
  readonly logger: Pick<Logger, "warn">;
}

export interface HandshakeResult {
  readonly error: ErrorName;
  readonly mechanisms: readonly string[];
}

export type TokenResult =
  /** A lifetime of 0 means that the exchange continues, or that the session does not expire. */
  | { readonly kind: "accepted"; readonly token: Buffer; readonly sessionLifetimeMs: number }
  | { readonly kind: "rejected"; readonly error: ErrorName; readonly message: string };

/** The result of a SaslHandshake request on a connection that expects none. */
export const UNEXPECTED_HANDSHAKE: HandshakeResult = {
  error: "ILLEGAL_SASL_STATE",
  mechanisms: [],
};

/** The result of a SaslAuthenticate request on a connection that expects none. */
export const UNEXPECTED_TOKEN: TokenResult = {
  kind: "rejected",
  error: "ILLEGAL_SASL_STATE",
  message: "SaslAuthenticate request received after successful authentication",
};

type State =
  | { readonly kind: "awaiting-handshake" }
  | {
      readonly kind: "awaiting-token";
      readonly mechanism: EnabledMechanism;
      readonly exchange: SaslExchange;
      /** Whether tokens travel as bare frames, as they do after SaslHandshake v0. */
      readonly isRaw: boolean;
    }
  | { readonly kind: "evaluating" }
  /** `expiresAtMs` is on the monotonic clock, and Infinity if the session does not expire. */
  | { readonly kind: "authenticated"; readonly expiresAtMs: number }
  | { readonly kind: "closed" };

/**
 * The authentication state of one connection to a SASL listener.
 *
 *     awaiting-handshake → awaiting-token ⇄ evaluating → authenticated
 *                                ↑───── re-authentication ─────┘
 *
 * Every failure leads to `closed`, which is final: a connection gets one attempt.
 */
export class SaslSession {
  readonly #dependencies: SaslSessionDependencies;
  readonly #logFields: object;
  #state: State = { kind: "awaiting-handshake" };
  /** The result of the first authentication. Re-authentication cannot change it (KIP-368). */
  #identity: { readonly principal: Principal; readonly mechanism: EnabledMechanism } | null = null;
  #lastReauthenticationMs = -Infinity;
  #endFailureDelay: (() => void) | null = null;

  /** `logFields` identify the connection in the log. */
  constructor(dependencies: SaslSessionDependencies, logFields: object) {
    this.#dependencies = dependencies;
    this.#logFields = logFields;
  }

  get principal(): Principal {
    return this.#identity?.principal ?? ANONYMOUS;
  }

  /** Whether an exchange has succeeded and no other has begun. The session may have expired. */
  get isAuthenticated(): boolean {
    return this.#state.kind === "authenticated";
  }

  /** Whether the connection must close once the requests in flight have their responses. */
  get isClosed(): boolean {
    return this.#state.kind === "closed";
  }

  /** Whether the next frame is a token for `authenticate` instead of a Kafka request. */
  get expectsRawToken(): boolean {
    return this.#state.kind === "awaiting-token" && this.#state.isRaw;
  }

  /**
   * Returns whether a request may be served now, and closes the session if not. Call it when the
   * request starts, before its body is decoded.
   */
  admit(apiKey: number): boolean {
    const state = this.#state;
    const isHandshake = apiKey === APIS.saslHandshake.key;
    switch (state.kind) {
      case "authenticated":
        return isHandshake || this.#checkExpiry(state.expiresAtMs);
      case "awaiting-handshake":
        return isHandshake || apiKey === APIS.apiVersions.key || this.#rejectRequest(apiKey);
      case "awaiting-token":
        return isHandshake || apiKey === APIS.saslAuthenticate.key || this.#rejectRequest(apiKey);
      case "evaluating":
        return this.#rejectRequest(apiKey);
      case "closed":
        return false;
    }
  }

  /** Begins an authentication or a re-authentication with the named mechanism. */
  async handshake(name: string, { isRaw }: { readonly isRaw: boolean }): Promise<HandshakeResult> {
    if (this.#state.kind === "authenticated") {
      if (!this.#maybeBeginReauthentication(this.#state.expiresAtMs)) return UNEXPECTED_HANDSHAKE;
    } else if (this.#state.kind !== "awaiting-handshake") {
      await this.#failAfterDelay("the client repeated the handshake");
      return UNEXPECTED_HANDSHAKE;
    }
    const enabled = this.#dependencies.listener.mechanisms;
    const mechanisms = enabled.map((each) => each.name);
    const mechanism = enabled.find((each) => each.name === name);
    if (mechanism === undefined) {
      const problem = name === "GSSAPI" ? "Kerberos is not supported" : "unsupported mechanism";
      await this.#failAfterDelay(`${problem}; this listener offers ${mechanisms.join(", ")}`);
      return { error: "UNSUPPORTED_SASL_MECHANISM", mechanisms };
    }
    if (this.#identity === null || this.#identity.mechanism === mechanism) {
      this.#state = { kind: "awaiting-token", mechanism, exchange: mechanism.start, isRaw };
    } else {
      // Kafka, too, accepts this handshake and then closes the connection.
      this.#fail(`the mechanism changed from ${this.#identity.mechanism.name} to ${name}`);
    }
    return { error: "NONE", mechanisms };
  }

  /** Evaluates the client's next token. */
  async authenticate(token: Buffer): Promise<TokenResult> {
    const state = this.#state;
    if (state.kind !== "awaiting-token") return UNEXPECTED_TOKEN;
    const { mechanism, exchange } = state;
    this.#state = { kind: "evaluating" };
    // During re-authentication, the connection itself no longer limits the size.
    const isTooLarge = token.length > MAX_UNAUTHENTICATED_BYTES;
    const step = isTooLarge ? failure("the token is too large") : await exchange(token.toString());
    if (this.isClosed) return this.#rejectToken(failure("the session is closed"), mechanism);
    switch (step.kind) {
      case "challenge":
        if (step.warning !== undefined) this.#warn(step.warning);
        this.#state = { ...state, exchange: step.next };
        return { kind: "accepted", token: Buffer.from(step.message), sessionLifetimeMs: 0 };
      case "success":
        return this.#complete(step, mechanism);
      case "failure":
        return this.#rejectToken(step, mechanism);
    }
  }

  /** Ends the lifetime of an authenticated session now. Returns whether there was one. */
  maybeExpire(): boolean {
    if (!this.isAuthenticated) return false;
    this.#state = { kind: "authenticated", expiresAtMs: -Infinity };
    return true;
  }

  /** Records that the client has not authenticated within AUTHENTICATION_TIMEOUT_MS. */
  timeOut(): void {
    this.#fail(`the client did not authenticate within ${AUTHENTICATION_TIMEOUT_MS} ms`);
  }

  /** Ends the session because its connection has closed. */
  close(): void {
    this.#state = { kind: "closed" };
    this.#endFailureDelay?.();
  }

  #complete(
    { user, message, expiresAtMs = Infinity }: SaslSuccess,
    mechanism: EnabledMechanism,
  ): TokenResult | Promise<TokenResult> {
    const { clock, listener } = this.#dependencies;
    const previousUser = this.#identity?.principal.name ?? user;
    if (previousUser !== user) {
      const changed = failure(
        `the user changed from ${previousUser} to ${user}`,
        `Cannot change principals during re-authentication from User.${previousUser}: User.${user}`,
      );
      return this.#rejectToken(changed, mechanism);
    }
    listener.stats[this.#phase()].successful += 1;
    const lifetimeMs = Math.max(0, Math.min(mechanism.maxSessionMs, expiresAtMs - clock.wallMs()));
    this.#identity ??= { principal: userPrincipal(user), mechanism };
    this.#state = { kind: "authenticated", expiresAtMs: clock.nowMs() + lifetimeMs };
    const sessionLifetimeMs = lifetimeMs < Number.MAX_SAFE_INTEGER ? Math.floor(lifetimeMs) : 0;
    return { kind: "accepted", token: Buffer.from(message), sessionLifetimeMs };
  }

  /** Only a session that expires can re-authenticate, as in Kafka. */
  #maybeBeginReauthentication(expiresAtMs: number): boolean {
    const nowMs = this.#dependencies.clock.nowMs();
    const isTooSoon = nowMs - this.#lastReauthenticationMs < MIN_REAUTHENTICATION_INTERVAL_MS;
    if (expiresAtMs === Infinity || isTooSoon) return false;
    this.#lastReauthenticationMs = nowMs;
    return true;
  }

  #checkExpiry(expiresAtMs: number): boolean {
    if (this.#dependencies.clock.nowMs() < expiresAtMs) return true;
    this.#state = { kind: "closed" };
    this.#dependencies.listener.stats.expired += 1;
    this.#warn(`Closing a connection of ${this.principal.qualifiedName}: its session has expired`);
    return false;
  }

  #rejectRequest(apiKey: number): false {
    const name = apiByKey(apiKey)?.name ?? "unknown";
    this.#fail(
      this.#state.kind === "awaiting-handshake"
        ? `${name} request before the SASL handshake; check the client's security.protocol`
        : `${name} request before the SASL exchange has succeeded`,
    );
    return false;
  }

  async #rejectToken(step: SaslFailure, { name }: EnabledMechanism): Promise<TokenResult> {
    await this.#failAfterDelay(`${step.reason} (${name})`);
    const phase = this.#identity === null ? "authentication" : "re-authentication";
    const message =
      step.errorMessage ??
      `Authentication failed during ${phase} due to invalid credentials with SASL mechanism ${name}`;
    return { kind: "rejected", error: "SASL_AUTHENTICATION_FAILED", message };
  }

  /** Closes the session now, and delays the response to slow a client that retries (KIP-306). */
  async #failAfterDelay(reason: string): Promise<void> {
    if (this.isClosed) return;
    this.#fail(reason);
    const { clock, listener } = this.#dependencies;
    if (listener.failureDelayMs === 0) return;
    await new Promise<void>((resolve) => {
      const timer = clock.after(listener.failureDelayMs, resolve);
      this.#endFailureDelay = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #fail(reason: string): void {
    if (this.isClosed) return;
    this.#state = { kind: "closed" };
    this.#dependencies.listener.stats[this.#phase()].failed += 1;
    this.#warn(`Failed ${this.#phase()}: ${reason}`);
  }

  #phase(): "authentication" | "reauthentication" {
    return this.#identity === null ? "authentication" : "reauthentication";
  }

  #warn(message: string): void {
    this.#dependencies.logger.warn(this.#logFields, message);
  }
}
