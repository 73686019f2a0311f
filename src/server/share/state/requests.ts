import type { SharePartitionKey, ShareState } from "../contract.ts";

/** The methods of SharePersister. Brokers exchange an index into this list, so only append to it. */
export const STATE_OPERATIONS = ["initialize", "read", "write", "readSummary", "delete"] as const;

/** A request to the share coordinator. The fields of `state` that its kind does not use are ignored. */
export interface StateRequest {
  readonly kind: (typeof STATE_OPERATIONS)[number];
  readonly key: SharePartitionKey;
  readonly state: ShareState;
}

/**
 * Runs a request once, on one broker's share coordinator. A read resolves with the stored state, and
 * any other request with NO_STATE. Rejects with KafkaError.
 */
export type ServeStateRequest = (request: StateRequest) => Promise<ShareState>;

/** The state that Kafka reports for an uninitialized share partition. */
export const NO_STATE: ShareState = {
  stateEpoch: 0,
  leaderEpoch: 0,
  startOffset: -1,
  deliveryCompleteCount: -1,
  batches: [],
};
