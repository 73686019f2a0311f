import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { UNREGISTER_BROKER } from "../../controller/broker-commands.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { QUORUM_TIMEOUT_MS } from "./raft-voters.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// UnregisterBroker, version 0 (KIP-500): removes the registration of a decommissioned broker.

export function unregisterBrokerHandler({
  metadata,
}: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): TypedApiHandler<typeof APIS.unregisterBroker.request, typeof APIS.unregisterBroker.response> {
  return handlerFor(APIS.unregisterBroker, ON_CONTROLLER, (request, context) =>
    metadata.execute(UNREGISTER_BROKER, request, QUORUM_TIMEOUT_MS, context),
  );
}
