import { APIS } from "../../../protocol/apis.ts";
import type { TransactionCoordinator } from "../../transaction/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * AddPartitionsToTxn, versions 0-5: adds partitions to a producer's transaction, and begins the
 * transaction if necessary. If one partition is denied or does not exist, none is added.
 *
 * - v2: PRODUCER_FENCED
 * - v4: for brokers; several transactions per request, and verification without adding (KIP-890)
 * - v5: TRANSACTION_ABORTABLE
 */
export function addPartitionsToTxnHandler(deps: {
  readonly transactions: TransactionCoordinator;
}): TypedApiHandler<
  typeof APIS.addPartitionsToTxn.request,
  typeof APIS.addPartitionsToTxn.response
> {
  const rights = {
    inHandler: "Write on the transactional id and each topic; ClusterAction from v4",
  };
  return handlerFor(APIS.addPartitionsToTxn, rights, (request, { apiVersion, access }) =>
    deps.transactions.addPartitionsToTxn(request, apiVersion, access),
  );
}
