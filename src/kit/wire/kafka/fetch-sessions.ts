import { ZERO_UUID } from "../../../base/ids.ts";
import { clampInt64 } from "../../../base/int64.ts";
import type { FetchPosition, FetchSessionLookup } from "../../../intercept/call.ts";
import type { FetchRequest, FetchResponse } from "../../../protocol/messages/01-fetch.ts";

/** Twice the default of `max.incremental.fetch.session.cache.slots`. */
export const MAX_SESSIONS = 2_000;
const NO_RECORDS = Buffer.alloc(0);

type Topic = FetchResponse["responses"][number];
type TopicKey = Pick<Topic, "topic" | "topicId">;

interface Session {
  positions: ReadonlyMap<string, FetchPosition>;
  /** The last response of each partition, without its records. */
  readonly reported: Map<string, Topic>;
  /** Whether the client has missed a part of the last response. */
  isReportLost: boolean;
}

/** A copy of one broker's fetch sessions (KIP-227), rebuilt from the requests that the broker has accepted. */
export class FetchSessionMirror implements FetchSessionLookup {
  /** By session id, least recently used first. */
  readonly #sessions = new Map<number, Session>();

  /** Whether the partitions of a request are known. If not, its client must start a new session. */
  knows(request: FetchRequest): boolean {
    return !isIncremental(request) || this.#sessions.has(request.sessionId);
  }

  targetsOf(request: FetchRequest): readonly FetchPosition[] {
    return [...this.#positionsAfter(request).values()];
  }

  resetReportedOffsets(sessionId: number): void {
    const session = this.#sessions.get(sessionId);
    if (session !== undefined) session.isReportLost = true;
  }

  /** Follows a request and its response. Returns the response for the client. */
  update(request: FetchRequest, response: FetchResponse): FetchResponse {
    if (response.errorCode !== 0) return response;
    const positions = this.#positionsAfter(request);
    const continued = isIncremental(request) ? this.#sessions.get(request.sessionId) : undefined;
    this.#sessions.delete(request.sessionId);
    if (response.sessionId === 0) return response;
    // The session was evicted while the request waited, so `positions` lacks partitions.
    if (isIncremental(request) && continued === undefined) return response;

    const session = continued ?? { positions, reported: new Map(), isReportLost: false };
    session.positions = positions;
    this.#sessions.set(response.sessionId, session);
    for (const sessionId of this.#sessions.keys()) {
      if (this.#sessions.size <= MAX_SESSIONS) break;
      this.#sessions.delete(sessionId);
    }
    return report(session, response);
  }

  #positionsAfter(request: FetchRequest): Map<string, FetchPosition> {
    const session = isIncremental(request) ? this.#sessions.get(request.sessionId) : undefined;
    const positions = new Map(session?.positions);
    for (const { topic, topicId, partitions } of request.topics) {
      for (const { partition, fetchOffset } of partitions) {
        const position = { topic, topicId, partition, fetchOffset: clampInt64(fetchOffset) };
        positions.set(keyOf(position, partition), position);
      }
    }
    for (const forgotten of session === undefined ? [] : request.forgottenTopicsData) {
      for (const partition of forgotten.partitions) positions.delete(keyOf(forgotten, partition));
    }
    return positions;
  }
}

/**
 * Remembers a response. The broker omits the partitions whose offsets it has already reported, so after a
 * fault has withheld that report, this function adds them.
 */
function report(session: Session, response: FetchResponse): FetchResponse {
  const { reported, positions, isReportLost } = session;
  for (const key of reported.keys()) if (!positions.has(key)) reported.delete(key);
  const omitted = new Map(isReportLost ? reported : []);
  session.isReportLost = false;
  for (const { topic, topicId, partitions } of response.responses) {
    for (const partition of partitions) {
      const key = keyOf({ topic, topicId }, partition.partitionIndex);
      const offsets = { ...partition, abortedTransactions: null, records: NO_RECORDS };
      omitted.delete(key);
      if (partition.errorCode === 0) reported.set(key, { topic, topicId, partitions: [offsets] });
      else reported.delete(key);
    }
  }
  if (omitted.size === 0) return response;
  const topics = new Map<string, Topic>();
  for (const each of [...response.responses, ...omitted.values()]) {
    const earlier = topics.get(keyOf(each, -1))?.partitions ?? [];
    topics.set(keyOf(each, -1), { ...each, partitions: [...earlier, ...each.partitions] });
  }
  return { ...response, responses: [...topics.values()] };
}

/** Epoch 0 opens a session, and epoch -1 fetches without one. */
function isIncremental({ sessionEpoch }: FetchRequest): boolean {
  return sessionEpoch !== 0 && sessionEpoch !== -1;
}

function keyOf({ topic, topicId }: TopicKey, partition: number): string {
  return `${partition} ${topicId === ZERO_UUID ? topic : topicId}`;
}
