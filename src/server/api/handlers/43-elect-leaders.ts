import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { ELECT_LEADERS } from "../../controller/commands.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// ElectLeaders, versions 0-2 (KIP-183, KIP-460). A null partition list means all partitions; the
// response then omits those that needed no election. v0 supports only preferred elections; v1 adds
// the election type.

export function electLeadersHandler(dependencies: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): TypedApiHandler<typeof APIS.electLeaders.request, typeof APIS.electLeaders.response> {
  return handlerFor(APIS.electLeaders, ON_CONTROLLER, async (request, context) => {
    const { apiVersion } = context;
    const { metadata } = dependencies;
    const response = await metadata.execute(ELECT_LEADERS, request, request.timeoutMs, context);
    // Version 0 has no top-level error code. Every partition carries the error too.
    return apiVersion === 0 ? { ...response, errorCode: 0 } : response;
  });
}
