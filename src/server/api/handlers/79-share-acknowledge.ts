import { APIS } from "../../../protocol/apis.ts";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { FINAL_EPOCH, INITIAL_EPOCH } from "../../share/delivery/sessions.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import {
  acknowledge,
  failedResponse,
  memberOf,
  responseTopicsOf,
  SHARE_RIGHTS,
  type ShareRequestDependencies,
} from "./share-requests.ts";

// ShareAcknowledge, versions 1-2 (KIP-932).
//
// Accepts, releases or rejects records that the member holds, and responds once that is stored. The
// request continues the member's share session, or closes it, which releases all its other records.
//
// - v2: renewal of locks (KIP-1222)

/** Creates the ShareAcknowledge handler. */
export function shareAcknowledgeHandler(
  dependencies: ShareRequestDependencies,
): TypedApiHandler<typeof APIS.shareAcknowledge.request, typeof APIS.shareAcknowledge.response> {
  const { shares } = dependencies;
  return handlerFor(APIS.shareAcknowledge, SHARE_RIGHTS, async (request, context) => {
    const member = memberOf(dependencies, request, context);
    if (member instanceof KafkaError) return failedResponse(member);
    const epoch = request.shareSessionEpoch;
    const { connectionId } = context;
    const session =
      epoch === INITIAL_EPOCH
        ? "INVALID_SHARE_SESSION_EPOCH"
        : shares.sessions.begin({ ...member, connectionId, epoch, added: [], forgotten: [] });
    if (typeof session === "string") return failedResponse(new KafkaError(session));
    const results = await acknowledge(dependencies, session, request, context);
    if (epoch === FINAL_EPOCH) shares.endSession(session);
    const partitions = results.map(({ error, ...id }) => ({
      ...id,
      errorCode: error?.code ?? 0,
      errorMessage: error?.message ?? null,
    }));
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      acquisitionLockTimeoutMs: shares.configOf(member.groupId).lockDurationMs,
      ...responseTopicsOf(dependencies, partitions, context),
    };
  });
}
