import type { Timer } from "../../base/clock.ts";
import type { RpcAddress } from "../../base/rpc.ts";
import type { Hello } from "../../rpc/hello.ts";
import type { PeerLinkDependencies } from "../../rpc/peer-link.ts";
import { ReplicationReceiver } from "./replication-receiver.ts";
import type { FollowerLog } from "./replication-ports.ts";
import type { Throttle } from "./throttle.ts";

export interface ReplicationReceiversOptions {
  /** Returns this broker's handshake message. Called for each connection attempt. */
  readonly hello: () => Hello;
  /** Returns a broker's inter-broker address, or null if it is unknown. */
  readonly addressOf: (brokerId: number) => RpcAddress | null;
  /** The follower-side replication throttle. By default, this broker catches up at full speed. */
  readonly throttle?: Throttle;
}

interface FollowedEntry {
  readonly leaderId: number;
  readonly log: FollowerLog;
}

/** Time for which a stream without partitions stays open, because leadership often moves back. */
const IDLE_MS = 1_000;

/** The follower's side of replication. It owns one ReplicationReceiver per leader broker. */
export class ReplicationReceivers {
  readonly #dependencies: PeerLinkDependencies;
  readonly #options: ReplicationReceiversOptions;
  readonly #receivers = new Map<number, ReplicationReceiver>();
  /** The leader and log of each followed partition, keyed by topic id and partition index. */
  readonly #followed = new Map<string, FollowedEntry>();
  readonly #reconciling = new Map<FollowerLog, Promise<unknown>>();
  readonly #idleTimers = new Map<number, Timer>();
  #isClosed = false;

  constructor(dependencies: PeerLinkDependencies, options: ReplicationReceiversOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /**
   * Starts replicating the log from the given leader at its current position, and stops replicating
   * it from any other.
   */
  follow(leaderId: number, log: FollowerLog): void {
    if (this.#isClosed) return;
    const key = keyOf(log);
    const before = this.#followed.get(key);
    if (before !== undefined && (before.leaderId !== leaderId || before.log !== log)) {
      this.unfollow(before.log);
    }
    this.#followed.set(key, { leaderId, log });
    this.#idleTimers.get(leaderId)?.cancel();
    this.#idleTimers.delete(leaderId);
    this.#receiverFor(leaderId).follow(log);
  }

  /** Stops replicating the log. Idempotent. */
  unfollow(log: FollowerLog): void {
    const key = keyOf(log);
    const entry = this.#followed.get(key);
    if (entry?.log !== log) return;
    this.#followed.delete(key);
    const { leaderId } = entry;
    const receiver = this.#receivers.get(leaderId);
    receiver?.unfollow(log);
    if (receiver?.isIdle !== true) return;
    // Cancel any earlier idle timer. If it were left untracked, it could close the stream after it
    // is back in use.
    this.#idleTimers.get(leaderId)?.cancel();
    const timer = this.#dependencies.clock.after(IDLE_MS, () => {
      receiver.close();
      this.#receivers.delete(leaderId);
      this.#idleTimers.delete(leaderId);
    });
    this.#idleTimers.set(leaderId, timer);
  }

  /** Reconnects the streams whose leader's address has changed. */
  retry(): void {
    for (const receiver of this.#receivers.values()) receiver.retry();
  }

  /** Closes all streams. No log is called afterwards. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const timer of this.#idleTimers.values()) timer.cancel();
    for (const receiver of this.#receivers.values()) receiver.close();
    this.#idleTimers.clear();
    this.#receivers.clear();
    this.#followed.clear();
  }

  #receiverFor(leaderId: number): ReplicationReceiver {
    const known = this.#receivers.get(leaderId);
    if (known !== undefined) return known;
    const { hello, addressOf, throttle } = this.#options;
    const receiver = new ReplicationReceiver(this.#dependencies, {
      leaderId,
      hello,
      throttle,
      address: () => addressOf(leaderId),
      reconciling: this.#reconciling,
    });
    this.#receivers.set(leaderId, receiver);
    return receiver;
  }
}

function keyOf({ topicId, partitionIndex }: FollowerLog): string {
  return `${topicId}:${partitionIndex}`;
}
