import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { ConfigAdmin } from "../../admin/config-admin.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// IncrementalAlterConfigs, versions 0-1 (KIP-339): sets, deletes, appends to or subtracts from
// individual configs, atomically per resource. Responds once this node has applied the change.

export function incrementalAlterConfigsHandler(dependencies: {
  readonly configAdmin: Pick<ConfigAdmin, "alterIncrementally">;
}): TypedApiHandler<
  typeof APIS.incrementalAlterConfigs.request,
  typeof APIS.incrementalAlterConfigs.response
> {
  return handlerFor(APIS.incrementalAlterConfigs, ON_CONTROLLER, async (request, context) => ({
    throttleTimeMs: 0,
    responses: await dependencies.configAdmin.alterIncrementally(request, context),
  }));
}
