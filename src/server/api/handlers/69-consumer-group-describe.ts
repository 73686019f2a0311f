import { APIS } from "../../../protocol/apis.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { describeResponse } from "./modern-groups.ts";

/**
 * ConsumerGroupDescribe, versions 0-1: returns the epochs, members and assignments of consumer groups
 * (KIP-848).
 *
 * - v1: the protocol of each member (KIP-1099)
 */
export function consumerGroupDescribeHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<
  typeof APIS.consumerGroupDescribe.request,
  typeof APIS.consumerGroupDescribe.response
> {
  const rights = { inHandler: "Describe on each group and on each topic of its assignments" };
  return handlerFor(APIS.consumerGroupDescribe, rights, (request, { access }) =>
    describeResponse(request, access, (groupIds) =>
      deps.coordinator.describeConsumerGroups(groupIds),
    ),
  );
}
