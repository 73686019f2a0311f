import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { CREATE_PARTITIONS } from "../../controller/commands.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// CreatePartitions, versions 0-3 (KIP-195). Responds once this broker has applied the change, so
// that the client's next request finds the new partitions.
//
// - v2: flexible encoding
// - v3: quota errors (never returned here)

export function createPartitionsHandler(dependencies: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): TypedApiHandler<typeof APIS.createPartitions.request, typeof APIS.createPartitions.response> {
  const { metadata } = dependencies;
  return handlerFor(APIS.createPartitions, ON_CONTROLLER, (request, context) =>
    metadata.execute(CREATE_PARTITIONS, request, request.timeoutMs, context),
  );
}
