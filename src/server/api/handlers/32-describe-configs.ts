import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { ConfigAdmin } from "../../admin/config-admin.ts";

// DescribeConfigs, versions 1-4. Describes topics, this broker (by its id), the cluster-wide
// defaults (empty name), loggers, groups and client metrics subscriptions. A null or empty key list
// requests every key. v3 adds each key's type and documentation.

export function describeConfigsHandler(dependencies: {
  readonly configAdmin: Pick<ConfigAdmin, "describe">;
}): TypedApiHandler<typeof APIS.describeConfigs.request, typeof APIS.describeConfigs.response> {
  const rights = { inHandler: "DescribeConfigs on each topic or group, or else on the cluster" };
  return handlerFor(APIS.describeConfigs, rights, async (request, { access }) => ({
    throttleTimeMs: 0,
    results: await dependencies.configAdmin.describe(request, access),
  }));
}
