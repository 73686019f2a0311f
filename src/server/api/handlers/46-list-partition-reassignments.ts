import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { apiError } from "../../controller/core/controller.ts";
import {
  LIST_PARTITION_REASSIGNMENTS,
  reassignmentList,
} from "../../controller/partition-commands.ts";
import { listPartitionReassignments } from "../../controller/partition-reassignments.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// ListPartitionReassignments, version 0 (KIP-455): asks the active controller for the reassignments
// in progress. A broker that knows of no active controller uses its own metadata and ACLs instead,
// because `kafka-topics --describe` sends this request too, and Kafka's former controller still
// serves it after the quorum is lost.

export function listPartitionReassignmentsHandler({
  metadata,
}: {
  readonly metadata: Pick<MetadataManager, "execute" | "controllerId" | "image">;
}): TypedApiHandler<
  typeof APIS.listPartitionReassignments.request,
  typeof APIS.listPartitionReassignments.response
> {
  return handlerFor(APIS.listPartitionReassignments, ON_CONTROLLER, (request, context) => {
    if (metadata.controllerId !== null) {
      return metadata.execute(LIST_PARTITION_REASSIGNMENTS, request, request.timeoutMs, context);
    }
    return context.access.authorize("Describe", "Cluster")
      ? reassignmentList(listPartitionReassignments(metadata.image, request.topics))
      : reassignmentList([], apiError("CLUSTER_AUTHORIZATION_FAILED"));
  });
}
