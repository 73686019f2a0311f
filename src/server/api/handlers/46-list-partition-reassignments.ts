import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { LIST_PARTITION_REASSIGNMENTS } from "../../controller/partition-commands.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// ListPartitionReassignments, version 0 (KIP-455): asks the active controller for the reassignments
// in progress.

export function listPartitionReassignmentsHandler({
  metadata,
}: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): TypedApiHandler<
  typeof APIS.listPartitionReassignments.request,
  typeof APIS.listPartitionReassignments.response
> {
  return handlerFor(APIS.listPartitionReassignments, ON_CONTROLLER, (request, context) =>
    metadata.execute(LIST_PARTITION_REASSIGNMENTS, request, request.timeoutMs, context),
  );
}
