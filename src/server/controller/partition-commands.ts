import { APIS, CONTROLLER_APIS } from "../../protocol/apis.ts";
import { errorCode } from "../../protocol/errors/kafka-error.ts";
import { alterPartition } from "./alter-partition.ts";
import { assignReplicasToDirs } from "./assign-replicas.ts";
import { command, type ControllerCommand, withErrorResponse } from "./commands.ts";
import { type ApiError, errorFields } from "./core/controller.ts";
import {
  alterPartitionReassignments,
  listPartitionReassignments,
  type ReassignmentResults,
  reassignmentErrors,
} from "./partition-reassignments.ts";

/**
 * The AlterPartition command, version 3 and later, in which each ISR member carries its broker
 * epoch (KIP-903).
 */
export const ALTER_PARTITION = command(CONTROLLER_APIS.alterPartition, {
  decide: (request, { defaults: { topicConfigs } }) =>
    withErrorResponse(
      (image) => {
        const { records, response } = alterPartition(image, request, topicConfigs);
        return { records, response: { throttleTimeMs: 0, errorCode: 0, topics: response } };
      },
      ({ name }) => ({ throttleTimeMs: 0, errorCode: errorCode(name), topics: [] }),
    ),
  errorResponse: (_request, _response, { name }) => ({
    throttleTimeMs: 0,
    errorCode: errorCode(name),
    topics: [],
  }),
});

export const ASSIGN_REPLICAS_TO_DIRS = command(CONTROLLER_APIS.assignReplicasToDirs, {
  decide: (request, { defaults: { topicConfigs } }) =>
    withErrorResponse(
      (image) => {
        const { records, response } = assignReplicasToDirs(image, request, topicConfigs);
        return { records, response: { throttleTimeMs: 0, errorCode: 0, directories: response } };
      },
      ({ name }) => ({ throttleTimeMs: 0, errorCode: errorCode(name), directories: [] }),
    ),
  errorResponse: (_request, _response, { name }) => ({
    throttleTimeMs: 0,
    errorCode: errorCode(name),
    directories: [],
  }),
});

export const ALTER_PARTITION_REASSIGNMENTS = command(APIS.alterPartitionReassignments, {
  requires: "Alter",
  decide:
    (request, { defaults: { topicConfigs } }) =>
    (image) => {
      const decided = alterPartitionReassignments(image, request, topicConfigs);
      const { allowReplicationFactorChange } = request;
      return { ...decided, response: reassigned(decided.response, allowReplicationFactorChange) };
    },
  // Partitions that the command had already rejected keep their original error.
  errorResponse: ({ topics, allowReplicationFactorChange }, response, error) => {
    const results = response?.responses ?? [];
    const all = reassignmentErrors(topics, error).map(({ name, partitions }, t) => ({
      name,
      partitions: partitions.map((failed, p) => {
        const own = results[t]?.partitions[p];
        return own === undefined || own.errorCode === 0 ? failed : own;
      }),
    }));
    const topLevelError = error.name === "CLUSTER_AUTHORIZATION_FAILED" ? error : null;
    return { ...reassigned(all, allowReplicationFactorChange), ...errorFields(topLevelError) };
  },
});

function reassigned(responses: ReassignmentResults, allowReplicationFactorChange: boolean) {
  const none = { throttleTimeMs: 0, errorCode: 0, errorMessage: null };
  return { ...none, allowReplicationFactorChange, responses };
}

/**
 * The ListPartitionReassignments command. It is read-only, but runs on the active controller so
 * that it includes reassignments that have just started.
 */
export const LIST_PARTITION_REASSIGNMENTS = command(APIS.listPartitionReassignments, {
  requires: "Describe",
  decide:
    ({ topics }) =>
    (image) => ({
      records: [],
      response: reassignmentList(listPartitionReassignments(image, topics)),
      respondsImmediately: true,
    }),
  errorResponse: (_request, _response, error) => reassignmentList([], error),
});

/** Builds a ListPartitionReassignments response. */
export function reassignmentList(
  topics: ReturnType<typeof listPartitionReassignments>,
  error?: ApiError,
) {
  return { throttleTimeMs: 0, ...errorFields(error), topics };
}

/** Controller commands for ISR changes, log directory assignments and partition reassignments. */
export const PARTITION_COMMANDS: readonly ControllerCommand[] = [
  ALTER_PARTITION,
  ASSIGN_REPLICAS_TO_DIRS,
  ALTER_PARTITION_REASSIGNMENTS,
  LIST_PARTITION_REASSIGNMENTS,
];
