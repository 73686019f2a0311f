import { APIS } from "../../../protocol/apis.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * Heartbeat, versions 0-4: keeps a member's session alive, and signals a rebalance with
 * REBALANCE_IN_PROGRESS. v3 adds the group instance id.
 */
export function heartbeatHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<typeof APIS.heartbeat.request, typeof APIS.heartbeat.response> {
  return handlerFor(APIS.heartbeat, { group: "Read" }, (request) =>
    deps.coordinator.heartbeat(request),
  );
}
