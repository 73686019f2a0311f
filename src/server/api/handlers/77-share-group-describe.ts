import { APIS } from "../../../protocol/apis.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { describeResponse } from "./modern-groups.ts";

/** ShareGroupDescribe, version 1: returns the epochs, members and assignments of share groups (KIP-932). */
export function shareGroupDescribeHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<
  typeof APIS.shareGroupDescribe.request,
  typeof APIS.shareGroupDescribe.response
> {
  const rights = { inHandler: "Describe on each group and on each topic of its assignments" };
  return handlerFor(APIS.shareGroupDescribe, rights, (request, { access }) =>
    describeResponse(request, access, (groupIds) => deps.coordinator.describeShareGroups(groupIds)),
  );
}
