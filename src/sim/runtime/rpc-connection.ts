import { must } from "../../base/assert.ts";
import { type Random, randomBelow } from "../../base/random.ts";
import { addressText } from "../../base/address.ts";
import {
  ENDED,
  LOST,
  OPEN_TIMEOUT_MS,
  PING_MS,
  RESET,
  type RpcAddress,
  type RpcEnd,
  type RpcService,
  type RpcStream,
  type RpcStreamListener,
  OPEN_TIMED_OUT,
} from "../../base/rpc.ts";
import type { SimClock } from "./clock.ts";
import type { SimLinks } from "./links.ts";

/** The process that owns one end of a connection. Owners are compared by identity. */
export interface Owner {
  readonly machine: string;
}

export interface ConnectionDependencies {
  readonly clock: SimClock;
  readonly random: Random;
  readonly links: SimLinks;
}

/**
 * The state of an address: a process serves it, the machine refuses connections, or the machine is
 * down and does not respond.
 */
export type Accepter =
  | {
      readonly kind: "served";
      readonly owner: Owner;
      readonly services: ReadonlyMap<string, RpcService>;
    }
  | { readonly kind: "refused" }
  | { readonly kind: "silent" };

export interface ConnectionOptions {
  readonly owner: Owner;
  readonly address: RpcAddress;
  readonly service: string;
  readonly opening: Buffer;
  readonly listener: RpcStreamListener;
  readonly maxMessageBytes: number;
  /** Looks up the state of the address when the opening message arrives. */
  readonly accepter: () => Accepter;
  readonly hasPower: (machine: string) => boolean;
  /** Called when both ends are closed. */
  readonly onOver: () => void;
}

/** A simulated connection between two nodes, which carries exactly one RPC stream. */
export class SimRpcConnection {
  readonly opener: StreamEnd;
  readonly #dependencies: ConnectionDependencies;
  readonly #options: ConnectionOptions;
  readonly #accepting: StreamEnd;
  /** The process that accepted the connection, or null until one has. */
  #accepter: Owner | null = null;

  constructor(dependencies: ConnectionDependencies, options: ConnectionOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    const { owner, address, listener } = options;
    const there = new Pipe(dependencies, owner.machine, address.host);
    const back = new Pipe(dependencies, address.host, owner.machine);
    const shared = {
      onOver: () => this.#maybeOver(),
      hasPower: options.hasPower,
    };
    this.opener = new StreamEnd(there, {
      ...shared,
      maxSentBytes: options.maxMessageBytes,
      remote: addressText(address),
      abortEnd: RESET,
    });
    this.#accepting = new StreamEnd(back, {
      ...shared,
      maxSentBytes: Infinity,
      remote: owner.machine,
      abortEnd: LOST,
    });
    this.opener.join(this.#accepting);
    this.#accepting.join(this.opener);
    this.opener.listen(listener);
    there.push(0, () => this.#onOpening());
    dependencies.clock.schedule("timer", OPEN_TIMEOUT_MS, () => {
      if (this.opener.isAdmitted) return;
      this.opener.timeOut(OPEN_TIMED_OUT);
    });
  }

  get machines(): readonly [opener: string, accepter: string] {
    return [this.#options.owner.machine, this.#options.address.host];
  }

  isBetween(a: string, b: string): boolean {
    const ends = this.machines;
    return ends.includes(a) && ends.includes(b);
  }

  /** Closes the accepting end if it belongs to `owner`, whose listener was closed. */
  onListenerClosed(owner: Owner): void {
    if (this.#accepter === owner) this.#accepting.die({ isSilent: false });
  }

  /** Resumes delivery of messages that a blocked link held back. */
  resume(): void {
    this.opener.resume();
    this.#accepting.resume();
  }

  /**
   * Handles the death of a process: a random prefix of its sent messages still arrives, and then
   * the peer loses the stream.
   */
  onProcessDeath(owner: Owner): void {
    for (const end of this.#endsOf(owner)) end.die({ isSilent: false });
  }

  /** Handles a power loss of the owner's machine. The peer notices only when its ping times out. */
  onPowerLoss(owner: Owner): void {
    for (const end of this.#endsOf(owner)) {
      end.die({ isSilent: true });
      this.#schedulePingTimeout(end.peer, () => true);
    }
  }

  /** Resets both ends, as a firewall or proxy might. */
  break(): void {
    this.opener.resetPeer();
    this.#accepting.resetPeer();
  }

  /**
   * Stops all traffic of an established connection for good, as a firewall does. An end that gets no
   * reset notices only when its ping times out.
   */
  sever({ resetsOpener }: { readonly resetsOpener: boolean }): void {
    if (this.#accepter === null) return;
    for (const end of [this.opener, this.#accepting]) {
      end.mute();
      this.#schedulePingTimeout(end, () => true);
    }
    if (!resetsOpener) return;
    // The reset is the response to the opener's next packet, which is a ping at the latest.
    const { clock, random } = this.#dependencies;
    const delayMs = randomBelow(random, 2) * randomBelow(random, PING_MS);
    clock.schedule("io", delayMs, () => this.opener.finish(LOST));
  }

  /**
   * Handles a blocked link: both ends lose the stream by ping timeout, unless the link heals first.
   */
  onBlocked(from: string, to: string): void {
    const { links } = this.#dependencies;
    const blockId = links.blockId(from, to);
    // A connection that is not accepted yet is covered by the open timeout.
    if (this.#accepter === null) return;
    for (const end of [this.opener, this.#accepting]) {
      this.#schedulePingTimeout(end, () => links.blockId(from, to) === blockId);
    }
  }

  #schedulePingTimeout(end: StreamEnd, isStillUnreachable: () => boolean): void {
    const { clock, random } = this.#dependencies;
    const delayMs = PING_MS + randomBelow(random, PING_MS);
    clock.schedule("timer", delayMs, () => {
      if (isStillUnreachable()) end.timeOut(LOST);
    });
  }

  #endsOf(owner: Owner): StreamEnd[] {
    const ends = this.#options.owner === owner ? [this.opener] : [];
    return this.#accepter === owner ? [...ends, this.#accepting] : ends;
  }

  #onOpening(): void {
    const accepter = this.#options.accepter();
    if (accepter.kind === "silent") return;
    if (accepter.kind === "refused") {
      this.#failOpening({ kind: "refused", message: "connect ECONNREFUSED" });
      return;
    }
    const { service: name, opening, owner } = this.#options;
    const service = accepter.services.get(name);
    const admission = service?.({ bytes: opening, remote: owner.machine }) ?? {
      kind: "rejected",
      message: `unknown service ${name}`,
    };
    if (admission.kind === "silent") return;
    if (admission.kind === "rejected") {
      this.#failOpening({ kind: "rejected", message: admission.message });
      return;
    }
    this.#accepter = accepter.owner;
    this.#accepting.pushResponse(admission.response);
    this.#accepting.listen(admission.onStream(this.#accepting));
  }

  /**
   * Fails the opening: closes the accepting end, which has no owner, and sends `end` to the opener.
   */
  #failOpening(end: RpcEnd): void {
    this.#accepting.die({ isSilent: true });
    this.#accepting.pushEnd(end);
  }

  #maybeOver(): void {
    if (this.opener.isOver && (this.#accepter === null || this.#accepting.isOver)) {
      this.#options.onOver();
    }
  }
}

interface EndOptions {
  readonly remote: string;
  /** The end of the stream that the peer sees if this side closes abruptly. */
  readonly abortEnd: RpcEnd;
  /** The peer ends the stream if this end sends a larger message. */
  readonly maxSentBytes: number;
  readonly onOver: () => void;
  readonly hasPower: (machine: string) => boolean;
}

/** One side's end of the stream. */
class StreamEnd implements RpcStream {
  readonly remote: string;
  readonly #out: Pipe;
  readonly #options: EndOptions;
  #peer: StreamEnd | null = null;
  #listener: RpcStreamListener | null = null;
  #state: "open" | "closed" | "dead" | "silentlyDead" = "open";
  #isAdmitted = false;

  constructor(out: Pipe, options: EndOptions) {
    this.#out = out;
    this.#options = options;
    this.remote = options.remote;
    out.onDrain = () => {
      if (this.#state === "open") this.#listener?.onDrain?.();
    };
  }

  get machine(): string {
    return this.#out.from;
  }

  get peer(): StreamEnd {
    return must(this.#peer, "the stream end must have a peer");
  }

  get isOver(): boolean {
    return this.#state !== "open";
  }

  get isSilentlyDead(): boolean {
    return this.#state === "silentlyDead";
  }

  get isAdmitted(): boolean {
    return this.#isAdmitted;
  }

  get queuedBytes(): number {
    return this.#out.queuedBytes;
  }

  join(peer: StreamEnd): void {
    this.#peer = peer;
  }

  listen(listener: RpcStreamListener): void {
    this.#listener = listener;
  }

  resume(): void {
    this.#out.resume();
  }

  /** Loses everything that this end has in flight or sends later. */
  mute(): void {
    this.#out.isSevered = true;
  }

  send(message: Buffer): void {
    if (this.#state !== "open") return;
    const { maxSentBytes } = this.#options;
    this.#out.push(message.length, () => {
      if (message.length > maxSentBytes) this.peer.#rejectOversized();
      else this.peer.#receive(message);
    });
  }

  end(): void {
    if (this.#state !== "open") return;
    this.#close("closed");
    this.pushEnd(ENDED);
  }

  destroy(): void {
    if (this.#state !== "open") return;
    this.#close("closed");
    this.resetPeer();
  }

  /** Sends the response that admits the opener. */
  pushResponse(response: Buffer): void {
    this.#out.push(0, () => {
      if (this.peer.#state !== "open") return;
      this.peer.#isAdmitted = true;
      this.peer.#listener?.onOpen?.(response);
    });
  }

  pushEnd(end: RpcEnd): void {
    this.#out.push(0, () => this.peer.finish(end));
  }

  /** Closes this end and notifies its listener. */
  finish(end: RpcEnd): void {
    if (this.#state !== "open") return;
    this.#close("closed");
    this.#listener?.onEnd(end);
  }

  /**
   * Closes this end without notifying its listener. If `isSilent`, the peer is not notified either.
   */
  die({ isSilent }: { readonly isSilent: boolean }): void {
    if (this.#state === "dead" || this.#state === "silentlyDead") return;
    const wasOpen = this.#state === "open";
    if (wasOpen && isSilent) this.#out.clear();
    if (wasOpen && !isSilent) {
      this.#out.dropSome();
      this.pushEnd(this.#options.abortEnd);
    }
    this.#close(isSilent ? "silentlyDead" : "dead");
  }

  /** Resets the peer and drops the messages in flight to it. */
  resetPeer(): void {
    this.#out.clear();
    this.pushEnd(this.#options.abortEnd);
  }

  /** Closes this end after a timeout and resets the peer. */
  timeOut(end: RpcEnd): void {
    if (this.#state !== "open") return;
    this.resetPeer();
    this.finish(end);
  }

  #receive(message: Buffer): void {
    if (this.#state === "open") this.#listener?.onMessage(message);
    // A rebooted machine does not know the connection and resets it.
    else if (this.isSilentlyDead && this.#options.hasPower(this.machine))
      this.pushEnd(this.#options.abortEnd);
  }

  /** Rejects a message that exceeds the size limit, and closes the stream. */
  #rejectOversized(): void {
    if (this.#state !== "open") return;
    this.pushEnd({ kind: "rejected", message: "the message is too long" });
    this.#close("closed");
    this.#listener?.onEnd(LOST);
  }

  #close(state: "closed" | "dead" | "silentlyDead"): void {
    this.#state = state;
    this.#options.onOver();
  }
}

interface Packet {
  readonly bytes: number;
  readonly deliver: () => void;
}

/** One direction of a connection. It delivers packets in order, each with a random latency. */
class Pipe {
  readonly from: string;
  /** Called when all queued bytes have been delivered. */
  onDrain: () => void = () => undefined;
  /** Whether no packet arrives any more. */
  isSevered = false;
  readonly #to: string;
  readonly #dependencies: ConnectionDependencies;
  #packets: Packet[] = [];
  /** Number of packets that became due while the link was blocked. */
  #heldCount = 0;
  #lastDueMs = 0;
  #queuedBytes = 0;

  constructor(dependencies: ConnectionDependencies, from: string, to: string) {
    this.from = from;
    this.#to = to;
    this.#dependencies = dependencies;
  }

  /** Bytes sent and not yet delivered. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  push(bytes: number, deliver: () => void): void {
    this.#packets.push({ bytes, deliver });
    this.#queuedBytes += bytes;
    this.#schedule((8_000 * bytes) / this.#dependencies.links.bitsPerSecond);
  }

  resume(): void {
    const { links } = this.#dependencies;
    if (links.isBlocked(this.from, this.#to)) return;
    for (; this.#heldCount > 0; this.#heldCount -= 1) this.#schedule();
  }

  /** Drops all packets in flight. */
  clear(): void {
    this.#keep(0);
  }

  /** Drops a random suffix of the packets in flight. */
  dropSome(): void {
    this.#keep(randomBelow(this.#dependencies.random, this.#packets.length + 1));
  }

  #keep(count: number): void {
    // Dropped packets keep their slots in the queue, so that later packets do not arrive early.
    this.#packets = this.#packets.map((packet, index) =>
      index < count ? packet : { bytes: 0, deliver: () => undefined },
    );
    this.#queuedBytes = this.#packets.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  #schedule(transferMs = 0): void {
    const { clock, links } = this.#dependencies;
    const dueMs =
      Math.max(clock.nowMs + links.latencyMs(this.from, this.#to), this.#lastDueMs) + transferMs;
    this.#lastDueMs = dueMs;
    clock.schedule("io", dueMs - clock.nowMs, () => this.#onDue());
  }

  #onDue(): void {
    if (this.isSevered) return;
    if (this.#dependencies.links.isBlocked(this.from, this.#to)) {
      this.#heldCount += 1;
      return;
    }
    const packet = must(this.#packets.shift(), "every delivery event must have a packet");
    this.#queuedBytes -= packet.bytes;
    packet.deliver();
    if (packet.bytes > 0 && this.#queuedBytes === 0) this.onDrain();
  }
}
