import { ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import { DELETE_TOPICS } from "../../controller/commands.ts";
import { apiError } from "../../controller/controller.ts";
import { deleteTopicError } from "../../controller/delete-topics.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// DeleteTopics, versions 1-6. Responds once the partitions have been removed from this broker.
//
// - v3: TOPIC_DELETION_DISABLED when delete.topic.enable=false
// - v5: error messages
// - v6: deletion by topic id

export function deleteTopicsHandler(dependencies: {
  readonly metadata: Pick<MetadataManager, "execute">;
  readonly isDeletionEnabled: boolean;
}): TypedApiHandler<typeof APIS.deleteTopics.request, typeof APIS.deleteTopics.response> {
  return handlerFor(APIS.deleteTopics, ON_CONTROLLER, async (request, context) => {
    const { apiVersion } = context;
    const references =
      apiVersion >= 6
        ? request.topics
        : request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }));
    if (!dependencies.isDeletionEnabled) {
      const error =
        apiVersion < 3
          ? apiError("INVALID_REQUEST", "Topic deletion is disabled.")
          : apiError("TOPIC_DELETION_DISABLED");
      return { responses: references.map((reference) => deleteTopicError(reference, error)) };
    }
    const deletion = { ...request, topics: references };
    return dependencies.metadata.execute(DELETE_TOPICS, deletion, request.timeoutMs, context);
  });
}
