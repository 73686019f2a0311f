import { APIS } from "../../../protocol/apis.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { heartbeatResponse } from "./modern-groups.ts";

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
  return handlerFor(APIS.consumerGroupHeartbeat, rights, (request, context) =>
    heartbeatResponse(request.subscribedTopicNames, context, (caller) =>
      deps.coordinator.consumerGroupHeartbeat(request, caller, (topic) =>
        context.access.allows("Describe", "Topic", topic),
      ),
    ),
  );
}
