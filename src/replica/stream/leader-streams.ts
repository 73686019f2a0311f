import type { Timer } from "../../base/clock.ts";
import type { RpcAddress } from "../../base/rpc.ts";
import type { Hello } from "../../rpc/hello.ts";
import type { PeerLinkDependencies } from "../../rpc/peer-link.ts";
import { LeaderStream } from "./leader-stream.ts";
import type { FollowedLog, LeaderStreams as Streams } from "./replication-ports.ts";
import type { Throttle } from "./throttle.ts";

export interface LeaderStreamsOptions {
  /** Returns this broker's handshake message. Called for each connection attempt. */
  readonly hello: () => Hello;
  /** Returns a broker's inter-broker address, or null if it is unknown. */
  readonly addressOf: (brokerId: number) => RpcAddress | null;
  /** The follower-side replication throttle. By default, this broker catches up at full speed. */
  readonly throttle?: Throttle;
}

interface FollowedEntry {
  readonly leaderId: number;
  readonly log: FollowedLog;
}

/** Time for which a stream without partitions stays open, because leadership often moves back. */
const IDLE_MS = 1_000;

/** Owns this broker's replication streams to the leaders it follows, one per leader broker. */
export class LeaderStreams implements Streams {
  readonly #dependencies: PeerLinkDependencies;
  readonly #options: LeaderStreamsOptions;
  readonly #streams = new Map<number, LeaderStream>();
  /** The leader and log of each followed partition, keyed by topic id and partition index. */
  readonly #followed = new Map<string, FollowedEntry>();
  readonly #reconciling = new Map<FollowedLog, Promise<unknown>>();
  readonly #idleTimers = new Map<number, Timer>();
  #isClosed = false;

  constructor(dependencies: PeerLinkDependencies, options: LeaderStreamsOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  follow(leaderId: number, log: FollowedLog): void {
    if (this.#isClosed) return;
    const key = keyOf(log);
    const before = this.#followed.get(key);
    if (before !== undefined && (before.leaderId !== leaderId || before.log !== log)) {
      this.unfollow(before.log);
    }
    this.#followed.set(key, { leaderId, log });
    this.#idleTimers.get(leaderId)?.cancel();
    this.#idleTimers.delete(leaderId);
    this.#streamTo(leaderId).follow(log);
  }

  unfollow(log: FollowedLog): void {
    const key = keyOf(log);
    const entry = this.#followed.get(key);
    if (entry?.log !== log) return;
    this.#followed.delete(key);
    const { leaderId } = entry;
    const stream = this.#streams.get(leaderId);
    stream?.unfollow(log);
    if (stream?.isIdle !== true) return;
    // Cancel any earlier idle timer. If it were left untracked, it could close the stream after it
    // is back in use.
    this.#idleTimers.get(leaderId)?.cancel();
    const timer = this.#dependencies.clock.after(IDLE_MS, () => {
      stream.close();
      this.#streams.delete(leaderId);
      this.#idleTimers.delete(leaderId);
    });
    this.#idleTimers.set(leaderId, timer);
  }

  /** Reconnects the streams whose leader's address has changed. */
  retry(): void {
    for (const stream of this.#streams.values()) stream.retry();
  }

  /** Closes all streams. No log is called afterwards. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const timer of this.#idleTimers.values()) timer.cancel();
    for (const stream of this.#streams.values()) stream.close();
    this.#idleTimers.clear();
    this.#streams.clear();
    this.#followed.clear();
  }

  #streamTo(leaderId: number): LeaderStream {
    const known = this.#streams.get(leaderId);
    if (known !== undefined) return known;
    const { hello, addressOf, throttle } = this.#options;
    const stream = new LeaderStream(this.#dependencies, {
      leaderId,
      hello,
      throttle,
      address: () => addressOf(leaderId),
      reconciling: this.#reconciling,
    });
    this.#streams.set(leaderId, stream);
    return stream;
  }
}

function keyOf({ topicId, partitionIndex }: FollowedLog): string {
  return `${topicId}:${partitionIndex}`;
}
