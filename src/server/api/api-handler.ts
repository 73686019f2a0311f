import type {
  Call,
  CallContext,
  CallResult,
  CLOSE_CONNECTION,
  NO_RESPONSE,
} from "../../intercept/call.ts";
import type { Api } from "../../protocol/apis.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import { encodeResponseFrame } from "../../protocol/header.ts";
import { errorCodesOf } from "../../protocol/requests/error-codes.ts";
import type { ConnectionInfo } from "../network/connection.ts";
import type { RequestMeter } from "../quota/request-meter.ts";
import type { Principal } from "../security/principal.ts";
import type { Struct } from "../../protocol/requests/layout.ts";
import type { Access } from "../security/acl/access.ts";
import { type Authorization, denialOf, deniedResponse } from "./authorization.ts";
import { checkLimits } from "../../protocol/codec/limits.ts";

/** The context of a request, with what the handlers need to know about its client. */
export interface RequestContext extends CallContext {
  /** The client's rights. */
  readonly access: Access;
  /** The client's IP address, without the port. */
  readonly clientHost: string;
  readonly listenerName: string;
  /** The identity that the client has authenticated as. */
  readonly principal: Principal;
  readonly sasl: ConnectionInfo["sasl"];
  readonly onDisconnect: ConnectionInfo["onDisconnect"];
  /** Counts the request against its client's quotas, if it has any. */
  readonly meter?: RequestMeter | undefined;
}

/** The result of a handler function: a response body, or one of the two special results. */
export type HandlerResult<Res extends Message> =
  | Encodable<Res>
  | typeof NO_RESPONSE
  | typeof CLOSE_CONNECTION;

/**
 * An encoded handler result: the chunks of a complete response frame, or one of the two special
 * results.
 */
export type Reply = readonly Buffer[] | typeof NO_RESPONSE | typeof CLOSE_CONNECTION;

/** The broker's implementation of one Kafka API. */
export interface ApiHandler {
  readonly api: Api;
  /** The lowest fully supported version. `maxVersion` is the highest. */
  readonly minVersion: number;
  readonly maxVersion: number;
  /**
   * How often each error code has been returned, counting top-level and nested codes. Includes 0
   * (NONE).
   */
  readonly errorCounts: ReadonlyMap<number, number>;
  /**
   * Decodes the request body, runs the handler and encodes its response. The handler runs
   * synchronously up to its first await. Throws or rejects with ProtocolError if the body is
   * malformed, or if the request or the response exceeds a limit. Only the dispatcher calls it.
   */
  respond(
    frame: Buffer,
    bodyOffset: number,
    context: RequestContext,
    intercept?: (call: Call) => Promise<CallResult>,
  ): Reply | Promise<Reply>;
}

/**
 * An ApiHandler that also exposes its typed function, so that tests can call it without encoding
 * requests.
 */
export interface TypedApiHandler<Req extends Message, Res extends Message> extends ApiHandler {
  handle(
    request: Infer<Req>,
    context: RequestContext,
  ): HandlerResult<Res> | Promise<HandlerResult<Res>>;
}

/** The API versions a handler supports, if fewer than the schema defines. */
export interface VersionRange {
  readonly minVersion?: number;
  readonly maxVersion?: number;
}

/**
 * Wraps a typed function as an ApiHandler, which enforces `authorization` before it calls `serve`.
 *
 * Requests on one connection start in order, but Produce requests may overlap, so order-sensitive
 * work (the append) must happen before the function's first await. Expected errors belong in the
 * response. Anything the function throws is treated as a bug and closes the connection (see
 * dispatch.ts). A failed assertion stops the node, so no request may be able to cause one.
 *
 * `checkLimits` bounds the entries of a request, so a function may do constant work for each. If the
 * work for an entry grows with the broker's state, it must not be done again for a repeated entry.
 */
export function handlerFor<Req extends Message, Res extends Message>(
  api: Api<Req, Res>,
  authorization: Authorization<Infer<Req>>,
  serve: TypedApiHandler<Req, Res>["handle"],
  versions: VersionRange = {},
): TypedApiHandler<Req, Res> {
  // An interceptor wraps this function, so request faults and the ledger see denied requests too.
  const handle: typeof serve = (request, context) => {
    const { access, apiVersion } = context;
    const denial =
      typeof authorization === "string" ? null : denialOf(authorization, request, access);
    return denial === null
      ? serve(request, context)
      : deniedResponse(api, apiVersion, request, denial);
  };
  const errorCounts = new Map<number, number>();
  const errorCodes = errorCodesOf(api.response);
  const count = (code: number): void => {
    errorCounts.set(code, (errorCounts.get(code) ?? 0) + 1);
  };
  return {
    api,
    errorCounts,
    minVersion: versions.minVersion ?? api.minVersion,
    maxVersion: versions.maxVersion ?? api.maxVersion,
    handle,
    respond(frame, bodyOffset, context, intercept) {
      const { meter } = context;
      const request = codecFor(api.request, context.apiVersion).decodePrefix(frame, bodyOffset);
      checkLimits(api.request, request);
      // An interceptor works on untyped structs, and follows the schemas of `api` at run time.
      const result =
        intercept === undefined
          ? handle(request, context)
          : (intercept({
              api,
              request,
              context,
              handle: timed(meter, (changed) => handle(changed as Infer<Req>, context)),
            }) as Promise<HandlerResult<Res>>);
      const reply = (value: HandlerResult<Res>): Reply => {
        const throttleMs = meter?.throttle() ?? 0;
        if (typeof value === "symbol") return value;
        errorCodes(value, count);
        const body = throttleMs === 0 ? value : withThrottleTime(value, throttleMs);
        return encodeResponseFrame(api, context.apiVersion, context.correlationId, body);
      };
      return result instanceof Promise ? result.then(timed(meter, reply)) : reply(result);
    },
  };
}

/** Makes a function that runs after the dispatcher has returned count against the request quota. */
function timed<A, R>(meter: RequestMeter | undefined, work: (input: A) => R): (input: A) => R {
  return meter === undefined ? work : (input) => meter.timed(() => work(input));
}

/** Raises a response's throttle time. The codec of a version without that field ignores it. */
function withThrottleTime<Body extends Struct>(body: Body, throttleMs: number): Body {
  return { ...body, throttleTimeMs: Math.max(throttleMs, Number(body["throttleTimeMs"] ?? 0)) };
}
