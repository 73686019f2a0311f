import { STANDARD_AUTHORIZER } from "../../config/keys-authorizer.ts";
import { apiError } from "../../controller/core/controller.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";

/** The dependencies of the DescribeAcls, CreateAcls and DeleteAcls handlers. */
export interface AclAdminDependencies {
  readonly metadata: Pick<MetadataManager, "image" | "execute">;
  readonly hasAuthorizer: boolean;
}

/** The error of all three APIs without an authorizer. MirrorMaker 2 then skips its ACL sync. */
export const SECURITY_DISABLED = apiError(
  "SECURITY_DISABLED",
  `No Authorizer is configured on the broker. Set authorizer.class.name=${STANDARD_AUTHORIZER} to enable ACLs.`,
);
