import { APIS } from "../../../protocol/apis.ts";
import { CREATE_TOPICS } from "../../controller/commands.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// CreateTopics, versions 2-7. Responds once this broker has applied the change, so that the
// client's next request finds the partitions.
//
// - v4: -1 for the default partition count and replication factor (accepted from v2, as in Kafka)
// - v5: the new topic's config in the response
// - v6: quota errors
// - v7: topic id

export function createTopicsHandler(dependencies: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): TypedApiHandler<typeof APIS.createTopics.request, typeof APIS.createTopics.response> {
  return handlerFor(APIS.createTopics, ON_CONTROLLER, (request, context) =>
    dependencies.metadata.execute(CREATE_TOPICS, request, request.timeoutMs, context),
  );
}
