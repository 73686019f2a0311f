// What Apache Kafka 4, and the network before it, can do to a valid request of a well-behaved client.
//
// These errors are left out:
// - Those that a record or a config causes every time, such as MESSAGE_TOO_LARGE, INVALID_RECORD,
//   OFFSET_METADATA_TOO_LARGE and INVALID_SESSION_TIMEOUT. A run without faults shows them.
// - Those that only a defect of the client causes, such as INVALID_REQUEST and TRANSACTION_ABORTABLE.
// - Those that state a fact about the broker's state, such as OFFSET_OUT_OF_RANGE, OUT_OF_ORDER_SEQUENCE_NUMBER,
//   UNKNOWN_PRODUCER_ID, INVALID_PRODUCER_ID_MAPPING, FENCED_MEMBER_EPOCH, FENCED_INSTANCE_ID and the errors of
//   fetch sessions. Injected, they would be false. The broker returns them when a fault has made them true.
import type { TriggerApi } from "../../faults/model/fault-target.ts";
import type { Situation } from "../../faults/model/types.ts";
import { CONNECTION_SETUP, FIND_COORDINATOR, METADATA } from "./discovery.ts";
import {
  CONSUMER_GROUP_HEARTBEAT,
  HEARTBEAT,
  JOIN_GROUP,
  LEAVE_GROUP,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  SHARE_GROUP_HEARTBEAT,
  SYNC_GROUP,
  TXN_OFFSET_COMMIT,
} from "./groups.ts";
import {
  FETCH,
  LIST_OFFSETS,
  OFFSET_FOR_LEADER_EPOCH,
  PRODUCE,
  SHARE_SESSION,
} from "./partitions.ts";
import { type Row, stepOf } from "./rows.ts";
import {
  ADD_OFFSETS_TO_TXN,
  ADD_PARTITIONS_TO_TXN,
  END_TXN,
  INIT_PRODUCER_ID,
} from "./transactions.ts";
import type { FaultStep } from "../../faults/model/plan.ts";
import type { Outcome, RequestTraits } from "./types.ts";

const LIKELIHOODS: readonly Outcome["likelihood"][] = ["routine", "occasional", "rare"];

const ANY_REQUEST: RequestTraits = {
  api: "Produce",
  apiVersion: 0,
  acks: null,
  isIdempotent: false,
  isTransactional: false,
  hasSeveralPartitions: false,
  timeoutMs: 0,
};

export const CATALOGUE: Readonly<Record<TriggerApi, readonly Row[]>> = {
  Produce: PRODUCE,
  Fetch: FETCH,
  ListOffsets: LIST_OFFSETS,
  OffsetForLeaderEpoch: OFFSET_FOR_LEADER_EPOCH,
  ShareFetch: SHARE_SESSION,
  ShareAcknowledge: SHARE_SESSION,
  ApiVersions: CONNECTION_SETUP,
  SaslHandshake: CONNECTION_SETUP,
  SaslAuthenticate: CONNECTION_SETUP,
  Metadata: METADATA,
  FindCoordinator: FIND_COORDINATOR,
  JoinGroup: JOIN_GROUP,
  SyncGroup: SYNC_GROUP,
  Heartbeat: HEARTBEAT,
  LeaveGroup: LEAVE_GROUP,
  ConsumerGroupHeartbeat: CONSUMER_GROUP_HEARTBEAT,
  ShareGroupHeartbeat: SHARE_GROUP_HEARTBEAT,
  OffsetCommit: OFFSET_COMMIT,
  OffsetFetch: OFFSET_FETCH,
  InitProducerId: INIT_PRODUCER_ID,
  AddPartitionsToTxn: ADD_PARTITIONS_TO_TXN,
  AddOffsetsToTxn: ADD_OFFSETS_TO_TXN,
  TxnOffsetCommit: TXN_OFFSET_COMMIT,
  EndTxn: END_TXN,
};

/** Returns the outcomes that such a request can have, and that such an application must survive. The likely ones come first. */
export function outcomesOf(request: RequestTraits, situation: Situation): readonly Outcome[] {
  return byLikelihood(CATALOGUE[request.api]).flatMap((row) => {
    const { requirements = [], isFatal = false, ...outcome } = row;
    if (!requirements.every(({ holds }) => holds(request, situation))) return [];
    return [{ ...outcome, isFatal, step: stepOf(row, request) }];
  });
}

/** Returns the step of each row with this outcome. Its times are those for an arbitrary request. */
export function stepsOfOutcome(name: string): FaultStep[] {
  return Object.values(CATALOGUE)
    .flat()
    .filter((row) => row.name === name)
    .map((row) => stepOf(row, ANY_REQUEST));
}

export function byLikelihood(rows: readonly Row[]): Row[] {
  return LIKELIHOODS.flatMap((each) => rows.filter(({ likelihood }) => likelihood === each));
}
