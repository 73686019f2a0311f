import type { Uuid } from "../base/ids.ts";
import type { Api } from "../protocol/apis.ts";
import type { FetchRequest } from "../protocol/messages/01-fetch.ts";
import type { Struct } from "../protocol/requests/layout.ts";

// The interface between the interceptor and the program that hosts it.

/** The client id of the supervisor's own Kafka requests, which get no faults and are not logged. */
export const SUPERVISOR_CLIENT_ID = "holdfast-supervisor";

/** The client id of the console's changes, such as a produced record. It sends each request once, and never retries. */
export const CONSOLE_CLIENT_ID = "holdfast-console";

/** A request's header fields, its connection, and hooks into its life cycle. */
export interface CallContext {
  readonly apiVersion: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  /** Identifies the connection uniquely within this process, in Kafka's format: `LOCAL:PORT-REMOTE:PORT-NUMBER`. */
  readonly connectionId: string;
  /** The identity that the client has authenticated as. */
  readonly principal: { readonly name: string };
  /**
   * Runs `callback` once when the connection closes or the broker stops, or immediately if that has
   * already happened. A handler that delays a request (a long-polling Fetch) uses this to cancel
   * it.
   */
  onClose(callback: () => void): void;
  /** Runs `callback` just before the response is passed to the socket, and never if it is dropped. */
  onSending(callback: () => void): void;
  /**
   * Runs `callback` once when the response has been sent or dropped. A handler whose response
   * references borrowed buffers releases them here.
   */
  onSent(callback: () => void): void;
}

/** Handler result: send no response (Produce with acks=0). */
export const NO_RESPONSE: unique symbol = Symbol("no response");
/**
 * Handler result: close the connection instead of responding. This is the only way to report a
 * failed Produce with acks=0.
 */
export const CLOSE_CONNECTION: unique symbol = Symbol("close connection");

/** The result of a handler function of any API. */
export type CallResult = Struct | typeof NO_RESPONSE | typeof CLOSE_CONNECTION;

/** A decoded request of any API, and the handler function that serves it. */
export interface Call {
  readonly api: Api;
  readonly request: Struct;
  readonly context: CallContext;
  /** Runs the handler function on `request`, or on a modified copy of it. */
  handle(request: Struct): CallResult | Promise<CallResult>;
}

/**
 * Takes the place of every handler function, to observe requests or to change their results.
 * `connection` is the same object for all requests of a connection.
 */
export type Interceptor = (call: Call, connection: object) => Promise<CallResult>;

/** The host's fetch sessions (KIP-227). An incremental Fetch lists only the partitions that changed. */
export interface FetchSessionLookup {
  /** Returns all partitions that a request of the principal `owner` reads, without changing its session. */
  targetsOf(request: FetchRequest, owner: string): readonly FetchPosition[];
  /** Makes a session's next response list all of its partitions, because a fault has changed the last one. */
  resetReportedOffsets(sessionId: number): void;
}

/** The configs of a share group (KIP-932) that decide what becomes of its records. */
export interface ShareRules {
  readonly lockDurationMs: number;
  readonly deliveryCountLimit: number;
  /** `earliest`, `latest`, or `by_duration:` and an ISO 8601 duration. */
  readonly autoOffsetReset: string;
  readonly deadLetterTopic: string | null;
}

/** Returns a share group's current configs, or undefined if the host could not read them. */
export type ShareRulesLookup = (group: string) => ShareRules | undefined;

/** A partition that a Fetch request reads. Depending on the API version, its topic has a name or an id. */
export type FetchPosition = {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly fetchOffset: number;
};
