import { APIS } from "../../../protocol/apis.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * JoinGroup, versions 0-9: adds a member to a group and waits for the next generation.
 *
 * - v1: rebalance timeout
 * - v4: MEMBER_ID_REQUIRED (KIP-394)
 * - v5: static membership (KIP-345)
 * - v7: nullable protocol name, protocol type
 * - v8: reason
 * - v9: skipAssignment, for a static leader that rejoins
 */
export function joinGroupHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<typeof APIS.joinGroup.request, typeof APIS.joinGroup.response> {
  return handlerFor(
    APIS.joinGroup,
    { group: "Read" },
    async (request, { apiVersion, clientId, clientHost }) => {
      const response = await deps.coordinator.joinGroup(request, {
        apiVersion,
        clientId: clientId ?? "",
        // Java's InetAddress format, which Kafka stores in group records and kafka-consumer-groups
        // prints.
        clientHost: `/${clientHost}`,
      });
      const isNullable = apiVersion >= 7;
      return isNullable ? response : { ...response, protocolName: response.protocolName ?? "" };
    },
  );
}
