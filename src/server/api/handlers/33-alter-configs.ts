import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { ConfigAdmin } from "../../admin/config-admin.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// AlterConfigs, versions 0-2: replaces all of a resource's overrides, removing keys that are not
// listed. Superseded by IncrementalAlterConfigs. Responds once this node has applied the change.

export function alterConfigsHandler(dependencies: {
  readonly configAdmin: Pick<ConfigAdmin, "replace">;
}): TypedApiHandler<typeof APIS.alterConfigs.request, typeof APIS.alterConfigs.response> {
  return handlerFor(APIS.alterConfigs, ON_CONTROLLER, async (request, context) => ({
    throttleTimeMs: 0,
    responses: await dependencies.configAdmin.replace(request, context),
  }));
}
