import { addressText } from "../../base/address.ts";
import { mayLookLikeReset, type RpcAddress, type RpcEnd } from "../../base/rpc.ts";
import type { Timer } from "../../base/clock.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { Hello } from "../../rpc/hello.ts";
import { PeerLink, type PeerLinkDependencies } from "../../rpc/peer-link.ts";
import { ProtobufError } from "../../rpc/protobuf.ts";
import type { LeaderAndEpoch } from "../../raft/raft-client.ts";
import type { ControllerResponse, ControllerRequest } from "../controller/apis.ts";
import type { ControllerChannel } from "../lifecycle/controller-client.ts";
import {
  CONTROL_SERVICE,
  type ControlResponse,
  decodeControlResponse,
  encodeControlRequest,
} from "./control-codec.ts";

export interface ControlClientDependencies extends PeerLinkDependencies {
  readonly timers: TimerQueue;
}

export interface ControlClientOptions {
  /**
   * Returns this node's current handshake, which opens each stream and supplies the broker epoch
   * for each request.
   */
  readonly hello: () => Hello;
  /** Returns the quorum leader as the local Raft node knows it. */
  readonly leader: () => LeaderAndEpoch;
  /** Returns a controller's address, or null if it is unknown. */
  readonly addressOf: (nodeId: number) => RpcAddress | null;
  /** Called when a stream has broken or failed to open, so that the controller may have seen a reset. */
  readonly onBroken?: () => void;
  /** Called when a stream to the controller with this id has failed to open. */
  readonly onConnectFailed?: (nodeId: number) => void;
}

/** A request that has been sent and is waiting for its response. */
interface Pending {
  readonly resolve: (response: ControllerResponse) => void;
  readonly reject: (error: KafkaError) => void;
  readonly timer: Timer;
}

/** Max pending requests; far more than a broker needs in normal operation. */
const MAX_PENDING = 1_000;

/**
 * Sends this node's requests to the active controller over one gRPC stream.
 *
 * The stream stays open while idle, because the controller detects a crashed broker immediately
 * when its stream ends (rule `fast-failure-detection`).
 */
export class ControlClient implements ControllerChannel {
  readonly #dependencies: ControlClientDependencies;
  readonly #options: ControlClientOptions;
  readonly #pending = new Map<number, Pending>();
  #nextCorrelationId = 1;
  /**
   * The leader named in the last NOT_CONTROLLER response. It is used while its epoch is newer than
   * the one the local Raft node knows.
   */
  #hint: LeaderAndEpoch = { leaderId: null, leaderEpoch: -1 };
  #link: { readonly leaderId: number; readonly link: PeerLink } | null = null;
  #isClosed = false;

  constructor(dependencies: ControlClientDependencies, options: ControlClientOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /**
   * Connects to the current active controller, unless already connected to it. Call it whenever the
   * leader may have changed.
   */
  follow(): void {
    if (this.#isClosed) return;
    const leaderId = this.#leaderId();
    if (leaderId === this.#options.hello().nodeId)
      this.#disconnect("This node has become the active controller");
    else this.#connectTo(leaderId);
  }

  #connectTo(leaderId: number | null): void {
    const address = leaderId === null ? null : this.#options.addressOf(leaderId);
    if (leaderId === null || address === null) return;
    const current = this.#link;
    const isSameAddress =
      current !== null && addressText(current.link.address) === addressText(address);
    if (isSameAddress && current.leaderId === leaderId) return;
    this.#disconnect("The active controller has changed");
    this.#link = { leaderId, link: this.#open(leaderId, address) };
    this.#link.link.start();
  }

  request(request: ControllerRequest, timeoutMs: number): Promise<ControllerResponse> {
    this.follow();
    const { hello } = this.#options;
    const link = this.#link?.link;
    const problem = this.#unavailableReason();
    if (problem !== null || link === undefined) {
      return Promise.reject(
        new KafkaError("NOT_CONTROLLER", problem ?? "No active controller is known"),
      );
    }
    const correlationId = this.#nextCorrelationId;
    this.#nextCorrelationId += 1;
    return new Promise((resolve, reject) => {
      const timer = this.#dependencies.timers.after(timeoutMs, () => {
        this.#pending.delete(correlationId);
        reject(
          new KafkaError(
            "REQUEST_TIMED_OUT",
            `The controller did not respond within ${Math.round(timeoutMs)} ms`,
          ),
        );
      });
      this.#pending.set(correlationId, { resolve, reject, timer });
      const { brokerEpoch } = hello();
      link.send(encodeControlRequest({ ...request, correlationId, brokerEpoch }));
    });
  }

  /** Closes the stream and rejects pending requests with NETWORK_EXCEPTION. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#disconnect("The node is shutting down");
  }

  #disconnect(reason: string): void {
    this.#link?.link.close();
    this.#link = null;
    this.#failAll("NETWORK_EXCEPTION", reason);
  }

  #unavailableReason(): string | null {
    if (this.#isClosed) return "The node is shutting down";
    if (this.#leaderId() === null || this.#link === null) return "No active controller is known";
    if (!this.#link.link.isConnecting) return "Not connected to the active controller";
    return this.#pending.size < MAX_PENDING
      ? null
      : `Too many pending controller requests (${MAX_PENDING})`;
  }

  #leaderId(): number | null {
    const leader = this.#options.leader();
    return this.#hint.leaderEpoch > leader.leaderEpoch ? this.#hint.leaderId : leader.leaderId;
  }

  #open(nodeId: number, address: RpcAddress): PeerLink {
    let isOpen = false;
    const link = new PeerLink(
      this.#dependencies,
      { service: CONTROL_SERVICE, address, nodeId, hello: this.#options.hello },
      {
        onOpen: () => {
          isOpen = true;
        },
        onMessage: (_peer, bytes) => this.#onMessage(link, bytes),
        onEnd: (end) => {
          if (!isOpen) this.#options.onConnectFailed?.(nodeId);
          isOpen = false;
          this.#onEnd(end);
        },
      },
    );
    return link;
  }

  #onMessage(link: PeerLink, bytes: Buffer): void {
    let response: ControlResponse;
    try {
      response = decodeControlResponse(bytes);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      link.reject(`Malformed response from the controller: ${error.message}`);
      return;
    }
    const { correlationId, outcome } = response;
    const pending = this.#take(correlationId);
    if (outcome.kind === "success") {
      pending?.resolve(outcome.response);
      return;
    }
    if (outcome.error === "NOT_CONTROLLER") {
      this.#hint = outcome.leader;
      this.follow();
    }
    pending?.reject(new KafkaError(outcome.error, outcome.message));
  }

  #onEnd(end: RpcEnd): void {
    const { kind, message } = end;
    if (mayLookLikeReset(end)) this.#options.onBroken?.();
    // If the stream was never accepted, the requests cannot have been executed and are safe to
    // retry.
    const wasNotExecuted = kind === "refused" || kind === "rejected";
    this.#failAll(wasNotExecuted ? "NOT_CONTROLLER" : "NETWORK_EXCEPTION", message);
    // A new leader may be known by now.
    this.follow();
  }

  #failAll(name: "NOT_CONTROLLER" | "NETWORK_EXCEPTION", message: string): void {
    for (const correlationId of [...this.#pending.keys()]) {
      this.#take(correlationId)?.reject(new KafkaError(name, message));
    }
  }

  /** Removes and returns a pending request, or undefined if it has already timed out. */
  #take(correlationId: number): Pending | undefined {
    const pending = this.#pending.get(correlationId);
    pending?.timer.cancel();
    this.#pending.delete(correlationId);
    return pending;
  }
}
