import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { BrokerEndPoint } from "../../metadata/image-queries.ts";

/**
 * Looks up a partition's leader epoch and the leader's endpoint on a listener. Returns null if
 * there is no reachable leader.
 */
export type LeaderLookup = (
  partition: { readonly topic: string; readonly partitionIndex: number },
  listenerName: string,
) => { readonly leaderEpoch: number; readonly endPoint: BrokerEndPoint } | null;

const NOT_LEADER = errorCode("NOT_LEADER_OR_FOLLOWER");

/** Errors that the client resolves by going to the partition's current leader. */
export const LEADERSHIP_ERRORS: ReadonlySet<number> = new Set([
  errorCode("NOT_LEADER_OR_FOLLOWER"),
  errorCode("FENCED_LEADER_EPOCH"),
]);

/**
 * Adds the current leader to the errors in one Produce, Fetch or share response, which saves the client a
 * Metadata request (KIP-951).
 */
export class LeaderHints {
  readonly #leaderOf: LeaderLookup;
  readonly #nodeId: number;
  readonly #listenerName: string;
  readonly #endPoints = new Map<number, BrokerEndPoint>();

  constructor(
    leaderOf: LeaderLookup,
    origin: { readonly nodeId: number; readonly listenerName: string },
  ) {
    this.#leaderOf = leaderOf;
    this.#nodeId = origin.nodeId;
    this.#listenerName = origin.listenerName;
  }

  /** Sets `currentLeader` on a partition response, if the leader is known. */
  fillIn(
    response: {
      readonly errorCode: number;
      currentLeader?: { leaderId: number; leaderEpoch: number } | undefined;
    },
    partition: { readonly topic: string; readonly partitionIndex: number },
  ): void {
    const leader = this.#leaderOf(partition, this.#listenerName);
    if (leader === null) return;
    const { leaderEpoch, endPoint } = leader;
    // This broker is about to become the leader or has just resigned. Clients follow hints without
    // backoff, so naming ourselves would cause a busy retry loop.
    if (response.errorCode === NOT_LEADER && endPoint.nodeId === this.#nodeId) return;
    response.currentLeader = { leaderId: endPoint.nodeId, leaderEpoch };
    this.#endPoints.set(endPoint.nodeId, endPoint);
  }

  /** The endpoints of the leaders named so far, for the response's `nodeEndpoints` field. */
  get nodeEndpoints(): BrokerEndPoint[] {
    return [...this.#endPoints.values()];
  }
}
