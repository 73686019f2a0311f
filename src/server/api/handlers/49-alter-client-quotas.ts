import { APIS } from "../../../protocol/apis.ts";
import { ALTER_CLIENT_QUOTAS } from "../../controller/client-quotas.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// AlterClientQuotas, versions 0-1 (KIP-546): sets or removes the quotas of users and client ids.
// Quotas that the brokers would not enforce are rejected. v1 has the flexible encoding.

/** How long to wait for the controller. The request has no timeout of its own. */
const TIMEOUT_MS = 30_000;

export function alterClientQuotasHandler({
  metadata,
}: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): TypedApiHandler<typeof APIS.alterClientQuotas.request, typeof APIS.alterClientQuotas.response> {
  return handlerFor(APIS.alterClientQuotas, ON_CONTROLLER, (request, context) =>
    metadata.execute(ALTER_CLIENT_QUOTAS, request, TIMEOUT_MS, context),
  );
}
