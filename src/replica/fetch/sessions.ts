import { type Random, randomBelow } from "../../base/random.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { FetchRequest, FetchResponse } from "../../protocol/messages/01-fetch.ts";
import { MAX_NAME_LENGTH } from "../../protocol/topic-names.ts";
import {
  type FetchPartitions,
  type FetchTarget,
  fixedPartitions,
  type PartitionResponses,
} from "./delayed-fetch.ts";
import { SessionPartitions } from "./session-partitions.ts";
import {
  byTopic,
  FetchSession,
  FINAL_EPOCH,
  INITIAL_EPOCH,
  nextEpoch,
  recordResponses,
  targetsOf,
} from "./session.ts";

/**
 * A session can be evicted once it has been idle for this long, or has been in use for this long
 * (as in Kafka).
 */
const EVICTION_MS = 120_000;

/**
 * Max partitions across all sessions, at about 300 bytes each. Beyond it, new clients fetch without
 * a session.
 */
const MAX_PARTITIONS = 200_000;

/** The session id that tells a client it has no session. */
const NO_SESSION_ID = 0;

const MAX_SESSION_ID = 2 ** 31 - 2;

/**
 * The session state of one Fetch request: the partitions to read, and how to build the response.
 * Modelled on Kafka's FetchContext.
 */
export interface FetchContext {
  /** The session that the request continues, or 0 for a full fetch. */
  readonly sessionId: number;
  readonly partitions: FetchPartitions;
  /** Updates the session and builds the response. `responses` must be in the order of `targets`. */
  finish(targets: readonly FetchTarget[], responses: PartitionResponses): FetchContextResponse;
}

/** The session-dependent fields of a Fetch response. */
export interface FetchContextResponse {
  readonly errorCode: ErrorName;
  readonly sessionId: number;
  readonly responses: FetchResponse["responses"];
}

/**
 * This broker's cache of fetch sessions (KIP-227), holding at most `maxSessions`.
 *
 * When the cache is full, a new session evicts one that has been idle for two minutes. Failing
 * that, it evicts the smallest session in use for more than two minutes, if that one is smaller
 * than the new one. This is Kafka's rule without the priority for followers, which do not use Fetch
 * here. A client that gets no session lists all its partitions in every request.
 */
export class FetchSessions {
  readonly #clock: { nowMs(): number };
  readonly #random: Random;
  readonly #maxSessions: () => number;
  readonly #maxPartitions: number;
  /** Sessions by id, least recently used first. */
  readonly #sessions = new Map<number, FetchSession>();
  #partitionCount = 0;
  #evictionCount = 0;

  constructor(
    dependencies: { readonly clock: { nowMs(): number }; readonly random: Random },
    options: {
      /** Returns the current value of max.incremental.fetch.session.cache.slots. */
      readonly maxSessions: () => number;
      /** Max partitions across all sessions. Defaults to MAX_PARTITIONS. */
      readonly maxPartitions?: number;
    },
  ) {
    this.#maxPartitions = options.maxPartitions ?? MAX_PARTITIONS;
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#maxSessions = options.maxSessions;
  }

  get sessionCount(): number {
    return this.#sessions.size;
  }

  get partitionCount(): number {
    return this.#partitionCount;
  }

  get evictionCount(): number {
    return this.#evictionCount;
  }

  /**
   * Resolves the request's session and returns its fetch context, or the session error to respond
   * with. `owner` is the name of the client's principal.
   */
  begin(request: FetchRequest, isById: boolean, owner: string): FetchContext | ErrorName {
    const { sessionId, sessionEpoch } = request;
    if (sessionEpoch !== FINAL_EPOCH && sessionEpoch !== INITIAL_EPOCH) {
      return this.#incremental(request, isById, owner);
    }
    // A full fetch request closes the session that it names.
    this.#remove(this.#find(sessionId, owner));
    return sessionEpoch === FINAL_EPOCH || hasOverlongName(request)
      ? sessionlessContext(request)
      : this.#newSessionContext(request, isById, owner);
  }

  /** Returns the partitions that `begin` would read for a request, without changing its session. */
  targetsOf(request: FetchRequest, owner: string): readonly FetchTarget[] {
    const { sessionId, sessionEpoch } = request;
    const isIncremental = sessionEpoch !== FINAL_EPOCH && sessionEpoch !== INITIAL_EPOCH;
    const session = isIncremental ? this.#find(sessionId, owner) : undefined;
    return session?.targetsAfter(request) ?? targetsOf(request);
  }

  /**
   * Makes a session's next response list all of its partitions, because the client did not receive
   * the last response as it was built.
   */
  resetReportedOffsets(sessionId: number): void {
    this.#sessions.get(sessionId)?.partitions.resetReportedOffsets();
  }

  /** Finds a session of `owner`. Another principal that guesses its id cannot list, change or close it. */
  #find(sessionId: number, owner: string): FetchSession | undefined {
    const session = this.#sessions.get(sessionId);
    return session?.owner === owner ? session : undefined;
  }

  /**
   * Returns the context for a request that opens a session. The session is created with the
   * response, so an abandoned request leaves none behind.
   */
  #newSessionContext(request: FetchRequest, isById: boolean, owner: string): FetchContext {
    const partitions = new SessionPartitions(targetsOf(request));
    return {
      sessionId: NO_SESSION_ID,
      partitions: fixedPartitions(partitions.targets()),
      finish: (targets, responses) => {
        recordResponses(partitions, targets, responses);
        const sessionId = this.#maybeCreate(partitions, isById, owner);
        return { errorCode: "NONE", sessionId, responses: byTopic(targets, responses) };
      },
    };
  }

  #incremental(request: FetchRequest, isById: boolean, owner: string): FetchContext | ErrorName {
    const session = this.#find(request.sessionId, owner);
    if (session === undefined) return "FETCH_SESSION_ID_NOT_FOUND";
    if (session.epoch !== request.sessionEpoch) return "INVALID_FETCH_SESSION_EPOCH";
    if (session.isById !== isById) return "FETCH_SESSION_TOPIC_ID_ERROR";
    const oldCount = session.partitionCount;
    session.update(request);
    this.#partitionCount += session.partitionCount - oldCount;
    if (session.partitionCount === 0) {
      this.#remove(session);
      return sessionlessContext(request);
    }
    this.#touch(session);
    const hasGrown = session.partitionCount > oldCount;
    if (hasOverlongName(request) || (hasGrown && !this.#evictIdleToFit(0))) {
      // The client falls back to a full request, which is served without a session.
      this.#remove(session);
      return "FETCH_SESSION_ID_NOT_FOUND";
    }
    session.epoch = nextEpoch(session.epoch);
    return incrementalContext(session);
  }

  #maybeCreate(partitions: SessionPartitions, isById: boolean, owner: string): number {
    if (!this.#evictIdleToFit(partitions.size)) return NO_SESSION_ID;
    if (this.#sessions.size >= this.#maxSessions() && !this.#maybeEvict(partitions.size)) {
      return NO_SESSION_ID;
    }
    const session = new FetchSession(
      this.#newId(),
      { isById, owner, nowMs: this.#clock.nowMs() },
      partitions,
    );
    this.#sessions.set(session.id, session);
    this.#partitionCount += session.partitionCount;
    return session.id;
  }

  /**
   * Evicts idle sessions as needed to fit `partitionCount` more partitions. Returns whether they
   * fit.
   */
  #evictIdleToFit(partitionCount: number): boolean {
    const isFull = (): boolean => this.#partitionCount + partitionCount > this.#maxPartitions;
    for (const session of this.#sessions.values()) {
      if (!isFull() || !this.#isIdle(session)) break;
      this.#evict(session);
    }
    return !isFull();
  }

  /**
   * Tries to evict one session in favor of a new one with `partitionCount` partitions. Returns
   * whether it did.
   */
  #maybeEvict(partitionCount: number): boolean {
    let victim: FetchSession | undefined;
    for (const session of this.#sessions.values()) {
      if (this.#isIdle(session)) {
        victim = session;
        break;
      }
      const isEstablished = session.lastUsedMs - session.createdMs > EVICTION_MS;
      const isSmaller = session.partitionCount < (victim?.partitionCount ?? partitionCount);
      if (isEstablished && isSmaller) victim = session;
    }
    if (victim === undefined) return false;
    this.#evict(victim);
    return true;
  }

  #isIdle({ lastUsedMs }: FetchSession): boolean {
    return this.#clock.nowMs() - lastUsedMs > EVICTION_MS;
  }

  #evict(session: FetchSession): void {
    this.#remove(session);
    this.#evictionCount += 1;
  }

  #touch(session: FetchSession): void {
    session.lastUsedMs = this.#clock.nowMs();
    this.#sessions.delete(session.id);
    this.#sessions.set(session.id, session);
  }

  #remove(session: FetchSession | undefined): void {
    if (session === undefined || !this.#sessions.delete(session.id)) return;
    this.#partitionCount -= session.partitionCount;
    session.partitions.close();
  }

  #newId(): number {
    for (;;) {
      const id = 1 + randomBelow(this.#random, MAX_SESSION_ID);
      if (!this.#sessions.has(id)) return id;
    }
  }
}

/** Whether a name is too long for a topic. MAX_PARTITIONS bounds memory only if no session has one. */
function hasOverlongName({ topics }: FetchRequest): boolean {
  return topics.some(({ topic }) => topic.length > MAX_NAME_LENGTH);
}

function sessionlessContext(request: FetchRequest): FetchContext {
  return {
    sessionId: NO_SESSION_ID,
    partitions: fixedPartitions(targetsOf(request)),
    finish: (targets, responses) => ({
      errorCode: "NONE",
      sessionId: NO_SESSION_ID,
      responses: byTopic(targets, responses),
    }),
  };
}

function incrementalContext(session: FetchSession): FetchContext {
  const { id, epoch, partitions } = session;
  // The epoch differs only if the client sent another request in this session while this one was
  // waiting, which the protocol does not allow. The partitions then belong to that request.
  const isCurrent = (): boolean => session.epoch === epoch;
  return {
    sessionId: id,
    partitions: {
      startPass: (fetch, rules) => (isCurrent() ? partitions.startPass(fetch, rules) : []),
      maybeIdle: (target, replica) => partitions.maybeIdle(target, replica),
      hasIdle: () => isCurrent() && partitions.hasIdle(),
      endFetch: () => {
        if (isCurrent()) partitions.endFetch();
      },
    },
    finish: (targets, responses) =>
      isCurrent()
        ? {
            errorCode: "NONE",
            sessionId: id,
            responses: session.incrementalResponse(targets, responses),
          }
        : { errorCode: "INVALID_FETCH_SESSION_EPOCH", sessionId: id, responses: [] },
  };
}
