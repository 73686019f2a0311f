import type { Address } from "../../base/address.ts";
import type { Clock, Timer } from "../../base/clock.ts";
import { READ_ONLY } from "../../faults/model/dependency.ts";
import type { DependencyCallEvent } from "../../timeline/run-events.ts";
import type { RelayedConnection, Route, Segment } from "../../kit/wire/tcp-relay.ts";
import type { Call, Failure, Framer, Link, Protocol, Request } from "./protocols/protocol.ts";
import { SHUTDOWN } from "./protocols/postgresql/outcomes.ts";
import type { Rule } from "./rule.ts";
import { TCP } from "./protocols/tcp.ts";

const BLOCKED = { isBlocked: true, latencyMs: 0 };
/** The silence after which a client is taken to wait for the server. Nothing in its bytes shows that. */
const PAUSE_MS = 500;
/** The age of a call from which more bytes of its client, or its FIN, show that it does not wait for a response. */
const UNANSWERED_MS = 100;

/** The relay of a dependency, as its sessions use it. */
export interface Endpoint {
  readonly name: string;
  readonly clock: Clock;
  inputsIn(bytes: Buffer): readonly number[];
  /** Returns the protocol of a connection that its client begins with these bytes. */
  protocolOf(bytes: Buffer): Protocol;
  ruleFor(request: Request): Rule | undefined;
  /** Takes down all connections of the dependencies that the rule covers. */
  goDown(rule: Rule): void;
  /** Makes all open connections of this dependency read-only. */
  demote(rule: Rule): void;
  nextCallId(): number;
  record(event: DependencyCallEvent): void;
}

/** The ends of a session's connection. */
export interface Addresses {
  readonly clientPort: number;
  readonly relayPorts: readonly number[];
  readonly upstream: Address;
}

interface OpenCall extends Call {
  readonly request: Request;
  readonly protocol: Protocol;
  readonly startMs: number;
  isSent: boolean;
  hasResponse: boolean;
  /** When its client disconnected, as at a timeout, so that it never reads the response. */
  abandonedMs?: number;
  rule: Rule | undefined;
}

/** One connection to a dependency. Its framer finds the calls, and the session gives them their faults. */
export class Session implements Link {
  readonly upstream: Address;
  readonly relayPorts: readonly number[];
  readonly route: Route;
  readonly #clientPort: number;
  readonly #endpoint: Endpoint;
  readonly #connection: RelayedConnection;
  /** The calls in flight, oldest first. */
  readonly #calls = new Set<OpenCall>();
  /** The rules that hold the requests. */
  readonly #stalls = new Set<Rule>();
  /** The timers that hold the responses. */
  readonly #delays = new Set<Timer>();
  /** The calls whose complete responses those timers hold. They are recorded when the client gets them. */
  readonly #delayed = new Set<OpenCall>();
  #pause: Timer | undefined;
  /** The rule that has made the connection read-only. It stays so when the rule has ended. */
  #demotion: Rule | undefined;
  #protocol = TCP;
  /** Null until either side has sent. */
  #framer: Framer | null = null;
  /** While it is `closing`, the calls in flight get their responses, and no more bytes reach the server. */
  #state: "open" | "closing" | "closed" = "open";

  constructor(endpoint: Endpoint, connection: RelayedConnection, addresses: Addresses) {
    this.#endpoint = endpoint;
    this.#connection = connection;
    this.#clientPort = addresses.clientPort;
    this.relayPorts = addresses.relayPorts;
    this.upstream = addresses.upstream;
    this.route = {
      upstreams: [this.upstream],
      requestFault: () => (this.#stalls.size > 0 ? BLOCKED : undefined),
      responseFault: () => (this.#delays.size > 0 ? BLOCKED : undefined),
    };
    connection.requests.intercept((segment) => this.#onRequest(segment));
    connection.responses.intercept((segment) => this.#onResponse(segment));
  }

  inputsIn(bytes: Buffer): readonly number[] {
    return this.#endpoint.inputsIn(bytes);
  }

  isTargeted(request: Request): boolean {
    const isFaulted = this.#oldest()?.rule?.isEnded === false;
    return !isFaulted && this.#endpoint.ruleFor(request) !== undefined;
  }

  isUnanswered(): boolean {
    const call = this.#oldest();
    if (call?.isSent !== true || call.rule?.isEnded === false) return false;
    // The response of a slow server must be lost even if the rule has ended and the client has pipelined more.
    if (call.rule?.fault.action === "drop-response") return false;
    return this.#hasWaited(call);
  }

  begin(request: Request, bytes: Buffer): Call {
    const call: OpenCall = {
      request,
      protocol: this.#protocol,
      startMs: this.#endpoint.clock.wallMs(),
      inputs: new Set(request.inputs),
      isSent: false,
      hasResponse: false,
      result: null,
      rule: undefined,
    };
    if (this.#state !== "open") return call;
    this.#calls.add(call);
    const rule = this.#endpoint.ruleFor(request);
    if (rule === undefined) this.#forward(call, bytes);
    else this.#apply(rule, call, bytes);
    return call;
  }

  send(bytes: Buffer): void {
    if (this.#state === "open" && bytes.length > 0) this.#connection.requests.push(bytes);
  }

  respond(bytes: Buffer, call?: Call): void {
    if (this.#state === "closed") return;
    const open = this.#oldest();
    if (open !== undefined && open === call) this.#respondTo(open, bytes);
    else if (bytes.length > 0) this.#connection.responses.push(bytes);
  }

  end(call: Call): void {
    const open = this.#oldest();
    if (open === undefined || open !== call) return;
    if (open.hasResponse && this.#delays.size > 0) {
      this.#calls.delete(open);
      this.#delayed.add(open);
    } else this.#record(open, open.result?.status ?? null);
    const next = this.#oldest();
    if (next !== undefined && isAnsweredByRelay(next)) this.#fail(next);
  }

  whenClientPauses(action: () => void): void {
    this.#pause = this.#endpoint.clock.after(PAUSE_MS, action);
  }

  fallBack(): void {
    this.#pause?.cancel();
    const unsent = this.#framer?.takeUnsent?.();
    this.#recordAll();
    if (this.#state === "closing") this.#reset();
    this.#protocol = TCP;
    this.#framer = TCP.open(this);
    if (unsent !== undefined && unsent.length > 0) this.#framer.onRequest(unsent);
  }

  /** Rejects a connection that was opened while the dependency is down. */
  reject(rule: Rule, protocol: Protocol): void {
    // The error is the response to the client's greeting, which the framer passes on as a call.
    if (protocol.hasGreeting && errorOf(rule) !== undefined) return;
    this.#protocol = protocol;
    this.begin({ operation: "connect", inputs: [] }, Buffer.alloc(0));
  }

  /** Closes the connection, as the dependency does when it goes down. */
  goDown(rule: Rule, error = errorOf(rule)): void {
    if (this.#state === "closed") return;
    for (const call of this.#calls) if (call.rule === undefined) this.#hit(rule, call);
    const bytes = error === undefined ? undefined : this.#framer?.farewell?.(error);
    if (bytes === undefined) this.#reset();
    else this.#hangUp(bytes, error ?? null);
  }

  demote(rule: Rule): void {
    this.#demotion = rule;
  }

  onRuleEnded(rule: Rule, stalled: "release" | "discard"): void {
    if (rule === this.#demotion && "closesAtEnd" in rule.fault && rule.fault.closesAtEnd)
      this.goDown(rule, SHUTDOWN);
    if (!this.#stalls.has(rule)) return;
    if (stalled === "discard") this.#reset();
    this.#stalls.delete(rule);
    if (this.#stalls.size > 0) return;
    for (const call of this.#calls) call.isSent ||= !isAnsweredByRelay(call);
    this.#connection.advance();
  }

  onClosed(): void {
    this.#state = "closed";
    this.#pause?.cancel();
    for (const timer of this.#delays) timer.cancel();
    for (const call of this.#delayed) this.#record(call, null);
    this.#recordAll();
  }

  #onRequest(segment: Segment): void {
    this.#pause?.cancel();
    if (this.#state === "closed") return;
    if (typeof segment === "string") {
      this.#abandonCalls();
      this.send(this.#framer?.takeUnsent?.() ?? Buffer.alloc(0));
      this.#connection.requests.push(segment);
      return;
    }
    if (this.#framer === null) {
      this.#protocol = this.#endpoint.protocolOf(segment);
      this.#framer = this.#protocol.open(this);
    }
    this.#framer.onRequest(segment);
  }

  /**
   * Marks the calls whose responses a client that has disconnected will not read. A FIN right after a request may be a
   * half-close, so it counts only if a fault holds the connection.
   */
  #abandonCalls(): void {
    const isHeld = this.#stalls.size > 0 || this.#delays.size > 0;
    for (const call of [...this.#delayed, ...this.#calls]) {
      if (isHeld || (!call.hasResponse && this.#hasWaited(call)))
        call.abandonedMs ??= this.#endpoint.clock.wallMs();
    }
  }

  #hasWaited(call: OpenCall): boolean {
    return this.#endpoint.clock.wallMs() >= call.startMs + UNANSWERED_MS;
  }

  #onResponse(segment: Segment): void {
    if (this.#state === "closed") return;
    if (typeof segment !== "string") (this.#framer ??= TCP.open(this)).onResponse(segment);
    // To the server, a connection with a stalled call is idle, and its keep-alive timeout must not end the stall.
    else if (
      this.#protocol.isStateless &&
      this.#stalls.size > 0 &&
      this.#oldest()?.isSent === false
    )
      this.#connection.redial();
    else this.#connection.responses.push(segment);
  }

  #apply(rule: Rule, call: OpenCall, bytes: Buffer): void {
    const wasDown = rule.isDown(this.#endpoint.name);
    this.#hit(rule, call);
    const { action } = rule.fault;
    const failure = action === "error" ? failureOf(call) : undefined;
    if (action === "stall") this.#stalls.add(rule);
    if (action === "demote") this.#endpoint.demote(rule);
    if (action === "down") {
      this.#fail(call);
      if (!wasDown) this.#endpoint.goDown(rule);
    } else if (action === "drop-request") this.#reset();
    else if (failure?.kind === "farewell") {
      this.#state = "closing";
      if (this.#oldest() === call) this.#fail(call);
    } else this.#forward(call, bytes, failure?.bytes);
  }

  #respondTo(call: OpenCall, bytes: Buffer): void {
    const fault = call.rule?.fault;
    if (fault?.action === "drop-response" || fault?.action === "error-after-effect") {
      if (call.result !== null) this.#fail(call);
      return;
    }
    if (fault?.action === "delay-response" && !call.hasResponse) this.#delay(fault.ms);
    call.hasResponse = true;
    this.#connection.responses.push(bytes);
  }

  #forward(call: OpenCall, bytes: Buffer, substitute?: Buffer): void {
    call.isSent = this.#stalls.size === 0;
    this.send(substitute ?? (this.#demotion && call.request.toReadOnly?.()) ?? bytes);
  }

  #hit(rule: Rule, call: OpenCall): void {
    call.rule = rule;
    rule.hit({
      id: this.#endpoint.nextCallId(),
      clientPort: this.#clientPort,
      endpoint: this.#endpoint.name,
      protocol: call.protocol.name,
      operation: call.request.operation,
      inputs: [...call.inputs],
    });
  }

  /** Gives a call its error, or else a reset, in place of its response. */
  #fail(call: OpenCall): void {
    const failure = failureOf(call);
    if (failure?.kind === "farewell") this.#hangUp(failure.bytes, failure.status);
    else this.#reset();
  }

  #delay(ms: number): void {
    const timer = this.#endpoint.clock.after(ms, () => {
      this.#delays.delete(timer);
      if (this.#delays.size > 0) return;
      for (const call of this.#delayed) this.#record(call, call.result?.status ?? null);
      this.#connection.advance();
    });
    this.#delays.add(timer);
  }

  #hangUp(farewell: Buffer, status: string | null): void {
    const { requests, responses } = this.#connection;
    this.#state = "closed";
    this.#stalls.clear();
    requests.discard();
    requests.push("end");
    responses.push(farewell);
    responses.push("end");
    this.#recordAll(status);
  }

  #reset(): void {
    this.#connection.reset();
    this.onClosed();
  }

  #oldest(): OpenCall | undefined {
    return this.#calls.values().next().value;
  }

  /** Ends all calls. The oldest gets `status`, or else keeps the one that has reached the client. */
  #recordAll(status: string | null = null): void {
    const oldest = this.#oldest();
    if (oldest === undefined) return;
    this.#record(oldest, status ?? (oldest.hasResponse ? (oldest.result?.status ?? null) : null));
    for (const call of this.#calls) this.#record(call, null);
  }

  #record(call: OpenCall, status: string | null): void {
    const { abandonedMs } = call;
    this.#calls.delete(call);
    this.#delayed.delete(call);
    this.#endpoint.record({
      kind: "dependency-call",
      endpoint: this.#endpoint.name,
      protocol: call.protocol.name,
      operation: call.request.operation,
      inputs: [...call.inputs],
      clientPort: this.#clientPort,
      startMs: call.startMs,
      ...(abandonedMs === undefined ? { status } : { status: null, abandonedMs }),
      fault: this.#faultOf(call, status),
      effect: call.result?.effect ?? (call.isSent ? "unknown" : "none"),
    });
  }

  /** A demotion is a fault only for the calls that it fails. */
  #faultOf({ rule }: OpenCall, status: string | null): DependencyCallEvent["fault"] {
    if (rule !== undefined && rule.fault.action !== "demote") return rule.fault.action;
    if (status === READ_ONLY && this.#demotion?.isEnded === false) return "error";
    return rule !== undefined && (status === null || status === SHUTDOWN) ? "down" : null;
  }
}

function errorOf(rule: Rule | undefined): string | undefined {
  return rule !== undefined && "error" in rule.fault ? rule.fault.error : undefined;
}

function failureOf({ rule, request }: OpenCall): Failure | undefined {
  const error = errorOf(rule);
  return error === undefined ? undefined : request.failure?.(error);
}

/** Whether the call gets an error without ever reaching the server. */
function isAnsweredByRelay(call: OpenCall): boolean {
  return call.rule?.fault.action === "error" && failureOf(call)?.kind === "farewell";
}
