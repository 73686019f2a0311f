import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { BrokerEndPoint } from "../../metadata/image-queries.ts";

/** Who leads the partition, and where clients of the listener reach it; null: nobody does. */
export type LeaderLookup = (
  partition: { readonly topic: string; readonly partitionIndex: number },
  listenerName: string,
) => { readonly leaderEpoch: number; readonly endPoint: BrokerEndPoint } | null;

const NOT_LEADER = errorCode("NOT_LEADER_OR_FOLLOWER");

/** Tells a client that came to the wrong node who leads instead, so that it need not ask (KIP-951). */
export class LeaderHints {
  readonly #leaderOf: LeaderLookup;
  readonly #nodeId: number;
  readonly #listenerName: string;
  readonly #endPoints = new Map<number, BrokerEndPoint>();

  constructor(
    leaderOf: LeaderLookup,
    asked: { readonly nodeId: number; readonly listenerName: string },
  ) {
    this.#leaderOf = leaderOf;
    this.#nodeId = asked.nodeId;
    this.#listenerName = asked.listenerName;
  }

  /** Notes the leader in the answer, if there is one. */
  fillIn(
    answer: {
      readonly errorCode: number;
      currentLeader?: { leaderId: number; leaderEpoch: number } | undefined;
    },
    partition: { readonly topic: string; readonly partitionIndex: number },
  ): void {
    const leader = this.#leaderOf(partition, this.#listenerName);
    if (leader === null) return;
    const { leaderEpoch, endPoint } = leader;
    // It leads here soon, or did until now. Clients come back to whom they are sent without a pause.
    if (answer.errorCode === NOT_LEADER && endPoint.nodeId === this.#nodeId) return;
    answer.currentLeader = { leaderId: endPoint.nodeId, leaderEpoch };
    this.#endPoints.set(endPoint.nodeId, endPoint);
  }

  /** Where clients reach those that were named. */
  get nodeEndpoints(): BrokerEndPoint[] {
    return [...this.#endPoints.values()];
  }
}
