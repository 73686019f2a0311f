import { APIS } from "../../../protocol/apis.ts";
import type { TransactionCoordinator } from "../../transaction/coordinator.ts";
import { unknownStateFilters } from "../../transaction/listing.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * ListTransactions, versions 0-2: lists the transactional ids that this broker coordinates, filtered
 * by state and producer id (KIP-664). Returns an error and no ids while any shard is loading.
 *
 * - v1: a filter by the time since the transaction began (KIP-994)
 * - v2: a regular expression for the transactional id (KIP-1152), here in JavaScript's syntax
 */
export function listTransactionsHandler(deps: {
  readonly transactions: TransactionCoordinator;
}): TypedApiHandler<typeof APIS.listTransactions.request, typeof APIS.listTransactions.response> {
  const rights = { inHandler: "Describe on a transactional id, to list it" };
  return handlerFor(APIS.listTransactions, rights, async (request, { access }) => {
    const listed = await deps.transactions.listTransactions(request);
    const unknown = listed.errorCode === 0 ? unknownStateFilters(request.stateFilters) : [];
    const transactionStates = listed.transactionStates.filter(({ transactionalId }) =>
      access.allows("Describe", "TransactionalId", transactionalId),
    );
    return { throttleTimeMs: 0, unknownStateFilters: unknown, ...listed, transactionStates };
  });
}
