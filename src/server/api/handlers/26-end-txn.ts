import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import { withFencingError } from "../../transaction/commands.ts";
import type { TransactionCoordinator } from "../../transaction/coordinator.ts";
import { EPOCH_BUMP_VERSION } from "../../transaction/metadata.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * EndTxn, versions 0-5: commits or aborts a transaction. The response is sent once the outcome is
 * committed in `__transaction_state`, and the markers follow.
 *
 * - v2: PRODUCER_FENCED
 * - v4: TRANSACTION_ABORTABLE
 * - v5: bumps the producer's epoch, and returns the id and epoch for the next transaction (KIP-890)
 */
export function endTxnHandler(deps: {
  readonly transactions: TransactionCoordinator;
}): TypedApiHandler<typeof APIS.endTxn.request, typeof APIS.endTxn.response> {
  const rights = { transactionalId: "Write" } as const;
  return handlerFor(APIS.endTxn, rights, async ({ committed, ...producer }, { apiVersion }) => {
    const { error, producerId, producerEpoch } = await deps.transactions.endTransaction({
      isCommit: committed,
      transactionVersion: apiVersion >= 5 ? EPOCH_BUMP_VERSION : 0,
      ...producer,
    });
    const code = errorCode(withFencingError(error, apiVersion >= 2));
    return { throttleTimeMs: 0, errorCode: code, producerId, producerEpoch };
  });
}
