import { SystemClock } from "../../base/clock.ts";
import { actsAs, type RequestRecord, type RequestRule } from "../../intercept/faults/rules.ts";
import type { BrokerMessage, NodeCallInput } from "../../server/process/parent.ts";

const clock = new SystemClock();

/** A process that holds requests when it is told to. */
export interface GateNode {
  /** Null while the node has no process. */
  readonly info: { readonly pid: number | null };
  send<Name extends "holdRequests" | "releaseRequest">(
    name: Name,
    input: NodeCallInput<Name>,
  ): void;
}

/** A request that a node has held until its process ended. It is missing from the node's request log. */
export interface LostRequest {
  readonly request: RequestRecord;
  /** The time of its arrival, in ms since the epoch. */
  readonly timestampMs: number;
}

/** A request that a node has held, and has not served yet. */
interface Hold extends LostRequest {
  /** Resolves `GatedRequest.served`. */
  readonly onServed: () => void;
  /** Whether the node's process has been told to let it proceed. */
  isReleased: boolean;
}

/** A client request that waits in a node, before it has any effect. */
export interface GatedRequest<Node> extends RequestRecord {
  readonly node: Node;
  readonly holdId: number;
  /** Resolves when the request has been released and has succeeded or failed, or when its node restarts. */
  readonly served: Promise<void>;
}

/**
 * Holds the client requests of some APIs in the nodes until they are released. A scenario holds a
 * request while it prepares a fault, so that the fault cannot miss however fast the application is.
 *
 * A request passes two queues, so that two sessions can hold and release requests independently.
 */
export class RequestGate<Node extends GateNode> {
  /** The queue of a session that overlaps with another. A request passes it first. */
  readonly overlapping: GateQueue<Node>;
  /** The queue of the sessions that open one at a time. */
  readonly main: GateQueue<Node>;
  readonly #nodes: readonly Node[];
  /** The APIs that the nodes hold. */
  #apis: readonly string[] = [];
  /** By node and hold id. */
  readonly #unserved = new Map<Node, Map<number, Hold>>();

  constructor(nodes: readonly Node[]) {
    this.#nodes = nodes;
    const publish = (): void => this.#publish();
    this.main = new GateQueue(publish, (request, rule) => this.#release(request, rule));
    // A request with a fault goes straight to its node, because it can have only one.
    this.overlapping = new GateQueue(publish, (request, rule) =>
      rule === undefined ? this.main.admit(request) : this.#release(request, rule),
    );
  }

  onMessage(node: Node, message: BrokerMessage): void {
    if (message.kind === "request-held") {
      const { holdId, request } = message;
      const unserved = this.#unserved.get(node) ?? new Map<number, Hold>();
      this.#unserved.set(node, unserved);
      const served = new Promise<void>((onServed) => {
        unserved.set(holdId, { request, timestampMs: clock.wallMs(), onServed, isReleased: false });
      });
      this.overlapping.admit({ node, holdId, served, ...request });
    } else if (message.kind === "request-served") {
      this.#unserved.get(node)?.get(message.holdId)?.onServed();
      this.#unserved.get(node)?.delete(message.holdId);
    }
  }

  /** Makes a node's new process hold requests. Forgets those of the previous one, and returns the lost ones. */
  restore(node: Node): LostRequest[] {
    for (const queue of [this.overlapping, this.main]) queue.forget(node);
    const holds = [...(this.#unserved.get(node)?.values() ?? [])];
    for (const { onServed } of holds) onServed();
    this.#unserved.delete(node);
    if (this.#apis.length > 0) node.send("holdRequests", { apis: this.#apis });
    return holds.filter(({ isReleased }) => !isReleased);
  }

  #release({ node, holdId }: GatedRequest<Node>, rule: RequestRule | undefined): void {
    const hold = this.#unserved.get(node)?.get(holdId);
    if (hold !== undefined) hold.isReleased = node.info.pid !== null;
    node.send("releaseRequest", { holdId, rule });
  }

  #publish(): void {
    const apis = [...new Set([...this.overlapping.apis, ...this.main.apis])];
    if (apis.join() === this.#apis.join()) return;
    this.#apis = apis;
    for (const node of this.#nodes) node.send("holdRequests", { apis });
  }
}

/** Selects requests of one API. */
export interface RequestFilter<Node> {
  readonly api: string;
  matches(request: GatedRequest<Node>): boolean;
}

/** The requests that one session holds. */
export class GateQueue<Node extends GateNode> {
  readonly #onApisChanged: () => void;
  readonly #passOn: (request: GatedRequest<Node>, rule?: RequestRule) => void;
  #apis: readonly string[] = [];
  /** Oldest first. */
  #held: readonly GatedRequest<Node>[] = [];
  /** The requests that are set aside, by the filter that has selected them. */
  readonly #aside = new Map<RequestFilter<Node>, GatedRequest<Node>[]>();
  #wake: (() => void) | null = null;

  constructor(
    onApisChanged: () => void,
    passOn: (request: GatedRequest<Node>, rule?: RequestRule) => void,
  ) {
    this.#onApisChanged = onApisChanged;
    this.#passOn = passOn;
  }

  get apis(): readonly string[] {
    return [...this.#apis, ...Array.from(this.#aside.keys(), ({ api }) => api)];
  }

  get held(): readonly GatedRequest<Node>[] {
    return this.#held;
  }

  /** Holds the requests of these APIs from now on, and releases all others. */
  hold(apis: readonly string[]): void {
    this.#apis = apis;
    this.#onApisChanged();
    for (const request of this.#held) if (!this.#selects(request)) this.release(request);
  }

  /** Releases all requests, and holds no further ones. */
  open(): void {
    this.hold([]);
  }

  /** Takes the matching requests out of the queue, from now on. Nothing releases them before `takeBack`. */
  setAside(filter: RequestFilter<Node>): void {
    const requests = this.#held.filter((request) => isSelected(filter, request));
    this.#aside.set(filter, requests);
    this.#held = this.#held.filter((request) => !requests.includes(request));
    this.#onApisChanged();
  }

  /** Ends `setAside`, and returns the requests. They are held again, and the caller must release them. */
  takeBack(filter: RequestFilter<Node>): readonly GatedRequest<Node>[] {
    const requests = this.#aside.get(filter) ?? [];
    this.#aside.delete(filter);
    this.#held = [...requests, ...this.#held];
    this.#onApisChanged();
    return requests;
  }

  /** Lets a request proceed, with the fault `rule` if one is given. It does nothing unless the request is held. */
  release(request: GatedRequest<Node>, rule?: RequestRule): void {
    if (!this.#held.includes(request)) return;
    this.#held = this.#held.filter((each) => each !== request);
    this.#passOn(request, rule);
  }

  /** Resolves with the oldest held request, which stays held, or with null when `signal` aborts. */
  async oldest(signal: AbortSignal): Promise<GatedRequest<Node> | null> {
    const wake = (): void => this.#wake?.();
    signal.addEventListener("abort", wake);
    while (this.#held.length === 0 && !signal.aborted) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    signal.removeEventListener("abort", wake);
    return signal.aborted ? null : (this.#held[0] ?? null);
  }

  admit(request: GatedRequest<Node>): void {
    const aside = [...this.#aside].find(([filter]) => isSelected(filter, request))?.[1];
    if (aside !== undefined) aside.push(request);
    else if (this.#selects(request)) {
      this.#held = [...this.#held, request];
      this.#wake?.();
    } else this.#passOn(request);
  }

  forget(node: Node): void {
    const isElsewhere = (request: GatedRequest<Node>): boolean => request.node !== node;
    this.#held = this.#held.filter(isElsewhere);
    for (const [filter, requests] of this.#aside)
      this.#aside.set(filter, requests.filter(isElsewhere));
  }

  #selects(request: GatedRequest<Node>): boolean {
    return this.#apis.some((api) => actsAs(request, api));
  }
}

function isSelected<Node>(filter: RequestFilter<Node>, request: GatedRequest<Node>): boolean {
  return request.api === filter.api && filter.matches(request);
}
