import type { Uuid } from "../../../base/ids.ts";
import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";

/** The epochs with which a request opens and closes its session. */
export const INITIAL_EPOCH = 0;
export const FINAL_EPOCH = -1;

const MAX_EPOCH = 2 ** 31 - 1;

/** Max partitions in all sessions of a broker. A session also keeps partitions that do not exist yet. */
export const MAX_SESSION_PARTITIONS = 1_000_000;

export interface PartitionId {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
}

export interface SessionPartition extends PartitionId {
  /** Whether the next response lists it even without records: it is new, or has had an error. */
  mustReport: boolean;
}

/** One member's state on one broker: the partitions that it fetches, and the order of its requests. */
export interface ShareSession {
  readonly groupId: string;
  readonly memberId: string;
  /** The connection that has opened the session, and whose end closes it. */
  readonly connectionId: string;
  /** The epoch of the next request, or FINAL_EPOCH once the session is closed or replaced. */
  epoch: number;
  /** By `partitionKeyOf`. */
  readonly partitions: Map<string, SessionPartition>;
}

export interface SessionRequest extends Omit<ShareSession, "partitions"> {
  readonly added: readonly PartitionId[];
  readonly forgotten: readonly PartitionId[];
}

export function partitionKeyOf({ topicId, partitionIndex }: PartitionId): string {
  return `${topicId}:${partitionIndex}`;
}

/** The share sessions of a broker (Kafka's ShareSessionCache). A session has no timeout. */
export class ShareSessions {
  readonly #maxSessions: number;
  /** By group id, and then by member id. */
  readonly #groups = new Map<string, Map<string, ShareSession>>();
  #count = 0;
  #partitionCount = 0;

  constructor(maxSessions: number) {
    this.#maxSessions = maxSessions;
  }

  get count(): number {
    return this.#count;
  }

  get partitionCount(): number {
    return this.#partitionCount;
  }

  hasGroup(groupId: string): boolean {
    return this.#groups.has(groupId);
  }

  ofConnection(connectionId: string): ShareSession[] {
    const all = this.#groups.values().flatMap((members) => members.values());
    return all.filter((session) => session.connectionId === connectionId).toArray();
  }

  /**
   * Opens or continues the session of a request, or returns the error for the client. The caller
   * removes the session after a request with FINAL_EPOCH.
   */
  begin(request: SessionRequest): ShareSession | ErrorName {
    const { groupId, memberId, epoch, added } = request;
    const current = this.#groups.get(groupId)?.get(memberId);
    const isFull = this.#partitionCount + added.length > MAX_SESSION_PARTITIONS;
    if (epoch === INITIAL_EPOCH) {
      if (current !== undefined) this.remove(current);
      if (isFull || this.#count >= this.#maxSessions) return "SHARE_SESSION_LIMIT_REACHED";
      return this.#update(this.#open(request), added, []);
    }
    if (current === undefined) return "SHARE_SESSION_NOT_FOUND";
    if (epoch === FINAL_EPOCH) return current;
    if (epoch !== current.epoch) return "INVALID_SHARE_SESSION_EPOCH";
    return isFull ? "SHARE_SESSION_LIMIT_REACHED" : this.#update(current, added, request.forgotten);
  }

  /** Returns false if the session was already removed. */
  remove(session: ShareSession): boolean {
    if (session.epoch === FINAL_EPOCH) return false;
    session.epoch = FINAL_EPOCH;
    const members = this.#groups.get(session.groupId);
    members?.delete(session.memberId);
    if (members?.size === 0) this.#groups.delete(session.groupId);
    this.#count -= 1;
    this.#partitionCount -= session.partitions.size;
    return true;
  }

  #open({ groupId, memberId, connectionId, epoch }: SessionRequest): ShareSession {
    const session: ShareSession = { groupId, memberId, connectionId, epoch, partitions: new Map() };
    this.#groups.getOrInsertComputed(groupId, () => new Map()).set(memberId, session);
    this.#count += 1;
    return session;
  }

  #update(
    session: ShareSession,
    added: readonly PartitionId[],
    forgotten: readonly PartitionId[],
  ): ShareSession {
    const { partitions } = session;
    this.#partitionCount -= partitions.size;
    for (const { topicId, partitionIndex } of added) {
      const partition = { topicId, partitionIndex, mustReport: true };
      partitions.getOrInsert(partitionKeyOf(partition), partition);
    }
    for (const each of forgotten) partitions.delete(partitionKeyOf(each));
    this.#partitionCount += partitions.size;
    session.epoch = session.epoch === MAX_EPOCH ? 1 : session.epoch + 1;
    return session;
  }
}
