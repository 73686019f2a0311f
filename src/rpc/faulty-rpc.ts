import type { Clock, Timer } from "../base/clock.ts";
import type { Listener } from "../base/net.ts";
import {
  addressText,
  LOST,
  OPEN_TIMEOUT_MS,
  PING_MS,
  type Rpc,
  type RpcAddress,
  type RpcEnd,
  type RpcService,
  type RpcStream,
  type RpcStreamListener,
  UNANSWERED,
} from "../base/rpc.ts";
import { nodeIdIn } from "./hello.ts";

/** Nothing that one node says reaches the other; null: any node. */
export interface BlockedLink {
  readonly from: number | null;
  readonly to: number | null;
}

export interface FaultyRpcOptions {
  readonly nodeId: number;
  /** Whom this node finds where. What it has found since counts as well. */
  readonly nodes: readonly (RpcAddress & { readonly nodeId: number })[];
}

/**
 * The way to other nodes, cut as a network is: in one direction or both, by silence and not by a reset. What
 * was under way waits, and arrives if the cut is mended before keepalive gives the connection up; nobody is
 * let in or reached through a cut. Each node of both sides minds the cuts that concern it, so that
 * nothing passes whoever hears of them first. Without cuts it adds nothing.
 */
export class FaultyRpc implements Rpc {
  readonly #dependencies: { readonly rpc: Rpc; readonly clock: Clock };
  readonly #nodeId: number;
  readonly #nodeIds: Map<string, number>;
  readonly #streams = new Set<CutStream>();
  #cuts: readonly BlockedLink[] = [];

  constructor(
    dependencies: { readonly rpc: Rpc; readonly clock: Clock },
    { nodeId, nodes }: FaultyRpcOptions,
  ) {
    this.#dependencies = dependencies;
    this.#nodeId = nodeId;
    this.#nodeIds = new Map(nodes.map((node) => [addressText(node), node.nodeId]));
  }

  setBlockedLinks(cuts: readonly BlockedLink[]): void {
    this.#cuts = cuts;
    for (const stream of [...this.#streams]) stream.onCuts();
  }

  listen(address: RpcAddress, services: ReadonlyMap<string, RpcService>): Promise<Listener> {
    const cut = [...services].map(([name, service]) => [name, this.#admission(service)] as const);
    return this.#dependencies.rpc.listen(address, new Map(cut));
  }

  open(
    address: RpcAddress,
    service: string,
    opening: Buffer,
    listener: RpcStreamListener,
  ): RpcStream {
    const { rpc } = this.#dependencies;
    const place = addressText(address);
    const nodeId = this.#nodeIds.get(place) ?? null;
    const stream = this.#stream(nodeId, { remote: place, listener });
    if (this.#isCut(nodeId)) {
      stream.onCuts();
      return stream;
    }
    stream.join(
      rpc.open(address, service, opening, {
        ...stream.heard,
        onOpen: (answer) => {
          const found = nodeIdIn(answer);
          if (found !== null) this.#nodeIds.set(place, found);
          stream.onOpen(found, answer);
        },
      }),
    );
    return stream;
  }

  #admission(service: RpcService): RpcService {
    return (opening) => {
      const nodeId = nodeIdIn(opening.bytes);
      if (this.#isCut(nodeId)) return { kind: "silent" };
      const admission = service(opening);
      if (admission.kind !== "admitted") return admission;
      return {
        ...admission,
        onStream: (inner) => {
          const stream = this.#stream(nodeId, { remote: inner.remote, listener: null });
          stream.join(inner);
          stream.listen(admission.onStream(stream));
          return stream.heard;
        },
      };
    };
  }

  #stream(nodeId: number | null, side: Pick<CutStreamOptions, "remote" | "listener">): CutStream {
    const stream = new CutStream(this.#dependencies.clock, {
      ...side,
      nodeId,
      isCut: (direction, peer) =>
        direction === "there"
          ? this.#isSilent(this.#nodeId, peer)
          : this.#isSilent(peer, this.#nodeId),
      onOver: () => this.#streams.delete(stream),
    });
    this.#streams.add(stream);
    return stream;
  }

  /** No connection comes to be if either direction is cut. */
  #isCut(nodeId: number | null): boolean {
    return this.#isSilent(this.#nodeId, nodeId) || this.#isSilent(nodeId, this.#nodeId);
  }

  #isSilent(from: number | null, to: number | null): boolean {
    // A node that has reached itself is no other one; who is not known yet is not cut off.
    if (from === null || to === null || from === to) return false;
    return this.#cuts.some((cut) => (cut.from ?? from) === from && (cut.to ?? to) === to);
  }
}

interface CutStreamOptions {
  readonly remote: string;
  readonly nodeId: number | null;
  readonly listener: RpcStreamListener | null;
  readonly isCut: (direction: "there" | "back", nodeId: number | null) => boolean;
  readonly onOver: () => void;
}

/** One side's end of a stream, with what waits at a cut. */
class CutStream implements RpcStream {
  readonly remote: string;
  readonly #clock: Clock;
  readonly #options: CutStreamOptions;
  #nodeId: number | null;
  /** null: opened through a cut, and so to nobody. */
  #inner: RpcStream | null = null;
  #listener: RpcStreamListener | null;
  #outgoing: (() => void)[] = [];
  #incoming: (() => void)[] = [];
  #heldBytes = 0;
  #patience: Timer | null = null;
  /** `left`: this side has closed it, and hears no more. */
  #state: "open" | "left" | "over" = "open";

  /** What the inner stream tells. */
  readonly heard: RpcStreamListener = {
    onMessage: (message) => this.#hear(() => this.#listener?.onMessage(message)),
    onDrain: () => {
      if (this.#state === "open" && this.#heldBytes === 0) this.#listener?.onDrain?.();
    },
    onEnd: (end) => this.#hear(() => this.#finish(end)),
  };

  constructor(clock: Clock, options: CutStreamOptions) {
    this.#clock = clock;
    this.#options = options;
    this.remote = options.remote;
    this.#nodeId = options.nodeId;
    this.#listener = options.listener;
  }

  get queuedBytes(): number {
    return this.#heldBytes + (this.#inner?.queuedBytes ?? 0);
  }

  join(inner: RpcStream): void {
    this.#inner = inner;
  }

  listen(listener: RpcStreamListener): void {
    this.#listener = listener;
  }

  onOpen(nodeId: number | null, answer: Buffer): void {
    this.#nodeId = nodeId;
    this.onCuts();
    this.#hear(() => this.#listener?.onOpen?.(answer));
  }

  send(message: Buffer): void {
    if (this.#state !== "open") return;
    if (this.#isCut("there")) this.#heldBytes += message.length;
    this.#say(() => this.#inner?.send(message));
  }

  end(): void {
    this.#leave(() => this.#inner?.end());
  }

  destroy(): void {
    // What an `end` has left to be sent goes, too.
    if (this.#state === "over") this.#inner?.destroy();
    else this.#leave(() => this.#inner?.destroy());
  }

  /** Goes on where a cut was mended; gives up where one lasts. */
  onCuts(): void {
    if (this.#state === "over") return;
    if (!this.#isCut("there")) {
      this.#heldBytes = 0;
      for (const say of this.#outgoing.splice(0)) say();
    }
    if (!this.#isCut("back")) for (const hear of this.#incoming.splice(0)) hear();
    this.#minds(this.#isCut("there") || this.#isCut("back"));
  }

  /** How long it is waited for answers that a cut holds up. */
  #minds(isBroken: boolean): void {
    const isAnswerable = this.#inner !== null;
    if (isBroken) {
      const timeoutMs = isAnswerable ? 2 * PING_MS : OPEN_TIMEOUT_MS;
      this.#patience ??= this.#clock.after(timeoutMs, () => this.#giveUp());
      return;
    }
    this.#patience?.cancel();
    this.#patience = null;
    // Whoever opens another one now reaches somebody.
    if (!isAnswerable) this.#finish(LOST);
  }

  #isCut(direction: "there" | "back"): boolean {
    return this.#options.isCut(direction, this.#nodeId);
  }

  #say(say: () => void): void {
    if (this.#isCut("there")) this.#outgoing.push(say);
    else say();
  }

  #hear(tell: () => void): void {
    const hear = (): void => {
      if (this.#state === "open") tell();
    };
    if (this.#isCut("back")) this.#incoming.push(hear);
    else hear();
  }

  #leave(close: () => void): void {
    if (this.#state === "over") return;
    this.#state = "left";
    this.#say(() => {
      close();
      this.#finish(null);
    });
  }

  #giveUp(): void {
    this.#inner?.destroy();
    this.#finish(this.#inner === null ? UNANSWERED : LOST);
  }

  #finish(end: RpcEnd | null): void {
    if (this.#state === "over") return;
    const isHeard = this.#state === "open";
    this.#state = "over";
    this.#patience?.cancel();
    this.#options.onOver();
    if (isHeard && end !== null) this.#listener?.onEnd(end);
  }
}
