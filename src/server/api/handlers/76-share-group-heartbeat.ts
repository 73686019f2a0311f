import { APIS } from "../../../protocol/apis.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { heartbeatResponse } from "./modern-groups.ts";

/** ShareGroupHeartbeat, version 1: joins or leaves a share group, and returns the member's assignment (KIP-932). */
export function shareGroupHeartbeatHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<
  typeof APIS.shareGroupHeartbeat.request,
  typeof APIS.shareGroupHeartbeat.response
> {
  const rights = { group: "Read", inHandler: "Describe on each subscribed topic" } as const;
  return handlerFor(APIS.shareGroupHeartbeat, rights, (request, context) =>
    heartbeatResponse(request.subscribedTopicNames, context, (caller) =>
      deps.coordinator.shareGroupHeartbeat(request, caller),
    ),
  );
}
