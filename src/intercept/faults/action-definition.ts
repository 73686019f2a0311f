// What a request action consists of. actions.ts has the definitions. The public declarations include
// this file, so the members that refer to the broker's types are internal.
import type { Api } from "../../protocol/apis.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { CallResult, CLOSE_CONNECTION, NO_RESPONSE } from "../call.ts";

/** The parameters that request actions take. An action requires all that its definition lists. */
export interface ActionParameters {
  /** The error's name in the Kafka protocol guide, such as `"NOT_LEADER_OR_FOLLOWER"`. */
  readonly error: ErrorName;
  /** The delay or throttle time in milliseconds. */
  readonly delayMs: number;
}

export type ParameterName = keyof ActionParameters;

/**
 * A parameter as the schemas, the CLI and the console present it.
 * @internal
 */
export type ParameterDefinition = {
  /** The label of the console's field. */
  readonly label: string;
  /** The help text of the CLI's option. */
  readonly help: string;
} & (
  | { readonly type: "error-name" }
  /** An int32 that is not negative. The console's field starts with `initial`. */
  | { readonly type: "count"; readonly initial: number }
);

/** A request action that takes the parameters `Name`. */
export interface ActionDefinition<Name extends ParameterName = never> {
  readonly parameters: readonly Name[];
  /** The effect on the request, for the CLI's help and the console. */
  readonly summary: string;
  /** The rest of the sentence "Produce requests …" in a report, such as "were dropped". */
  readonly predicate: string;
  /**
   * Whether the request takes effect. With `"unmatched"`, it does so only for the topics, partitions
   * and groups that the rule does not match. The audit relies on this.
   */
  readonly effect: "full" | "unmatched" | "none";
  /** Whether the action always closes the connection, which also fails the other requests in flight on it. */
  readonly closesConnection?: boolean;
  /**
   * Limits the action to some APIs. `problem` is the rest of the sentence "Produce …" for the others.
   * @internal
   */
  readonly apis?: { readonly accepts: (api: Api) => boolean; readonly problem: string };
  /**
   * Serves a request that gets the fault, and returns what its client gets.
   * @internal
   */
  apply(request: FaultedRequest, parameters: Pick<ActionParameters, Name>): Promise<CallResult>;
}

/**
 * What an action can do with its request. The connection's next request starts once `serve` or `fail` has
 * been called, or else when the action has finished.
 * @internal
 */
export interface FaultedRequest {
  /** False for a Produce request with acks=0. */
  readonly expectsResponse: boolean;
  /** Reports that the fault is in force, which ends `waitForHit`. Call it once, unless the node crashes. */
  readonly confirm: () => void;
  /** Runs the request's handler. */
  serve(): Promise<CallResult>;
  /** Runs the request's handler, and keeps the connection's next request waiting. */
  serveAlone(): Promise<CallResult>;
  /** Runs the request's handler, and crashes the node as soon as the response has left. */
  serveAndCrash(): Promise<CallResult>;
  /** Responds with the parameter `error`. The handler runs as far as the definition's `effect` says. */
  fail(): Promise<CallResult>;
  /** Resolves after the delay or at shutdown, whether or not the client has disconnected. */
  delay(delayMs: number): Promise<void>;
  /** Resolves after the delay, at shutdown, or when the client disconnects. */
  delayWhileConnected(delayMs: number): Promise<void>;
  /** Resolves with the response after the delay, at shutdown, or when the client disconnects. */
  holdBack(response: CallResult, delayMs: number): Promise<CallResult>;
  /** Starts no request of the connection for this long. */
  mute(delayMs: number): void;
  /** Gives all further requests of the connection this result. They have no effect. */
  discardLaterRequests(result: typeof NO_RESPONSE | typeof CLOSE_CONNECTION): void;
}
