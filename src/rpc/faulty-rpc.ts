import type { Clock, Timer } from "../base/clock.ts";
import type { Listener } from "../base/net.ts";
import { addressText } from "../base/address.ts";
import {
  LOST,
  OPEN_TIMEOUT_MS,
  PING_MS,
  type Rpc,
  type RpcAddress,
  type RpcEnd,
  type RpcService,
  type RpcStream,
  type RpcStreamListener,
  OPEN_TIMED_OUT,
  type RpcWindow,
} from "../base/rpc.ts";
import { nodeIdIn } from "./hello.ts";

/** A fault on the traffic in one direction, given by node ids. Null matches any node. */
export interface LinkFault {
  readonly from: number | null;
  readonly to: number | null;
  /** The delay added to each message, in milliseconds. Without it, all traffic is blocked. */
  readonly latencyMs?: number;
}

/** The address on which a node accepts other nodes. */
export type NodeAddress = RpcAddress & { readonly nodeId: number };

export interface FaultyRpcOptions {
  readonly nodeId: number;
  /** The nodes whose addresses are configured. Further addresses are learned from handshakes. */
  readonly nodes: readonly NodeAddress[];
}

/**
 * Wraps an `Rpc` to inject network partitions, in one direction or both. As on a real network, a blocked link
 * is silent and does not reset connections. Messages are held, and are delivered if the partition heals before
 * the keepalive timeout. No new stream opens across a blocked link. Both nodes enforce each blocked link, so it
 * takes effect as soon as either of them has loaded it.
 *
 * Latency is added by the receiver, so a message that is in flight still arrives after its sender has crashed.
 */
export class FaultyRpc implements Rpc {
  readonly #dependencies: { readonly rpc: Rpc; readonly clock: Clock };
  readonly #nodeId: number;
  readonly #nodeIds: Map<string, number>;
  readonly #streams = new Set<FaultyStream>();
  #links: readonly LinkFault[] = [];

  constructor(
    dependencies: { readonly rpc: Rpc; readonly clock: Clock },
    { nodeId, nodes }: FaultyRpcOptions,
  ) {
    this.#dependencies = dependencies;
    this.#nodeId = nodeId;
    this.#nodeIds = new Map(nodes.map((node) => [addressText(node), node.nodeId]));
  }

  /** Replaces all faults. They also apply to streams that are already open. */
  setLinkFaults(links: readonly LinkFault[]): void {
    this.#links = links;
    for (const stream of [...this.#streams]) stream.onLinksChanged();
  }

  listen(address: RpcAddress, services: ReadonlyMap<string, RpcService>): Promise<Listener> {
    const wrapped = [...services].map(
      ([name, service]) => [name, this.#admission(service)] as const,
    );
    return this.#dependencies.rpc.listen(address, new Map(wrapped));
  }

  open(
    address: RpcAddress,
    service: string,
    opening: Buffer,
    listener: RpcStreamListener,
    window?: RpcWindow,
  ): RpcStream {
    const { rpc } = this.#dependencies;
    const remote = addressText(address);
    const nodeId = this.#nodeIds.get(remote) ?? null;
    const stream = this.#stream(nodeId, { remote, listener });
    if (this.#isUnreachable(nodeId)) {
      stream.onLinksChanged();
      return stream;
    }
    const onOpen = (peerHello: Buffer): void => {
      const peerId = nodeIdIn(peerHello);
      if (peerId !== null) this.#nodeIds.set(remote, peerId);
      stream.onOpen(peerId, peerHello);
    };
    stream.attach(rpc.open(address, service, opening, { ...stream.innerListener, onOpen }, window));
    return stream;
  }

  #admission(service: RpcService): RpcService {
    return (opening) => {
      const nodeId = nodeIdIn(opening.bytes);
      if (this.#isUnreachable(nodeId)) return { kind: "silent" };
      const admission = service(opening);
      if (admission.kind !== "admitted") return admission;
      return {
        ...admission,
        onStream: (inner) => {
          const stream = this.#stream(nodeId, { remote: inner.remote, listener: null });
          stream.attach(inner);
          stream.listen(admission.onStream(stream));
          return stream.innerListener;
        },
      };
    };
  }

  #stream(
    nodeId: number | null,
    side: Pick<FaultyStreamOptions, "remote" | "listener">,
  ): FaultyStream {
    const stream = new FaultyStream(this.#dependencies.clock, {
      ...side,
      nodeId,
      isBlocked: (direction, peer) =>
        direction === "outbound"
          ? this.#isBlocked(this.#nodeId, peer)
          : this.#isBlocked(peer, this.#nodeId),
      latencyMsFrom: (peer) => this.#latencyMsFrom(peer),
      onFinished: () => this.#streams.delete(stream),
    });
    this.#streams.add(stream);
    return stream;
  }

  /** Whether either direction is blocked. A TCP handshake needs both. */
  #isUnreachable(nodeId: number | null): boolean {
    return this.#isBlocked(this.#nodeId, nodeId) || this.#isBlocked(nodeId, this.#nodeId);
  }

  #isBlocked(from: number | null, to: number | null): boolean {
    return this.#links.some((link) => link.latencyMs === undefined && applies(link, from, to));
  }

  #latencyMsFrom(from: number | null): number {
    return this.#links.find((link) => applies(link, from, this.#nodeId))?.latencyMs ?? 0;
  }
}

/** No fault applies to a node's connection to itself, or to a peer whose id is not known yet. */
function applies(link: LinkFault, from: number | null, to: number | null): boolean {
  if (from === null || to === null || from === to) return false;
  return (link.from ?? from) === from && (link.to ?? to) === to;
}

interface FaultyStreamOptions {
  readonly remote: string;
  readonly nodeId: number | null;
  readonly listener: RpcStreamListener | null;
  readonly isBlocked: (direction: "outbound" | "inbound", nodeId: number | null) => boolean;
  readonly latencyMsFrom: (nodeId: number | null) => number;
  readonly onFinished: () => void;
}

/** One end of a stream. It holds back sends and incoming events while their direction is blocked or slow. */
class FaultyStream implements RpcStream {
  readonly remote: string;
  readonly #clock: Clock;
  readonly #options: FaultyStreamOptions;
  #nodeId: number | null;
  /** The real stream. Null if the link was blocked at the time of opening. */
  #inner: RpcStream | null = null;
  #listener: RpcStreamListener | null;
  #outgoing: (() => void)[] = [];
  /** The events that have arrived and are not delivered yet, in order. */
  readonly #incoming: { readonly arrivalMs: number; readonly deliver: () => void }[] = [];
  #deliveryTimer: Timer | null = null;
  #heldBytes = 0;
  #timeout: Timer | null = null;
  /** `closing`: this side has closed the stream, and its listener gets no more calls. */
  #state: "open" | "closing" | "finished" = "open";

  /** The listener to register on the real stream. */
  readonly innerListener: RpcStreamListener = {
    onMessage: (message) => this.#whenReceivable(() => this.#listener?.onMessage(message)),
    onDrain: () => {
      if (this.#state === "open" && this.#heldBytes === 0) this.#listener?.onDrain?.();
    },
    onEnd: (end) => this.#whenReceivable(() => this.#finish(end)),
  };

  constructor(clock: Clock, options: FaultyStreamOptions) {
    this.#clock = clock;
    this.#options = options;
    this.remote = options.remote;
    this.#nodeId = options.nodeId;
    this.#listener = options.listener;
  }

  get queuedBytes(): number {
    return this.#heldBytes + (this.#inner?.queuedBytes ?? 0);
  }

  attach(inner: RpcStream): void {
    this.#inner = inner;
  }

  listen(listener: RpcStreamListener): void {
    this.#listener = listener;
  }

  onOpen(nodeId: number | null, peerHello: Buffer): void {
    this.#nodeId = nodeId;
    this.onLinksChanged();
    this.#whenReceivable(() => this.#listener?.onOpen?.(peerHello));
  }

  send(message: Buffer): void {
    if (this.#state !== "open") return;
    if (this.#isBlocked("outbound")) this.#heldBytes += message.length;
    this.#whenSendable(() => this.#inner?.send(message));
  }

  end(): void {
    this.#close(() => this.#inner?.end());
  }

  destroy(): void {
    // After `end`, the real stream may still have unsent messages. Discard those too.
    if (this.#state === "finished") this.#inner?.destroy();
    else this.#close(() => this.#inner?.destroy());
  }

  /** Releases what was held in each direction that has healed, and starts or cancels the timeout. */
  onLinksChanged(): void {
    if (this.#state === "finished") return;
    if (!this.#isBlocked("outbound")) {
      this.#heldBytes = 0;
      for (const action of this.#outgoing.splice(0)) action();
    }
    this.#deliverDue();
    this.#updateTimeout(this.#isBlocked("outbound") || this.#isBlocked("inbound"));
  }

  /** Emulates the keepalive timeout, or the open timeout, while a direction is blocked. */
  #updateTimeout(isBlocked: boolean): void {
    const isConnected = this.#inner !== null;
    if (isBlocked) {
      const timeoutMs = isConnected ? 2 * PING_MS : OPEN_TIMEOUT_MS;
      this.#timeout ??= this.#clock.after(timeoutMs, () => this.#onTimeout());
      return;
    }
    this.#timeout?.cancel();
    this.#timeout = null;
    // The partition has healed. Fail this attempt now, so that the caller can reconnect.
    if (!isConnected) this.#finish(LOST);
  }

  #isBlocked(direction: "outbound" | "inbound"): boolean {
    return this.#options.isBlocked(direction, this.#nodeId);
  }

  #whenSendable(action: () => void): void {
    if (this.#isBlocked("outbound")) this.#outgoing.push(action);
    else action();
  }

  #whenReceivable(deliver: () => void): void {
    if (this.#state !== "open") return;
    this.#incoming.push({ arrivalMs: this.#clock.nowMs(), deliver });
    if (this.#deliveryTimer === null) this.#deliverDue();
  }

  /** Delivers the events whose latency has passed, and sets a timer for the next one. */
  #deliverDue(): void {
    this.#deliveryTimer?.cancel();
    this.#deliveryTimer = null;
    while (this.#state === "open" && !this.#isBlocked("inbound")) {
      const [next] = this.#incoming;
      if (next === undefined) return;
      const dueMs = next.arrivalMs + this.#options.latencyMsFrom(this.#nodeId);
      const waitMs = dueMs - this.#clock.nowMs();
      if (waitMs > 0) {
        this.#deliveryTimer = this.#clock.after(Math.ceil(waitMs), () => this.#deliverDue());
        return;
      }
      this.#incoming.shift();
      next.deliver();
    }
  }

  #close(close: () => void): void {
    if (this.#state === "finished") return;
    this.#state = "closing";
    this.#whenSendable(() => {
      close();
      this.#finish(null);
    });
  }

  #onTimeout(): void {
    this.#inner?.destroy();
    this.#finish(this.#inner === null ? OPEN_TIMED_OUT : LOST);
  }

  #finish(end: RpcEnd | null): void {
    if (this.#state === "finished") return;
    const shouldNotify = this.#state === "open";
    this.#state = "finished";
    this.#timeout?.cancel();
    this.#deliveryTimer?.cancel();
    this.#options.onFinished();
    if (shouldNotify && end !== null) this.#listener?.onEnd(end);
  }
}
