import type { RequestRecord } from "../../intercept/faults/rules.ts";
import type { BrokerMessage } from "../../server/process/parent.ts";
import type { SupervisedNode } from "./node.ts";

/** A client request that waits in a node, before it has any effect. */
export interface GatedRequest extends RequestRecord {
  readonly node: SupervisedNode;
  readonly holdId: number;
}

/**
 * Holds the client requests of some APIs in the nodes until they are released. A scenario holds a
 * request while it prepares a fault, so that the fault cannot miss however fast the application is.
 */
export class RequestGate {
  readonly #nodes: readonly SupervisedNode[];
  #apis: readonly string[] = [];
  /** Oldest first. */
  #held: readonly GatedRequest[] = [];
  #wake: (() => void) | null = null;
  #watched: { readonly request: GatedRequest; readonly onServed: () => void } | null = null;

  constructor(nodes: readonly SupervisedNode[]) {
    this.#nodes = nodes;
  }

  get held(): readonly GatedRequest[] {
    return this.#held;
  }

  /** Holds the requests of these APIs from now on, and releases all others. */
  hold(apis: readonly string[]): void {
    this.#apis = apis;
    for (const node of this.#nodes) node.send("holdRequests", { apis });
    for (const request of this.#held) if (!apis.includes(request.api)) this.release(request);
  }

  /** Releases all requests, and holds no further ones. */
  open(): void {
    this.hold([]);
  }

  release(request: GatedRequest): void {
    if (!this.#held.includes(request)) return;
    this.#held = this.#held.filter((each) => each !== request);
    request.node.send("releaseRequest", { holdId: request.holdId });
  }

  /** Resolves with the oldest held request, which stays held, or with null when `signal` aborts. */
  async oldest(signal: AbortSignal): Promise<GatedRequest | null> {
    const wake = (): void => this.#wake?.();
    signal.addEventListener("abort", wake);
    while (this.#held.length === 0 && !signal.aborted) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    signal.removeEventListener("abort", wake);
    return signal.aborted ? null : (this.#held[0] ?? null);
  }

  /** Resolves when a request that is still held has been released and served. Only the last call counts. */
  served(request: GatedRequest): Promise<void> {
    return new Promise((onServed) => (this.#watched = { request, onServed }));
  }

  onMessage(node: SupervisedNode, message: BrokerMessage): void {
    if (message.kind === "request-held") {
      const request = { node, holdId: message.holdId, ...message.request };
      this.#held = [...this.#held, request];
      if (this.#apis.includes(request.api)) this.#wake?.();
      else this.release(request);
    } else if (message.kind === "request-served" && this.#watched?.request.node === node) {
      if (this.#watched.request.holdId === message.holdId) this.#watched.onServed();
    }
  }

  /** Forgets the requests of a node's previous process, and makes the new one hold requests. */
  restore(node: SupervisedNode): void {
    this.#held = this.#held.filter((request) => request.node !== node);
    if (this.#apis.length > 0) node.send("holdRequests", { apis: this.#apis });
  }
}
