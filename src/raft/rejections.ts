import { KafkaError, type ErrorName } from "../protocol/errors/kafka-error.ts";
import type { VoterChangeRejection } from "./core/voters.ts";
import { logFailedError } from "./delivery.ts";

/**
 * Max number of uncommitted appends, far above normal load. Beyond it, clients get a retriable
 * error.
 */
const MAX_UNCOMMITTED = 10_000;

/** Returns the error with which an append must be rejected right now, or null if it can proceed. */
export function appendRejection(state: {
  readonly failure: Error | null;
  readonly isLeading: boolean;
  readonly uncommittedCount: number;
}): KafkaError | null {
  if (state.failure !== null) return logFailedError(state.failure);
  if (!state.isLeading) return new KafkaError("NOT_CONTROLLER");
  if (state.uncommittedCount < MAX_UNCOMMITTED) return null;
  return new KafkaError(
    "THROTTLING_QUOTA_EXCEEDED",
    "Too many metadata changes are waiting to be committed",
  );
}

/**
 * The error for each rejected voter change, matching Kafka's responses to AddRaftVoter and
 * RemoveRaftVoter.
 */
const VOTER_CHANGE_ERRORS: { readonly [kind in VoterChangeRejection]: [ErrorName, string] } = {
  notLeader: ["NOT_CONTROLLER", "This node is not the leader of the metadata log"],
  epochNotCommitted: [
    "REQUEST_TIMED_OUT",
    "The leader has not committed a record in its epoch yet",
  ],
  changeNotCommitted: ["REQUEST_TIMED_OUT", "Another voter change is not committed yet"],
  notCaughtUp: ["REQUEST_TIMED_OUT", "The new voter is not caught up with the metadata log"],
  duplicateVoter: [
    "DUPLICATE_VOTER",
    "The node is already a voter, possibly with a different directory id",
  ],
  voterNotFound: ["VOTER_NOT_FOUND", "No voter has that node id and directory id"],
  lastVoter: ["INVALID_REQUEST", "The last voter cannot be removed"],
};

export function voterChangeError(rejection: VoterChangeRejection): KafkaError {
  const [name, message] = VOTER_CHANGE_ERRORS[rejection];
  return new KafkaError(name, message);
}
