import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { ignore } from "../../base/ignore.ts";
import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Api } from "../../protocol/apis.ts";
import { errorName, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import { errorCodesOf } from "../../protocol/requests/error-codes.ts";
import {
  type Call,
  type CallContext,
  type CallResult,
  CLOSE_CONNECTION,
  type Interceptor,
  NO_RESPONSE,
} from "../call.ts";
import type { ActionParameters, FaultedRequest } from "./action-definition.ts";
import { actionNamed } from "./actions.ts";
import { ClientRequest, type ClientRequestDependencies } from "./client-request.ts";
import { RejectedBatches, type SequencedBatch } from "./rejected-batches.ts";
import {
  type ErrorRule,
  matchesTarget,
  type RequestConditions,
  type RequestFaultHost,
  type RequestRule,
} from "./rules.ts";
import type { Struct } from "../../protocol/requests/layout.ts";
import { ShareSession } from "./share-requests.ts";

export interface FaultInjectorDependencies extends ClientRequestDependencies {
  readonly host: RequestFaultHost;
  readonly clock: Pick<Clock, "nowMs" | "after">;
  readonly budget: Pick<MemoryBudget, "take" | "release">;
}

/** The state of a connection that faults change. */
interface ConnectionState {
  /**
   * Resolves when the next request may start. Produce requests overlap, and must still take effect
   * in order if an earlier one waits for the host's decision or for a delay.
   */
  nextStart: Promise<void>;
  /** The results of the requests in flight, in order. */
  readonly inFlight: Map<Call, Promise<CallResult>>;
  /**
   * The result of every further request, once a fault has ended the conversation. Those requests
   * have no effect, as in Kafka, which reads the next request only after it has sent a response.
   */
  discardWith: typeof NO_RESPONSE | typeof CLOSE_CONNECTION | null;
  mutedUntilMs: number;
  readonly rejected: RejectedBatches;
  readonly shareSession: ShareSession;
}

/** A request on its way through the injector. */
interface Exchange {
  readonly call: Call;
  readonly request: ClientRequest;
  readonly connection: ConnectionState;
  /** Lets the connection's next request start, after the current synchronous code has run. */
  readonly startNext: () => void;
}

/** The fault that a request gets, if any, and the function that serves the request with it. */
interface Plan {
  readonly rule: RequestRule | null;
  readonly serve: () => Promise<CallResult>;
}

/**
 * Applies request faults and keeps the request log. It sits between the dispatcher and the handlers,
 * and exists only in the proxy, and in a broker whose host supplies a RequestFaultHost.
 */
export class FaultInjector {
  readonly #dependencies: FaultInjectorDependencies;
  readonly #connections = new WeakMap<object, ConnectionState>();
  readonly #errorCodes = new Map<Api, ReturnType<typeof errorCodesOf>>();
  readonly #faultIds = new WeakMap<CallContext, number>();
  /** The functions that end the delays in progress. */
  readonly #delays = new Set<() => void>();
  /** The request after whose response the node crashes. No other response may follow it. */
  #last: { readonly call: Call; readonly rule: RequestRule } | null = null;
  #isClosed = false;

  constructor(dependencies: FaultInjectorDependencies) {
    this.#dependencies = dependencies;
  }

  /** Runs a request through the faults in force. */
  readonly intercept: Interceptor = (call, info) => {
    const connection = this.#stateOf(info);
    const started = connection.nextStart;
    let startNext = (): void => undefined;
    connection.nextStart = new Promise((resolve) => (startNext = resolve));
    const result = started.then(() => this.#serve(call, connection, startNext));
    const finish = (): void => {
      connection.inFlight.delete(call);
      startNext();
    };
    connection.inFlight.set(call, result);
    void result.then(finish, finish);
    return result;
  };

  /** Returns the id of the fault that a request has got, if any. */
  faultIdOf(context: CallContext): number | null {
    return this.#faultIds.get(context) ?? null;
  }

  /** Ends all delays for shutdown. A request that has not started yet closes its connection. */
  close(): void {
    this.#isClosed = true;
    for (const end of [...this.#delays]) end();
  }

  async #serve(
    call: Call,
    connection: ConnectionState,
    startNext: () => void,
  ): Promise<CallResult> {
    const { host, clock } = this.#dependencies;
    const mutedMs = connection.mutedUntilMs - clock.nowMs();
    if (mutedMs > 0) await this.#delay(mutedMs, call.context);
    if (connection.discardWith !== null) return connection.discardWith;
    if (call.context.clientId === host.exemptClientId) {
      startNext();
      return this.#unlessCrashing(call, await call.handle(call.request));
    }

    const request = new ClientRequest(call, this.#dependencies, connection.shareSession);
    let claimed: RequestRule | null = null;
    if (host.heldApis.some((api) => request.actsAs(api))) {
      const { rule, onServed } = await host.hold(request.record(null));
      void connection.inFlight.get(call)?.then(onServed, onServed);
      claimed = rule;
    }
    const matching = host.rules.filter((rule) => request.matches(rule));
    if (matching.length > 0) claimed ??= await host.claim(matching);
    const exchange = { call, request, connection, startNext };
    const { rule, serve } = this.#planOf(claimed, exchange);
    if (rule !== null) this.#faultIds.set(call.context, rule.id);
    const logResponse = host.log(request.record(rule));
    const result = await this.#unlessCrashing(
      call,
      await (this.#isClosed ? this.#handle(exchange) : serve()),
    );
    if (typeof result !== "symbol") logResponse(this.#errorsIn(call.api, result));
    return result;
  }

  /**
   * Chooses the fault that a request gets: the claimed one, or else the error of a rejected batch that it
   * follows, which does not count as another hit.
   */
  #planOf(claimed: RequestRule | null, exchange: Exchange): Plan {
    const { rejected } = exchange.connection;
    const behind: SequencedBatch[] = [];
    let earlier: ErrorRule | null = null;
    for (const batch of exchange.request.sequencedBatches()) {
      const rule = rejected.onArrival(batch);
      if (rule !== null) behind.push(batch);
      earlier ??= rule;
      if (isRejection(claimed) && matchesTarget(claimed, batch)) rejected.add(batch, claimed);
    }
    if (claimed !== null) return { rule: claimed, serve: () => this.#apply(claimed, exchange) };
    if (earlier === null) return { rule: null, serve: () => this.#handle(exchange) };
    return { rule: earlier, serve: () => failRequest(earlier, exchange, behind) };
  }

  async #handle({ call, startNext }: Exchange): Promise<CallResult> {
    if (this.#isClosed) return CLOSE_CONNECTION;
    startNext();
    return call.handle(call.request);
  }

  #apply(rule: RequestRule, exchange: Exchange): Promise<CallResult> {
    const { host, clock } = this.#dependencies;
    const { call, request, connection } = exchange;
    const faulted: FaultedRequest = {
      expectsResponse: request.expectsResponse,
      confirm: () => host.confirm(rule),
      serve: () => this.#handle(exchange),
      serveAlone: async () => call.handle(call.request),
      serveAndCrash: () => this.#crash(rule, exchange),
      fail: () => {
        assert("error" in rule, "an action that fails a request has the parameter error");
        return failRequest(rule, exchange);
      },
      delay: (delayMs) => this.#delay(delayMs, null),
      delayWhileConnected: (delayMs) => this.#delay(delayMs, call.context),
      holdBack: (response, delayMs) => this.#holdBack(response, delayMs, call),
      mute: (delayMs) => {
        connection.mutedUntilMs = clock.nowMs() + delayMs;
      },
      discardLaterRequests: (result) => {
        connection.discardWith = result;
      },
    };
    // A rule has the parameters that its action lists, and the action reads no others.
    return actionNamed(rule.action).apply(faulted, rule as RequestRule & ActionParameters);
  }

  /** Serves a request, and crashes the node as soon as the response has left. */
  async #crash(rule: RequestRule, exchange: Exchange): Promise<CallResult> {
    const { call, connection } = exchange;
    connection.discardWith = NO_RESPONSE;
    try {
      return await this.#handle(exchange);
    } finally {
      // Responses leave in order, so the connection's earlier requests must get theirs first.
      await Promise.allSettled(earlierThan(call, connection));
      this.#last ??= { call, rule };
      if (this.#last.call === call) call.context.onSent(() => this.#dependencies.host.crash(rule));
    }
  }

  #unlessCrashing(call: Call, result: CallResult): CallResult | Promise<CallResult> {
    if (this.#last === null || this.#last.call === call) return result;
    // A node that loses power closes no connection.
    return this.#last.rule.action === "power-off" ? new Promise(ignore) : CLOSE_CONNECTION;
  }

  /** Delays a response. Its records count against the memory budget, like any unsent response. */
  async #holdBack(response: CallResult, delayMs: number, { context }: Call): Promise<CallResult> {
    if (typeof response === "symbol") return response;
    const { budget } = this.#dependencies;
    const byteCount = bufferBytesIn(response);
    budget.take(byteCount);
    await this.#delay(delayMs, context);
    budget.release(byteCount);
    return response;
  }

  /** Resolves after `delayMs`, at shutdown, or when the connection of `context` closes. */
  #delay(delayMs: number, context: CallContext | null): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#delays.delete(end);
        resolve();
      };
      const timer = this.#dependencies.clock.after(delayMs, end);
      this.#delays.add(end);
      context?.onClose(end);
    });
  }

  #errorsIn(api: Api, response: Struct): ErrorName[] {
    const visitErrorCodes = this.#errorCodes.get(api) ?? errorCodesOf(api.response);
    this.#errorCodes.set(api, visitErrorCodes);
    const errors = new Set<ErrorName>();
    visitErrorCodes(response, (code) => {
      if (code !== 0) errors.add(errorName(code));
    });
    return [...errors];
  }

  #stateOf(info: object): ConnectionState {
    let state = this.#connections.get(info);
    if (state === undefined) {
      state = {
        nextStart: Promise.resolve(),
        inFlight: new Map(),
        discardWith: null,
        mutedUntilMs: -Infinity,
        rejected: new RejectedBatches(),
        shareSession: new ShareSession(),
      };
      this.#connections.set(info, state);
    }
    return state;
  }
}

function failRequest(
  rule: ErrorRule,
  { request, connection, startNext }: Exchange,
  failed?: readonly RequestConditions[],
): Promise<CallResult> {
  if (!request.expectsResponse) connection.discardWith = CLOSE_CONNECTION;
  startNext();
  return request.fail(rule, failed);
}

/** Whether a rule responds with an error instead of serving what it matches. */
function isRejection(rule: RequestRule | null): rule is ErrorRule {
  return rule !== null && "error" in rule && actionNamed(rule.action).effect !== "full";
}

/** The results of the connection's requests that are in flight and arrived before `call`. */
function earlierThan(call: Call, { inFlight }: ConnectionState): Promise<CallResult>[] {
  return [...inFlight.values()].slice(0, [...inFlight.keys()].indexOf(call));
}

function bufferBytesIn(value: unknown): number {
  if (value instanceof Uint8Array) return value.length;
  if (typeof value !== "object" || value === null) return 0;
  return Object.values(value).reduce((sum: number, each) => sum + bufferBytesIn(each), 0);
}
