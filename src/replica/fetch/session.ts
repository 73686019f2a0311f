import { must } from "../../base/assert.ts";
import { clampInt64 } from "../../base/int64.ts";
import type { FetchRequest, FetchResponse } from "../../protocol/messages/01-fetch.ts";
import type { PartitionResponses, FetchTarget, PartitionResponse } from "./delayed-fetch.ts";
import { SessionPartitions } from "./session-partitions.ts";

// Incremental fetch sessions (KIP-227). The broker remembers which partitions a client fetches, so
// requests and responses list only the partitions that changed.

/**
 * Session epoch of a full fetch request that closes any existing session and opens none.
 * INITIAL_EPOCH marks a full request that opens a new session.
 */
export const FINAL_EPOCH = -1;
export const INITIAL_EPOCH = 0;

const LAST_EPOCH = 2 ** 31 - 1;

type ResponseTopics = FetchResponse["responses"];

/** Returns the session epoch that follows `epoch`, wrapping around to 1. */
export function nextEpoch(epoch: number): number {
  return epoch === LAST_EPOCH ? 1 : epoch + 1;
}

/** Flattens a request's topics into one target per partition, in request order. */
export function targetsOf({ topics }: FetchRequest): readonly FetchTarget[] {
  const targets: FetchTarget[] = [];
  for (const { topic, topicId, partitions } of topics) {
    for (const each of partitions) {
      targets.push({
        topic,
        topicId,
        partition: each.partition,
        // In Fetch, unlike in ListOffsets, Kafka treats every negative epoch as "unknown".
        currentLeaderEpoch: Math.max(each.currentLeaderEpoch, -1),
        fetchOffset: clampInt64(each.fetchOffset),
        lastFetchedEpoch: each.lastFetchedEpoch,
        partitionMaxBytes: each.partitionMaxBytes,
      });
    }
  }
  return targets;
}

/** One client's incremental fetch session (KIP-227). */
export class FetchSession {
  readonly id: number;
  /** Whether the session's requests identify topics by id rather than by name. */
  readonly isById: boolean;
  /** The name of the principal that opened the session. */
  readonly owner: string;
  readonly createdMs: number;
  lastUsedMs: number;
  /** The session epoch expected in the next request. */
  epoch = nextEpoch(INITIAL_EPOCH);
  readonly partitions: SessionPartitions;

  constructor(
    id: number,
    options: { readonly isById: boolean; readonly owner: string; readonly nowMs: number },
    partitions: SessionPartitions,
  ) {
    this.id = id;
    this.owner = options.owner;
    this.isById = options.isById;
    this.createdMs = options.nowMs;
    this.lastUsedMs = options.nowMs;
    this.partitions = partitions;
  }

  get partitionCount(): number {
    return this.partitions.size;
  }

  /**
   * Applies an incremental request: adds or updates the partitions it lists and removes its
   * forgotten topics.
   */
  update(request: FetchRequest): void {
    this.partitions.supersedeFetch();
    update(this.partitions, request);
  }

  /** Returns the targets that the session would have after `update`. */
  targetsAfter(request: FetchRequest): readonly FetchTarget[] {
    const partitions = new SessionPartitions(this.partitions.targets());
    update(partitions, request);
    return partitions.targets();
  }

  /**
   * Builds an incremental response from the partitions that have changed since the last one.
   * Partitions that returned records move to the end of the session, so that the others are served
   * first next time.
   */
  incrementalResponse(
    targets: readonly FetchTarget[],
    responses: PartitionResponses,
  ): ResponseTopics {
    return byTopic(targets, responses, (target, response) => {
      if (!this.partitions.recordResponse(target, response)) return false;
      if (response.records.length > 0) this.partitions.moveToEnd(target);
      return true;
    });
  }
}

/** Records the offsets that a session's first, full response reports to the client. */
export function recordResponses(
  partitions: SessionPartitions,
  targets: readonly FetchTarget[],
  responses: PartitionResponses,
): void {
  for (const [index, target] of targets.entries()) {
    partitions.recordResponse(target, must(responses[index], "every target has a response"));
  }
}

/**
 * Groups partition responses by topic, as the Fetch response requires. Only adjacent partitions of
 * a topic are merged.
 */
export function byTopic(
  targets: readonly FetchTarget[],
  responses: PartitionResponses,
  isWanted: (target: FetchTarget, response: PartitionResponse) => boolean = () => true,
): ResponseTopics {
  const topics: {
    topic: string;
    topicId: FetchTarget["topicId"];
    partitions: PartitionResponse[];
  }[] = [];
  for (const [index, target] of targets.entries()) {
    const response = must(responses[index], "every target has a response");
    if (!isWanted(target, response)) continue;
    const { topic, topicId } = target;
    const last = topics.at(-1);
    if (last?.topic === topic && last.topicId === topicId) last.partitions.push(response);
    else topics.push({ topic, topicId, partitions: [response] });
  }
  return topics as unknown as ResponseTopics;
}

function update(partitions: SessionPartitions, request: FetchRequest): void {
  for (const target of targetsOf(request)) partitions.put(target);
  for (const { topic, topicId, partitions: forgotten } of request.forgottenTopicsData) {
    for (const partition of forgotten) partitions.delete({ topic, topicId, partition });
  }
}
