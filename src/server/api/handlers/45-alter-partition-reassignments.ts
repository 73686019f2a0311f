import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { ALTER_PARTITION_REASSIGNMENTS } from "../../controller/partition-commands.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// AlterPartitionReassignments, versions 0-1 (KIP-455): starts a reassignment, or cancels one if the
// replica list is null. v1 lets the client forbid a change of replication factor (KIP-860).

export function alterPartitionReassignmentsHandler({
  metadata,
}: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): TypedApiHandler<
  typeof APIS.alterPartitionReassignments.request,
  typeof APIS.alterPartitionReassignments.response
> {
  return handlerFor(APIS.alterPartitionReassignments, ON_CONTROLLER, (request, context) =>
    metadata.execute(ALTER_PARTITION_REASSIGNMENTS, request, request.timeoutMs, context),
  );
}
