import { APIS } from "../../../protocol/apis.ts";
import { ALTER_USER_SCRAM_CREDENTIALS } from "../../controller/scram-credentials.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { type ApiHandler, handlerFor } from "../api-handler.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// AlterUserScramCredentials, version 0 (KIP-554): sets or deletes one credential per user, on the
// active controller. Sessions that have already authenticated stay open, as in Kafka.

/** The request has no timeout field. This is the default `request.timeout.ms` of clients. */
const TIMEOUT_MS = 30_000;

export function alterUserScramCredentialsHandler(dependencies: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): ApiHandler {
  return handlerFor(APIS.alterUserScramCredentials, ON_CONTROLLER, (request, context) =>
    dependencies.metadata.execute(ALTER_USER_SCRAM_CREDENTIALS, request, TIMEOUT_MS, context),
  );
}
