import { assert } from "../../base/assert.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { LogReadOptions, LogReadResult } from "../../storage/log/log.ts";
import { hasSpareReplica, type IsrSizes } from "./high-watermark.ts";
import type { PartitionLog } from "./partition-log.ts";
import type { ReadableFollower } from "./readable-partition.ts";
import type { ReplicaPosition } from "../stream/replication-messages.ts";
import type {
  Follower,
  FollowerSession,
  LedPartitionWatcher,
} from "../stream/replication-ports.ts";

/** The leader partition, as seen by its followers' replication sessions. */
export interface SessionHost {
  readonly log: Pick<PartitionLog, "read">;
  readonly leaderEpoch: number;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  readonly isrSizes: IsrSizes;
}

/** Receives the events of one follower's session. */
export interface SessionListener {
  readonly onProgress: (receivedOffset: number, safeOffset: number) => void;
  readonly onEnd: () => void;
}

/** The replication sessions of one leader partition, at most one per follower broker. */
export class FollowerSessions {
  readonly #host: SessionHost;
  readonly #sessions = new Map<number, Session>();

  constructor(host: SessionHost) {
    this.#host = host;
  }

  /** Starts a session, ending the broker's previous session if it has one. */
  begin(
    follower: Follower,
    position: ReplicaPosition,
    watcher: LedPartitionWatcher,
    listener: SessionListener,
  ): FollowerSession {
    const older = this.#sessions.get(follower.brokerId);
    if (older !== undefined) this.#end(older, "NOT_LEADER_OR_FOLLOWER");
    const session = new Session(this.#host, follower, position, watcher, {
      onProgress: listener.onProgress,
      onEnd: () => {
        this.#forget(session);
        listener.onEnd();
      },
    });
    this.#sessions.set(follower.brokerId, session);
    return session;
  }

  /** Returns the followers whose logs could serve a fetch at `offset`. */
  followersWith(offset: number): ReadableFollower[] {
    return [...this.#sessions.values()]
      .filter((each) => each.followerStartOffset <= offset && each.receivedOffset >= offset)
      .map(({ follower, receivedOffset }) => ({ brokerId: follower.brokerId, receivedOffset }));
  }

  /** Returns the log start offset of each broker, or -1 for a broker without a session. */
  logStartOffsetsOf(brokerIds: readonly number[]): number[] {
    return brokerIds.map((id) => this.#sessions.get(id)?.followerStartOffset ?? -1);
  }

  /** Notifies every session that there may be new data to send. */
  notifyAll(): void {
    for (const session of this.#sessions.values()) session.watcher.onUpdate();
  }

  endAll(error: ErrorName): void {
    for (const session of [...this.#sessions.values()]) this.#end(session, error);
  }

  #end(session: Session, error: ErrorName): void {
    session.end();
    session.watcher.onEnd(error);
  }

  #forget(session: Session): void {
    const { brokerId } = session.follower;
    if (this.#sessions.get(brokerId) === session) this.#sessions.delete(brokerId);
  }
}

class Session implements FollowerSession {
  readonly leaderEpoch: number;
  readonly follower: Follower;
  readonly watcher: LedPartitionWatcher;
  receivedOffset = -1;
  followerStartOffset: number;
  readonly #host: SessionHost;
  readonly #listener: SessionListener;
  #isEnded = false;

  constructor(
    host: SessionHost,
    follower: Follower,
    { logStartOffset }: ReplicaPosition,
    watcher: LedPartitionWatcher,
    listener: SessionListener,
  ) {
    this.#host = host;
    this.follower = follower;
    this.followerStartOffset = logStartOffset;
    this.watcher = watcher;
    this.leaderEpoch = host.leaderEpoch;
    this.#listener = listener;
  }

  get highWatermark(): number {
    return this.#host.highWatermark;
  }

  get logStartOffset(): number {
    return this.#host.logStartOffset;
  }

  get logEndOffset(): number {
    return this.#host.logEndOffset;
  }

  get hasSpareReplica(): boolean {
    return hasSpareReplica(this.#host.isrSizes);
  }

  read(options: Omit<LogReadOptions, "endOffset">): Promise<LogReadResult> {
    return this.#host.log.read({ endOffset: this.logEndOffset, ...options });
  }

  reportProgress(
    receivedOffset: number,
    safeOffset: number,
    logStartOffset = this.followerStartOffset,
  ): void {
    if (this.#isEnded) return;
    assert(
      receivedOffset <= this.#host.logEndOffset,
      "a follower's received offset is not beyond the leader's log end",
    );
    this.receivedOffset = receivedOffset;
    this.followerStartOffset = logStartOffset;
    this.#listener.onProgress(receivedOffset, safeOffset);
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#listener.onEnd();
  }
}
