import { InvariantError } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import {
  type Call,
  CLOSE_CONNECTION,
  type Interceptor,
  NO_RESPONSE,
} from "../../intercept/call.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorCode, ProtocolError } from "../../protocol/errors/kafka-error.ts";
import {
  decodeRequestHeader,
  type DecodedRequestHeader,
  encodeResponseFrame,
} from "../../protocol/header.ts";
import type { ApiHandler, Reply, RequestContext } from "./api-handler.ts";
import type { ConnectionInfo, RequestOutcome, RequestHooks } from "../network/connection.ts";
import type { ClientQuotas } from "../quota/client-quotas.ts";
import { RateLimitedLogger } from "../../base/rate-limited-logger.ts";
import { RequestStats } from "./request-stats.ts";
import { FRAME_SIZE_BYTES } from "../../protocol/frame.ts";
import type { TokenResult } from "../security/sasl/session.ts";
import type { Authorizer } from "../security/acl/authorizer.ts";

const NOTHING: RequestOutcome = { kind: "none" };
const CLOSE: RequestOutcome = { kind: "close" };

/** An API's handler together with its request metrics. */
export interface ServedApi {
  readonly handler: ApiHandler;
  readonly stats: RequestStats;
}

/**
 * Routes request frames to their API handlers, like Kafka's KafkaApis.
 *
 * This is the error boundary between clients and the process. A request that is malformed,
 * unsupported or hits a bug closes its connection and is logged; nothing else is affected. A failed
 * assertion is the exception: the node's state can no longer be trusted, so the process must exit.
 */
export class Dispatcher {
  readonly #handlers: ReadonlyMap<number, ServedApi>;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #logger: Logger;
  readonly #authorizer: Authorizer;
  readonly #quietLogger: RateLimitedLogger;
  readonly #quotas: ClientQuotas | undefined;
  readonly #interceptor: Interceptor | undefined;

  constructor(
    handlers: readonly ApiHandler[],
    dependencies: {
      readonly clock: Pick<Clock, "nowMs">;
      readonly logger: Logger;
      readonly quotas?: ClientQuotas;
      readonly authorizer: Authorizer;
    },
    interceptor?: Interceptor,
  ) {
    this.#handlers = new Map(
      handlers.map((handler) => {
        const stats = new RequestStats(handler.api.name);
        return [handler.api.key, { handler, stats }];
      }),
    );
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#authorizer = dependencies.authorizer;
    this.#quietLogger = new RateLimitedLogger(dependencies);
    this.#quotas = dependencies.quotas;
    this.#interceptor = interceptor;
  }

  /** The supported APIs and their request metrics. */
  get served(): Iterable<ServedApi> {
    return this.#handlers.values();
  }

  /** Starts processing a request. Throws or rejects only with InvariantError; see StartRequest. */
  start(
    frame: Buffer,
    connection: ConnectionInfo,
    hooks: RequestHooks,
  ): RequestOutcome | Promise<RequestOutcome> {
    const { sasl } = connection;
    if (sasl?.expectsRawToken === true) {
      return sasl
        .authenticate(frame)
        .then(rawTokenOutcome, (error: unknown) => this.#closeOnError(error, connection, null));
    }
    let header: DecodedRequestHeader | null = null;
    try {
      header = decodeRequestHeader(frame);
      if (sasl !== null && !sasl.admit(header.apiKey)) return CLOSE;
      const startMs = this.#clock.nowMs();
      const result = this.#route(frame, header, connection, hooks);
      const decoded = header;
      const finish = (reply: Reply): RequestOutcome => {
        this.#recordLatency(decoded, startMs);
        return outcomeOf(reply);
      };
      if (!(result instanceof Promise)) return finish(result);
      return result.then(finish, (error: unknown) =>
        this.#closeOnError(error, connection, decoded),
      );
    } catch (error) {
      return this.#closeOnError(error, connection, header);
    }
  }

  #route(
    frame: Buffer,
    header: DecodedRequestHeader,
    connection: ConnectionInfo,
    hooks: RequestHooks,
  ): Reply | Promise<Reply> {
    const { apiKey, apiVersion } = header;
    const served = this.#handlers.get(apiKey);
    if (served === undefined) {
      throw new ProtocolError("unsupported-version", `Unsupported API key ${apiKey}`);
    }
    const { handler, stats } = served;
    if (apiVersion < handler.minVersion || apiVersion > handler.maxVersion) {
      if (apiKey === APIS.apiVersions.key) return unsupportedApiVersions(handler, header);
      throw new ProtocolError(
        "unsupported-version",
        `Unsupported ${handler.api.name} version ${apiVersion}`,
      );
    }
    stats.countRequest(apiVersion);
    const context = this.#contextOf(frame, header, connection, hooks);
    const interceptor = this.#interceptor;
    const intercept = interceptor && ((call: Call) => interceptor(call, connection));
    const { bodyOffset } = header;
    if (context.meter === undefined) return handler.respond(frame, bodyOffset, context, intercept);
    return context.meter.timed(() => handler.respond(frame, bodyOffset, context, intercept));
  }

  #contextOf(
    frame: Buffer,
    header: DecodedRequestHeader,
    connection: ConnectionInfo,
    hooks: RequestHooks,
  ): RequestContext {
    return {
      access: this.#authorizer(connection.principal, connection.clientHost),
      apiVersion: header.apiVersion,
      correlationId: header.correlationId,
      clientId: header.clientId,
      clientHost: connection.clientHost,
      connectionId: connection.connectionId,
      listenerName: connection.listenerName,
      principal: connection.principal,
      sasl: connection.sasl,
      meter: this.#quotas?.meter(header, frame.length, connection),
      onDisconnect: (callback) => connection.onDisconnect(callback),
      onClose: (callback) => hooks.onClose(callback),
      onSending: (callback) => hooks.onSending(callback),
      onSent: (callback) => hooks.onSent(callback),
    };
  }

  #recordLatency({ apiKey }: DecodedRequestHeader, startMs: number): void {
    const nowMs = this.#clock.nowMs();
    this.#handlers.get(apiKey)?.stats.times.record(nowMs - startMs, nowMs);
  }

  #closeOnError(
    error: unknown,
    { connectionId, clientHost, listenerName }: ConnectionInfo,
    header: DecodedRequestHeader | null,
  ): RequestOutcome {
    if (error instanceof InvariantError) throw error;
    const { apiKey, apiVersion, clientId } = header ?? {};
    const fields = { connectionId, clientHost, listenerName, apiKey, apiVersion, clientId };
    if (error instanceof ProtocolError && error.kind !== "not-encodable") {
      this.#quietLogger.warn(
        { ...fields, problem: error.kind },
        `Closing connection after an invalid request: ${error.message}`,
      );
    } else {
      this.#logger.error(
        { ...fields, error },
        "Closing connection after an unexpected error while handling a request",
      );
    }
    return CLOSE;
  }
}

/** Frames a SASL token that follows SaslHandshake v0. Only a close can report a failure there. */
function rawTokenOutcome(result: TokenResult): RequestOutcome {
  if (result.kind === "rejected") return CLOSE;
  const size = Buffer.alloc(FRAME_SIZE_BYTES);
  size.writeInt32BE(result.token.length);
  return { kind: "response", chunks: [Buffer.concat([size, result.token])] };
}

function outcomeOf(reply: Reply): RequestOutcome {
  if (reply === NO_RESPONSE) return NOTHING;
  if (reply === CLOSE_CONNECTION) return CLOSE;
  return { kind: "response", chunks: reply };
}

/**
 * Responds to an ApiVersions request whose version is too new (KIP-511), without reading its body.
 * The response uses version 0, which every client can parse, and lists only ApiVersions itself.
 * That is enough for the Java client and franz-go to retry.
 */
function unsupportedApiVersions(handler: ApiHandler, header: DecodedRequestHeader): Reply {
  return encodeResponseFrame(APIS.apiVersions, 0, header.correlationId, {
    errorCode: errorCode("UNSUPPORTED_VERSION"),
    apiKeys: [
      {
        apiKey: APIS.apiVersions.key,
        minVersion: handler.minVersion,
        maxVersion: handler.maxVersion,
      },
    ],
  });
}
