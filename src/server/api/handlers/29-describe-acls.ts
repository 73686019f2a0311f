import { must } from "../../../base/assert.ts";
import { APIS } from "../../../protocol/apis.ts";
import { type ApiError, apiError, errorFields } from "../../controller/core/controller.ts";
import { matchesFilter, patternKey, validateFilter } from "../../security/acl/binding.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { type AclAdminDependencies, SECURITY_DISABLED } from "./acl-admin.ts";

/**
 * DescribeAcls, versions 1-3 (KIP-140): lists the ACLs that match a filter, grouped by resource
 * pattern. It reads this broker's metadata, so the broker already enforces what it lists.
 *
 * - v2: flexible encoding
 * - v3: the User resource type
 */
export function describeAclsHandler(
  deps: AclAdminDependencies,
): TypedApiHandler<typeof APIS.describeAcls.request, typeof APIS.describeAcls.response> {
  return handlerFor(APIS.describeAcls, { cluster: "Describe" }, (filter) => {
    if (!deps.hasAuthorizer) return failure(SECURITY_DISABLED);
    const problem = validateFilter(filter);
    if (problem !== null) return failure(apiError("INVALID_REQUEST", problem));
    const found = [...deps.metadata.image.acls.values()].filter((acl) =>
      matchesFilter(filter, acl),
    );
    const resources = Array.from(Map.groupBy(found, patternKey).values(), (acls) => {
      const { resourceType, resourceName, patternType } = must(acls[0], "a pattern has an ACL");
      return { resourceType, resourceName, patternType, acls };
    });
    return { throttleTimeMs: 0, resources, ...errorFields() };
  });
}

function failure(error: ApiError) {
  return { throttleTimeMs: 0, resources: [], ...errorFields(error) };
}
