import type { ReplicaKey } from "../core/voters.ts";

/**
 * A message of the protocol that bootstraps a new quorum (rule `quorum-bootstrap`). Members of an
 * existing quorum respond to its requests too. Messages may be lost, delayed, duplicated or
 * reordered.
 */
export type FormationMessage = AskPromise | Promised | AskFormed | Formed;

/**
 * The founder's request to another configured voter to promise that it will join the founder's new
 * cluster.
 */
export interface AskPromise {
  readonly kind: "askPromise";
  readonly clusterId: string;
  /** The configured voter ids in ascending order. The recipient's configuration must match. */
  readonly voterIds: readonly number[];
}

/**
 * The response to AskPromise: the sender has no cluster, and has durably promised to join only that
 * of `founder`.
 */
export interface Promised {
  readonly kind: "promised";
  readonly clusterId: string;
  /** The replica that holds the promise. It may be a previous disk of the requesting node. */
  readonly founder: ReplicaKey;
}

/** A query from a node without a cluster, asking whether one has been formed. */
export interface AskFormed {
  readonly kind: "askFormed";
  readonly clusterId: string;
}

/** Announces that the cluster exists, with its voters as far as the sender knows. */
export interface Formed {
  readonly kind: "formed";
  readonly clusterId: string;
  readonly voters: readonly ReplicaKey[];
}
