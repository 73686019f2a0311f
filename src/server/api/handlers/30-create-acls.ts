import { APIS } from "../../../protocol/apis.ts";
import { CREATE_ACLS } from "../../controller/acl-commands.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { ON_CONTROLLER } from "../authorization.ts";
import { type AclAdminDependencies, SECURITY_DISABLED } from "./acl-admin.ts";
import { QUORUM_TIMEOUT_MS } from "./raft-voters.ts";

/**
 * CreateAcls, versions 1-3 (KIP-140): adds ACLs, with an error code for each.
 * Responds once this broker enforces the change. Other brokers follow as they apply the metadata log.
 *
 * - v2: flexible encoding
 * - v3: the User resource type
 */
export function createAclsHandler(
  deps: AclAdminDependencies,
): TypedApiHandler<typeof APIS.createAcls.request, typeof APIS.createAcls.response> {
  return handlerFor(APIS.createAcls, ON_CONTROLLER, (request, context) =>
    deps.hasAuthorizer
      ? deps.metadata.execute(CREATE_ACLS, request, QUORUM_TIMEOUT_MS, context)
      : CREATE_ACLS.errorResponse(request, null, SECURITY_DISABLED),
  );
}
