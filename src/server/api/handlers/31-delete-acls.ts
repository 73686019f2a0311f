import { APIS } from "../../../protocol/apis.ts";
import { DELETE_ACLS } from "../../controller/acl-commands.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { ON_CONTROLLER } from "../authorization.ts";
import { type AclAdminDependencies, SECURITY_DISABLED } from "./acl-admin.ts";
import { QUORUM_TIMEOUT_MS } from "./raft-voters.ts";

/**
 * DeleteAcls, versions 1-3 (KIP-140): removes the ACLs that match the filters, and returns them.
 * Responds once this broker enforces the change. Other brokers follow as they apply the metadata log.
 *
 * - v2: flexible encoding
 * - v3: the User resource type
 */
export function deleteAclsHandler(
  deps: AclAdminDependencies,
): TypedApiHandler<typeof APIS.deleteAcls.request, typeof APIS.deleteAcls.response> {
  return handlerFor(APIS.deleteAcls, ON_CONTROLLER, (request, context) =>
    deps.hasAuthorizer
      ? deps.metadata.execute(DELETE_ACLS, request, QUORUM_TIMEOUT_MS, context)
      : DELETE_ACLS.errorResponse(request, null, SECURITY_DISABLED),
  );
}
