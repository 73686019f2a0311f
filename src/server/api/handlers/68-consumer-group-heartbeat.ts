import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

const NO_MEMBER = { memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null };

/**
 * ConsumerGroupHeartbeat, versions 0-1: joins or leaves a consumer group, reports the member's
 * partitions and returns its assignment (KIP-848).
 *
 * - v1: regular expressions; the client generates its member id (KIP-1082)
 */
export function consumerGroupHeartbeatHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<
  typeof APIS.consumerGroupHeartbeat.request,
  typeof APIS.consumerGroupHeartbeat.response
> {
  const rights = { group: "Read", inHandler: "Describe on each subscribed topic" } as const;
  return handlerFor(APIS.consumerGroupHeartbeat, rights, async (request, context) => {
    const { apiVersion, clientId, clientHost, access } = context;
    const topics = request.subscribedTopicNames ?? [];
    if (!topics.every((topic) => access.authorize("Describe", "Topic", topic))) {
      return {
        throttleTimeMs: 0,
        errorCode: errorCode("TOPIC_AUTHORIZATION_FAILED"),
        errorMessage: null,
        ...NO_MEMBER,
      };
    }
    const result = await deps.coordinator.consumerGroupHeartbeat(
      request,
      { apiVersion, clientId: clientId ?? "", clientHost: `/${clientHost}` },
      (topic) => access.allows("Describe", "Topic", topic),
    );
    if (result.error === null) {
      return { throttleTimeMs: 0, errorCode: 0, errorMessage: null, ...result.value };
    }
    const errorMessage = result.message ?? null;
    return { throttleTimeMs: 0, errorCode: errorCode(result.error), errorMessage, ...NO_MEMBER };
  });
}
