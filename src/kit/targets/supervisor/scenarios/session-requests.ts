import { SystemClock } from "../../../../base/clock.ts";
import { ClusterError } from "../../../../client/errors.ts";
import { DEFAULT_TIMEOUT_MS, sleep, within } from "../../../../client/wait.ts";
import type { RequestAction } from "../../../../intercept/faults/action-types.ts";
import {
  type FailureOptions,
  type HeldCall,
  type HeldRequest,
  type HoldEnding,
  type RequestQuery,
  TRIGGER_APIS,
} from "../../../../faults/model/fault-target.ts";
import { type Operations, parseInput } from "../../../control/api/operations.ts";
import type { RequestFaultRule } from "../../../control/api/types.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import type { ReservedFault } from "../faults/request-interception.ts";
import type { GateQueue, RequestFilter } from "../../../wire/request-gate.ts";
import { locate, names, type NodeRequest, partitionsIn } from "../state/request-location.ts";
import { unlessAborted, unlessTimeout } from "../state/optional-waits.ts";
import { Snapshot } from "../state/snapshot.ts";

/** How long a request may take on a busy machine. */
const SERVED_TIMEOUT_MS = 15_000;
/** Beyond the longest request timeout of a common client, which is kafka-python's 305 seconds. */
const REQUEST_EVENT_TIMEOUT_MS = 320_000;
const REQUEST_EVENT_POLL_MS = 100;
/** How long the requests of a repeated fault share one view of their node. */
const VIEW_REUSE_MS = 500;

const clock = new SystemClock();

export interface SessionRequestsDependencies {
  readonly cluster: Operations;
  readonly gate: GateQueue<SupervisedNode>;
  /** Throws INVALID_ARGUMENT if no request can get the fault. */
  readonly reserveFault: (rule: RequestFaultRule) => Promise<ReservedFault>;
  /** Aborts when the cluster closes. */
  readonly signal: AbortSignal;
}

/** The client requests that one session selects, fails and releases. `TargetSession` documents the operations. */
export class SessionRequests {
  readonly #dependencies: SessionRequestsDependencies;
  readonly #cancelled: AbortSignal;
  readonly #requests: NodeRequest[] = [];
  /** The last view of each node, by its id. */
  readonly #views = new Map<number, { readonly snapshot: Snapshot; readonly takenMs: number }>();
  /** The connections that have fetched from a follower, each with the partition and its leader at that time. */
  readonly #followerFetches = new Set<string>();
  /** The filters of `keepHeld`, by the id of their request. */
  readonly #holds = new Map<number, RequestFilter<SupervisedNode>>();
  /** The fault that several requests share, until `releaseAll`. */
  #repeated: ReservedFault | null = null;
  #isWaiting = false;

  constructor(dependencies: SessionRequestsDependencies, cancelled: AbortSignal) {
    this.#dependencies = dependencies;
    this.#cancelled = cancelled;
  }

  /** The requests that `next` has returned, by id. */
  get all(): readonly NodeRequest[] {
    return this.#requests;
  }

  /** Whether a call of `next` is in progress. */
  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Throws INVALID_ARGUMENT unless `next` has returned the request. */
  get({ id }: HeldCall): NodeRequest {
    const request = this.#requests[id];
    if (request !== undefined) return request;
    throw new ClusterError(
      "INVALID_ARGUMENT",
      "Expected a request that this run of the scenario has received",
    );
  }

  async next(query: RequestQuery): Promise<HeldRequest | null> {
    const { gate, signal } = this.#dependencies;
    const timeout = new AbortController();
    const timer = clock.after(query.timeoutMs, () => timeout.abort());
    const ended = AbortSignal.any([timeout.signal, this.#cancelled, signal]);
    gate.hold(query.apis);
    this.#isWaiting = true;
    try {
      for (let request; (request = await gate.oldest(ended)) !== null;) {
        const { node } = request;
        const found = await locate(request, query, () => this.#viewOf(node));
        if (found !== null && this.#isAtItsServer(found))
          return { id: this.#requests.push(request) - 1, ...found };
        gate.release(request);
      }
      signal.throwIfAborted();
      return null;
    } finally {
      timer.cancel();
      this.#isWaiting = false;
    }
  }

  release(request: HeldCall | "held"): void {
    const { gate } = this.#dependencies;
    for (const each of request === "held" ? gate.held : [this.get(request)]) gate.release(each);
  }

  async fail(request: HeldRequest, action: RequestAction, options: FailureOptions): Promise<void> {
    const { gate, cluster } = this.#dependencies;
    const gated = this.get(request);
    const isRepeated = options.isRepeated === true;
    const rule = { api: request.api, ...targetOf(request, gated, options), ...action };
    const fault = isRepeated
      ? (this.#repeated ??= await this.#reserve(rule))
      : await this.#reserve({ ...rule, node: gated.node.id, times: 1 });
    if (isSpared(gated, fault.rule) || !gate.held.includes(gated)) {
      gate.release(gated);
      return;
    }
    gate.release(gated, fault.hit(gated.node));
    if (isRepeated) return;
    // The coordinator completes these requests only when the other members' requests have arrived.
    if (gated.api === "JoinGroup" || gated.api === "SyncGroup") gate.open();
    await unlessAborted(this.#cancelled, unlessTimeout(cluster.waitForHit({ id: fault.id })));
  }

  keepHeld(request: HeldRequest): void {
    const gated = this.get(request);
    const filter = {
      api: gated.api,
      matches: (each: NodeRequest) =>
        gated.api === "Produce" ? names(each.topics, request) : each === gated,
    };
    this.#holds.set(request.id, filter);
    this.#dependencies.gate.setAside(filter);
  }

  async endHold({ id, api }: HeldRequest, ending: HoldEnding): Promise<void> {
    const { gate, cluster } = this.#dependencies;
    const filter = this.#holds.get(id);
    if (filter === undefined) return;
    // The connections close, so that the other instances do not wait for a response.
    const fault =
      ending === "discard" ? await this.#reserve({ api, action: "drop-request" }) : null;
    this.#holds.delete(id);
    const requests = gate.takeBack(filter);
    for (const each of requests) gate.release(each, fault?.hit(each.node));
    const served = Promise.all(requests.map((each) => each.served));
    await within(SERVED_TIMEOUT_MS, unlessAborted(this.#cancelled, served));
    if (fault !== null) await cluster.removeFault({ id: fault.id });
  }

  /** Lets the requests of `keepHeld` proceed. */
  endHolds(): void {
    const { gate } = this.#dependencies;
    for (const filter of this.#holds.values())
      for (const each of gate.takeBack(filter)) gate.release(each);
    this.#holds.clear();
  }

  async releaseAll(request: HeldCall | null): Promise<void> {
    this.#dependencies.gate.open();
    const repeated = this.#repeated;
    this.#repeated = null;
    if (repeated !== null) await this.#dependencies.cluster.removeFault({ id: repeated.id });
    if (request !== null)
      await within(SERVED_TIMEOUT_MS, unlessAborted(this.#cancelled, this.get(request).served));
  }

  async waitFor(request: HeldCall, event: "response" | "disconnect"): Promise<boolean> {
    const { node, served, sender } = this.get(request);
    const ended = AbortSignal.any([this.#cancelled, this.#dependencies.signal]);
    const deadlineMs = clock.nowMs() + REQUEST_EVENT_TIMEOUT_MS;
    let isServed = false;
    void served.then(() => (isServed = true));
    const hasHappened = async (): Promise<boolean> => {
      if (node.state === "paused") return false;
      if (event === "response") return isServed || node.state !== "running";
      return (await node.call("isConnected", { clientPort: sender.port })) !== true;
    };
    while (!ended.aborted && clock.nowMs() < deadlineMs) {
      if (await hasHappened()) return true;
      await sleep(REQUEST_EVENT_POLL_MS, ended);
    }
    return false;
  }

  /**
   * Whether a request is at the node that serves its client. A follower rejects a fetch with an old leader epoch,
   * and that client moves on. A client that fetches there again stays: it has chosen the follower for its rack, or
   * it sends no epoch and so never learns that the leader has moved, as aiokafka and KafkaJS do.
   */
  #isAtItsServer(request: Omit<HeldRequest, "id">): boolean {
    const { api, node, leader, clientPort, topic, partition } = request;
    const key = [node, clientPort, topic, partition, leader].join();
    if (api !== "Fetch" || node === leader || this.#followerFetches.has(key)) return true;
    this.#followerFetches.add(key);
    return false;
  }

  #reserve(rule: object): Promise<ReservedFault> {
    return this.#dependencies.reserveFault(parseInput("injectRequestFault", rule));
  }

  async #viewOf(node: SupervisedNode): Promise<Snapshot> {
    const last = this.#repeated === null ? undefined : this.#views.get(node.id);
    if (last !== undefined && clock.nowMs() < last.takenMs + VIEW_REUSE_MS) return last.snapshot;
    // A busy node may be slow to report its view.
    const snapshot = await Snapshot.take([node], [], { viewTimeoutMs: DEFAULT_TIMEOUT_MS });
    this.#views.set(node.id, { snapshot, takenMs: clock.nowMs() });
    return snapshot;
  }
}

/** Returns the part of a request that an error is for. */
function targetOf(
  { api, topic, partition }: HeldRequest,
  gated: NodeRequest,
  { scope }: FailureOptions,
): Pick<RequestFaultRule, "topic" | "partition"> {
  if (scope === "partition")
    return TRIGGER_APIS[api] === "leader" ? { topic, partition } : (partitionsIn(gated)[0] ?? {});
  return scope === undefined && api === "Produce" ? { topic } : {};
}

/** Whether a repeated fault is for one partition, which the request does not name. */
function isSpared({ topics }: NodeRequest, { topic = "", partition }: RequestFaultRule): boolean {
  return partition !== undefined && !names(topics, { topic, partition });
}
